package folder

import "fmt"

// Outside is what something other than a job has done to a copy. A file counts only on evidence: the copy was seen with the very
// version that the source had, and no longer has it.
type Outside struct {
	Overwritten Group `json:"overwritten,omitzero"`
	Removed     Group `json:"removed,omitzero"`
	// Intact counts those of the overwritten files that have not changed at the source since.
	Intact int `json:"intact,omitempty"`
	// AtBoth counts further files that are gone from the copy, and in that version from the source too, as after ransomware that has
	// reached both. Their names are not remembered.
	AtBoth int `json:"at_both,omitempty"`
	// Garbled are the files that both sides have with the same bytes, which no job has copied and which look encrypted or wiped.
	Garbled Group `json:"garbled,omitzero"`
}

// Count is that of all files.
func (o Outside) Count() int {
	return o.Overwritten.Count + o.Removed.Count + o.AtBoth + o.Garbled.Count
}

// SourceChanges counts the files that a refresh would replace or remove for another reason than a change at the copy, and those that
// were garbled on both sides.
func (d *Difference) SourceChanges() int {
	return d.Edited.Count - d.Outside.Intact + d.Deleted.Count + d.Conflicts.Count + d.Outside.Garbled.Count
}

// CopyIsAtFault reports that nearly all of the difference was made at the copy.
func (d *Difference) CopyIsAtFault() bool { return d.Outside.Count() > 4*d.SourceChanges() }

// seenKey and foreignKey stand in History.Mirrored beside the paths, none of which has a zero byte.
func seenKey(f File) string { return "seen\x00" + string(f.Digest[:]) + f.Path }

// HasSeen reports whether the last comparison found this very file on both sides.
func (h *History) HasSeen(f File) bool { return h.Mirrored.Has(seenKey(f)) }

// foreignKey is that of what the copy has in the place of a file; the zero File for nothing.
func foreignKey(path string, there File) string {
	return fmt.Sprintf("foreign\x00%x%s", there.Digest, path)
}

// blameCopy counts a file that the copy lacks, if the copy is the side that has changed. The finding lasts while the copy stays as
// it is, also if the source changes later.
func (c *comparison) blameCopy(f File, replaced []File) {
	h, there := c.history, File{}
	if len(replaced) > 0 {
		there = replaced[0]
	}
	hadIt := h.HadAll || h.HasSeen(f)
	isNew := h.ChangedWithoutJob && hadIt
	if !isNew && !h.Mirrored.Has(foreignKey(f.Path, there)) {
		return
	}
	if !h.Mirrored.Has(foreignKey(f.Path, there)) {
		c.accountedFor++
	}
	c.mirrored.Add(foreignKey(f.Path, there))
	if hadIt {
		c.mirrored.Add(seenKey(f))
	}
	if len(replaced) == 0 {
		c.Outside.Removed.Add(f.Path, f.Size)
		return
	}
	c.Outside.Overwritten.Add(f.Path, f.Size)
	if hadIt {
		c.Outside.Intact++
	}
}

// keepSeen remembers a file of the copy that the source has changed or deleted since both had it.
func (c *comparison) keepSeen(copied File) {
	key := "earlier\x00" + string(copied.Digest[:]) + copied.Path
	if c.history.HasSeen(copied) || c.history.Mirrored.Has(key) {
		c.mirrored.Add(key)
		c.Earlier++
	}
}

// blameBoth counts the files that have left the copy although the source cannot vouch for them any more. The finding lasts until the
// copy has all of the source again.
func (c *comparison) blameBoth() {
	last := c.history.Last
	if last == nil || c.Lacking() == 0 {
		return
	}
	c.Outside.AtBoth = last.Outside.AtBoth
	c.Outside.AtBoth += max(0, last.Outside.Garbled.Count-c.Outside.Garbled.Count) // a restore of the source repairs no copy
	if c.history.ChangedWithoutJob && !c.history.MayBeRefreshing {
		c.Outside.AtBoth += max(0, last.Same+last.Earlier-c.Same-c.Earlier-c.accountedFor)
	}
}
