package folder

import (
	"slices"

	"signalbox/appliance/archive/files/sniff"
)

// A history remembers what each file looked like when it was backed up. The copy cannot tell that once ransomware has reached it too.

// recognized are the classes that a garbled file has lost.
var recognized = []sniff.Class{sniff.Text, sniff.Framed, sniff.Signed, sniff.Other}

// classKey and garbledKey stand in History.Mirrored, like seenKey.
func classKey(path string, class sniff.Class) string {
	return "class\x00" + string([]byte{byte(class)}) + path
}

func garbledKey(f File) string { return "garbled\x00" + string(f.Digest[:]) + f.Path }

// backedUpClass is sniff.Unknown unless the file was of a recognized class.
func (h *History) backedUpClass(path string) sniff.Class {
	for _, class := range recognized {
		if h.Mirrored.Has(classKey(path, class)) {
			return class
		}
	}
	return sniff.Unknown
}

// IsGarbled reports a file that has stopped being what it was when it was backed up, whatever the copy has now.
func (h *History) IsGarbled(path string, now sniff.State) bool {
	return sniff.Judge(path, sniff.State{Class: h.backedUpClass(path)}, now) == sniff.Garbled
}

// keepClass carries the class over for a path at which the two sides differ.
func (c *comparison) keepClass(path string) {
	if class := c.history.backedUpClass(path); class != sniff.Unknown {
		c.mirrored.Add(classKey(path, class))
	}
}

// keepFormerClasses carries over those of the files that a random one may be named after. Neither side may have them any more.
func (c *comparison) keepFormerClasses(f File) {
	if c.source.state(f).Class != sniff.Random {
		return
	}
	for _, former := range sniff.WithoutSuffixes(f.Path) {
		if _, stays := Find(c.source.Files, former); !stays {
			c.keepClass(former)
		}
	}
}

// keepGarbled remembers a file that only the copy has in that state, in case the source gets the same bytes later.
func (c *comparison) keepGarbled(copied File) {
	if c.isGarbledOutside(copied, c.copy.state(copied)) {
		c.mirrored.Add(garbledKey(copied))
	}
}

// noteSame remembers a file that both sides have as backed up, unless another program has garbled both alike.
func (c *comparison) noteSame(f File) {
	now := c.source.state(f)
	if c.isGarbledOutside(f, now) {
		c.Outside.Garbled.Add(f.Path, f.Size)
		c.mirrored.Add(garbledKey(f))
		c.keepClass(f.Path)
		return
	}
	c.mirrored.Add(seenKey(f))
	if slices.Contains(recognized, now.Class) {
		c.mirrored.Add(classKey(f.Path, now.Class))
	}
}

// isGarbledOutside reports a file of the copy that another program has garbled. It holds for as long as the copy keeps those bytes.
func (c *comparison) isGarbledOutside(f File, now sniff.State) bool {
	h := c.history
	if h.Mirrored.Has(garbledKey(f)) {
		return true
	}
	if !h.ChangedWithoutJob || h.MayBeRefreshing || h.HasSeen(f) {
		return false
	}
	removed := func(name string) (sniff.State, bool) {
		_, stays := Find(c.source.Files, name)
		class := h.backedUpClass(name)
		return sniff.State{Class: class}, !stays && class != sniff.Unknown
	}
	return h.IsGarbled(f.Path, now) || sniff.JudgeNew(f.Path, now, removed) == sniff.Garbled
}
