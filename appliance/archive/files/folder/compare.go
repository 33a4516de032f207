package folder

import (
	"path"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/pathrule"
)

// Terms are what a comparison goes by, beside the two listings.
type Terms struct {
	Ignore Ignore
	// Root is the content root of the copy, and Top the copy's path below it. Root may be nil.
	Root *pb.StorageEntry
	Top  string
}

// comparison is one run of Compare.
type comparison struct {
	Difference
	source, copy *Listing
	terms        Terms
	history      *History
	clashing     map[string]bool // paths that the copy's file system takes for an earlier one
}

// Compare judges a copy file by file. One that is not known to be the folder's is adopted if it shares a file
// with the source and all shared paths agree.
func Compare(source, copied *Listing, terms Terms, history *History) Difference {
	if source.Blind || copied.Blind {
		return Difference{Blind: true, Adopted: history.Adopted}
	}
	c := &comparison{source: source, copy: copied, terms: terms, history: history}
	c.findClashes()
	ours, theirs := source.Files, copied.Files
	for len(ours)+len(theirs) > 0 {
		switch {
		case len(theirs) == 0 || len(ours) > 0 && ours[0].Path < theirs[0].Path:
			c.onlyAtSource(ours[0])
			ours = ours[1:]
		case len(ours) == 0 || theirs[0].Path < ours[0].Path:
			c.onlyInCopy(theirs[0])
			theirs = theirs[1:]
		default:
			c.inBoth(ours[0], theirs[0])
			ours, theirs = ours[1:], theirs[1:]
		}
	}
	for _, s := range source.Skipped {
		if !terms.Ignore.Ignores(s.Path, true) {
			c.skip(s)
		}
	}
	if len(source.Files)+len(copied.Files)+c.Busy.Count == 0 && len(source.Directories) > 0 && len(copied.Directories) > 0 {
		c.Same++ // without files, the directory itself is what the copy holds
	}
	c.Adopted = history.Adopted || c.Conflicts.Count == 0 && (c.Same > 0 || c.Others() == 0)
	return c.Difference
}

func (c *comparison) skip(s Skip) {
	c.Skipped.Add(s.Path+": "+s.Why, 0)
	if s.Busy {
		c.Busy.Add(s.Path, 0)
	}
	if strings.HasPrefix(s.Why, NoteUnreadable) || strings.HasPrefix(s.Why, NoteUnreadableDirectory) {
		c.Unreadable.Add(s.Path, 0)
	}
}

// ignores counts an ignored file of the source.
func (c *comparison) ignores(f File) bool {
	if !c.terms.Ignore.Ignores(f.Path, false) {
		return false
	}
	if !litter.Ignores(f.Path, false) {
		c.Ignored.Add(f.Path, f.Size)
	}
	return true
}

func (c *comparison) onlyAtSource(f File) {
	switch {
	case c.ignores(f):
	case !c.fits(f):
		c.Unfit.Add(f.Path, f.Size)
	case skips(c.copy.Skipped, f.Path):
		c.Blocked.Add(f.Path, f.Size)
	default:
		c.lacks(f, c.inTheWay(f))
	}
}

// inTheWay returns the copy's files that leave no room for f, as when a file has become a directory or the other way round.
func (c *comparison) inTheWay(f File) []File {
	for name := parent(f.Path); name != ""; name = parent(name) {
		if there, found := Find(c.copy.Files, name); found {
			return []File{there}
		}
	}
	byPath := func(f File, name string) int { return strings.Compare(f.Path, name) }
	first, _ := slices.BinarySearchFunc(c.copy.Files, f.Path+"/", byPath)
	end, _ := slices.BinarySearchFunc(c.copy.Files, f.Path+"0", byPath) // "0" follows "/"
	return c.copy.Files[first:end]
}

// lacks counts a file that the copy does not have, by what a transfer would have to replace.
func (c *comparison) lacks(f File, replaced []File) {
	switch {
	case len(replaced) == 0:
		c.Missing.Add(f.Path, f.Size)
	case slices.ContainsFunc(replaced, c.history.IsEvicted):
		c.Reused.Add(f.Path, f.Size)
	default:
		c.Conflicts.Add(f.Path, f.Size)
	}
}

func (c *comparison) inBoth(f, copied File) {
	switch {
	case c.ignores(f):
	case f.Same(copied):
		c.Same++
	case !c.fits(f):
		c.Unfit.Add(f.Path, f.Size)
	default:
		c.lacks(f, []File{copied})
	}
}

func (c *comparison) onlyInCopy(f File) {
	database, _ := DatabaseOf(f.Path)
	switch {
	case skips(c.source.Skipped, f.Path), skips(c.source.Skipped, database): // an earlier version, which stays
	case c.history.Stays(f):
		c.Evicted.Add(f.Path, f.Size)
	case litter.Ignores(f.Path, false):
		c.Litter.Add(f.Path, f.Size)
	default:
		c.Extra.Add(f.Path, f.Size)
	}
}

// skips reports whether a path is, or lies below, a skipped entry.
func skips(sorted []Skip, name string) bool {
	for ; len(sorted) > 0 && name != ""; name = parent(name) {
		if _, found := slices.BinarySearchFunc(sorted, name, func(s Skip, name string) int { return strings.Compare(s.Path, name) }); found {
			return true
		}
	}
	return false
}

func parent(name string) string { return name[:max(strings.LastIndexByte(name, '/'), 0)] }

// fits reports whether the copy's file system can store a file.
func (c *comparison) fits(f File) bool {
	root := c.terms.Root
	if root.GetProfile() == nil {
		return true
	}
	if f.Kind == Symlink && root.GetPublishing() != nil && !root.GetPublishing().GetSupportsSymlink() {
		return false
	}
	for name := f.Path; len(c.clashing) > 0 && name != ""; name = parent(name) {
		if c.clashing[name] {
			return false
		}
	}
	full := path.Join(c.terms.Top, f.Path)
	return pathrule.CheckSpelled(full) == nil && pathrule.CheckTarget(full, f.Size, root.GetProfile()) == nil
}

// findClashes gives each folded name to the first spelling in byte order, as a job's preview does.
func (c *comparison) findClashes() {
	profile := c.terms.Root.GetProfile()
	if profile == nil || !pathrule.Folds(profile) {
		return
	}
	c.clashing = map[string]bool{}
	first := map[string]string{}
	for _, f := range c.source.Files {
		if c.terms.Ignore.Ignores(f.Path, false) {
			continue
		}
		for name := f.Path; name != ""; name = parent(name) {
			folded := pathrule.Fold(name, profile)
			other, taken := first[folded]
			if !taken {
				first[folded] = name
			} else if other != name {
				first[folded] = min(other, name)
				c.clashing[max(other, name)] = true
			}
		}
	}
}

// Lacks returns those of the files that a copy does not have intact. Directories are not looked at.
func Lacks(files []File, copied *Listing) (lacking Group) {
	for _, f := range files {
		if there, _ := Find(copied.Files, f.Path); f.Kind != Directory && !there.Same(f) {
			lacking.Add(f.Path, f.Size)
		}
	}
	return lacking
}
