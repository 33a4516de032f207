package folder

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"slices"
)

// Drift is what a refresh would change in a copy that has every file: directories, modes, owners, times and hard links.
type Drift struct {
	Entries Group `json:"entries,omitzero"`
	// Touched are the other directories, whose times alone differ. An ignored file that comes and goes is enough for that.
	Touched Group `json:"touched,omitzero"`
	// Rewrites: a file cannot be put right in place, so the refresh would write it anew.
	Rewrites bool `json:"-"`
}

// Any reports whether there is something to change.
func (d Drift) Any() bool { return d.Entries.Count+d.Touched.Count > 0 }

// Names names the first entries, the more important ones if there are both.
func (d Drift) Names(top string) string {
	if d.Entries.Count > 0 {
		return d.Entries.Names(top)
	}
	return d.Touched.Names(top)
}

// FindDrift goes by what the copy's root can keep. It follows Compare, which has brought the history up to date.
func FindDrift(source, copied *Listing, terms Terms, history *History) (d Drift) {
	c := &comparison{source: source, copy: copied, terms: terms, history: history}
	c.findClashes()
	c.fileDrift(&d)
	c.directoryDrift(&d)
	return d
}

// sameFiles yields the places, in the source and in the copy, of the files that both have intact.
func (c *comparison) sameFiles(yield func(i, j int) bool) {
	j, theirs := 0, c.copy.Files
	for i, f := range c.source.Files {
		for j < len(theirs) && theirs[j].Path < f.Path {
			j++
		}
		_, captured := c.source.Captured[f.Path] // its time is that of the capture
		if j < len(theirs) && theirs[j].Path == f.Path && f.Same(theirs[j]) && !captured && !yield(i, j) {
			return
		}
	}
}

func (c *comparison) fileDrift(d *Drift) {
	p, links := c.terms.Root.GetPublishing(), c.terms.Root.GetProfile().GetSupportsHardlink()
	names := map[uint32]uint32{} // by the copy's link group
	for _, j := range c.sameFiles {
		names[c.copy.Attributes[j].LinkGroup]++
	}
	names[0] = 1
	serves, servedBy := map[uint64]uint64{}, map[uint64]uint64{} // the first inode on the other side that shares a name
	for i, j := range c.sameFiles {
		f, ours, theirs := c.source.Files[i], c.source.Attributes[i], c.copy.Attributes[j]
		differs := TimesDiffer(ours.Mtime, theirs.Mtime, p.GetKeepsModes()) || OwnershipDiffers(p, f.Kind, ours.Ownership, theirs.Ownership)
		linked := ours.LinkGroup != 0 || theirs.LinkGroup != 0
		if !differs && !linked || c.terms.Ignore.Ignores(f.Path, false) {
			continue
		}
		relinked := false
		if linked {
			from, to := cmp.Or(uint64(ours.LinkGroup), 1<<32|uint64(i)), cmp.Or(uint64(theirs.LinkGroup), 1<<32|uint64(j))
			serves[to], servedBy[from] = cmp.Or(serves[to], from), cmp.Or(servedBy[from], to)
			relinked = serves[to] != from || links && servedBy[from] != to
		}
		if !differs && !relinked {
			continue
		}
		d.Entries.Add(f.Path, 0)
		inPlace := !relinked && theirs.Links <= names[theirs.LinkGroup] && MayChange(p, theirs.Ownership)
		d.Rewrites = d.Rewrites || f.Size > 0 && !inPlace
	}
}

func (c *comparison) directoryDrift(d *Drift) {
	p := c.terms.Root.GetPublishing()
	for _, ours := range c.source.Directories {
		theirs, there := c.copy.directory(ours.Path)
		switch {
		case c.terms.Ignore.Ignores(ours.Path, true):
		case !there:
			if c.fits(File{Path: ours.Path, Kind: Directory}) && !skips(c.copy.Skipped, ours.Path) {
				d.Entries.Add(ours.Path, 0)
			}
		case !MayChange(p, theirs.Ownership):
		case OwnershipDiffers(p, Directory, ours.Ownership, theirs.Ownership):
			d.Entries.Add(ours.Path, 0)
		case TimesDiffer(ours.Mtime, theirs.Mtime, p.GetKeepsModes()):
			d.Touched.Add(ours.Path, 0)
		}
	}
	for _, theirs := range c.copy.Directories {
		_, there := c.source.directory(theirs.Path)
		if !there && c.history.FollowsDirectory(theirs.Path) && !c.holdsFiles(theirs.Path) && !skips(c.source.Skipped, theirs.Path) &&
			!c.terms.Ignore.Ignores(theirs.Path, true) {
			d.Entries.Add(theirs.Path, 0)
		}
	}
}

// holdsFiles reports a directory of the copy with files below it, which keep it there.
func (c *comparison) holdsFiles(dir string) bool {
	first, _ := slices.BinarySearchFunc(c.copy.Files, dir+"/", comparePath)
	end, _ := slices.BinarySearchFunc(c.copy.Files, dir+"0", comparePath) // "0" follows "/"
	return first < end
}

// AttributeSum is a digest over the directories and attributes of a source, without what is ignored or captured. A copy that a job has
// given these is not refreshed for them again, whatever its disk or its daemon has made of them.
type AttributeSum struct {
	ignore Ignore
	hash   hash.Hash
	buffer []byte
}

// NewAttributeSum begins one.
func NewAttributeSum(ignore Ignore) *AttributeSum {
	return &AttributeSum{ignore: ignore, hash: sha256.New()}
}

// Add takes the files, and then the directories, each in the order of their paths.
func (s *AttributeSum) Add(path string, dir bool, a Attributes) {
	if s.ignore.Ignores(path, dir) {
		return
	}
	s.buffer = append(append(s.buffer[:0], path...), 0)
	s.buffer = binary.BigEndian.AppendUint64(s.buffer, uint64(a.Mtime))
	for _, n := range [...]uint32{a.Mode, a.UID, a.GID, a.LinkGroup} {
		s.buffer = binary.BigEndian.AppendUint32(s.buffer, n)
	}
	s.hash.Write(s.buffer)
}

func (s *AttributeSum) String() string { return hex.EncodeToString(s.hash.Sum(nil)) }

// AttributeSum is that of a whole listing.
func (l *Listing) AttributeSum(ignore Ignore) string {
	sum := NewAttributeSum(ignore)
	for i, f := range l.Files {
		if _, captured := l.Captured[f.Path]; !captured {
			sum.Add(f.Path, false, l.Attributes[i])
		}
	}
	for _, d := range l.Directories {
		sum.Add(d.Path, true, d.Attributes)
	}
	return sum.String()
}
