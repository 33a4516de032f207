package folder

import (
	"encoding/hex"
	"slices"

	"signalbox/appliance/archive/files/sniff"
)

// state is a file of the listing as sniff judges it.
func (l *Listing) state(f File) sniff.State {
	i, found := slices.BinarySearchFunc(l.Files, f.Path, comparePath)
	if !found || i >= len(l.Classes) {
		return sniff.State{Size: f.Size}
	}
	return sniff.State{Class: l.Classes[i], Size: f.Size}
}

// judgeEdits sorts the edited and replaced files by what they look like now. Those whose old bytes have only moved tell nothing.
func (c *comparison) judgeEdits(atSource digestSet) {
	revised := map[[32]byte]bool{}
	removed := func(name string) (sniff.State, bool) {
		was, found := Find(c.copy.Files, name)
		_, stays := Find(c.source.Files, name)
		return c.copy.state(was), found && !stays && c.history.Follows(was) && !c.history.Stays(was) && !atSource.has(was)
	}
	for _, f := range c.wanted {
		was, found := Find(c.copy.Files, f.Path)
		if !found && sniff.JudgeNew(f.Path, c.source.state(f), removed) == sniff.Garbled {
			c.Garbled++
		}
		if !found || !c.history.Follows(was) {
			continue
		}
		now := c.source.state(f)
		verdict := sniff.Judge(f.Path, c.copy.state(was), now)
		isGarbled := verdict == sniff.Garbled || c.history.IsGarbled(f.Path, now)
		switch {
		case isGarbled && !atSource.has(was):
			c.Garbled++
		case verdict == sniff.Revised:
			revised[f.Digest] = true
			c.RevisedTo = hex.EncodeToString(f.Digest[:8])
		}
	}
	c.Revised = len(revised)
}
