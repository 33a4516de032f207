package folder

import (
	"path"
	"time"
)

// Verdict is what has become of a regular file.
type Verdict uint8

// The verdicts.
const (
	Unchanged Verdict = iota // as far as is known, if a digest is not
	Touched                  // it has the same bytes under another mtime
	Edited
	Renamed   // its bytes have come from another path
	Busy      // a program has written it without moving its mtime
	Corrupt   // nothing explains its other bytes
	Unrelated // it is at another path, and nothing shows that it is the same file
)

// Version is a regular file as a listing or a record has it.
type Version struct {
	Path   string
	Size   int64
	Mtime  time.Time // zero: not known
	Digest string    // in any one encoding; "": not known
}

// Clues are what a caller knows beside two versions. Judge calls the functions only if it must; nil stands for false.
type Clues struct {
	// Copy: the earlier version is a copy, whose file system may have rounded the mtime down.
	Copy bool
	// Differs: a reading has shown that the bytes differ, whatever the digests are.
	Differs bool
	// Immutable: no write is an edit, as in a torrent.
	Immutable bool
	// Accepted: a user has declared the later version correct.
	Accepted bool
	// InUse reports a program that may write the file through a memory map.
	InUse func() bool
	// KnownBytes reports that the later version was there before, under another path.
	KnownBytes func() bool

	// Moved: the earlier version has left its path, and the later one is at another. The rest matters only then.
	Moved bool
	// New: the later version is known to have just come to its path.
	New       bool
	SameInode bool
	// WithNeighbours: intact files have made the same move.
	WithNeighbours bool
	// Unique reports that each version is the only one in its folder with its Stamp.
	Unique func() bool
}

func holds(clue func() bool) bool { return clue != nil && clue() }

// Judge says what has become of a file. An edit moves its mtime, and bit rot does not. Scrubs, comparisons and previews all go by this.
func Judge(was, now Version, c Clues) Verdict {
	compared := was.Digest != "" && now.Digest != ""
	equal := compared && was.Digest == now.Digest && !c.Differs
	differs := compared && !equal || c.Differs
	keptMtime := now.Mtime.Equal(was.Mtime) && !was.Mtime.IsZero() || c.Copy && KeptMtime(now.Mtime, was.Mtime)
	looksAlike := was.Size == now.Size && (keptMtime || c.Immutable && differs)
	switch {
	case c.Moved && equal:
		return Renamed
	case c.Moved && !(looksAlike && differs && c.sameFile(was, now)):
		return Unrelated
	case looksAlike && !differs:
		return Unchanged
	case equal:
		return Touched
	case !looksAlike || c.Accepted:
		return Edited
	case holds(c.KnownBytes):
		return Renamed
	case holds(c.InUse):
		return Busy
	}
	return Corrupt
}

// SmallFile is the size below which many files share a size and, from an archive or a package, an mtime.
const SmallFile = 16 << 10

// sameFile reports whether a file with the size and mtime of one that has left another path is that one.
func (c Clues) sameFile(was, now Version) bool {
	if !c.Copy {
		// A scrub's verdict stops jobs, so likeness is not enough. Inodes are reused, and unpacked files share a whole second.
		return c.WithNeighbours || c.SameInode && was.Mtime.Nanosecond() != 0
	}
	sameName := was.Path != "" && path.Base(was.Path) == path.Base(now.Path)
	switch {
	case sameName && was.Size >= SmallFile:
		return true
	case was.fineMtime() && (c.New || sameName && c.WithNeighbours):
		return true
	}
	// The next version of a package has the names and the mtime of the last, but then all of its files have that mtime.
	return (c.New || sameName || was.fineMtime()) && holds(c.Unique)
}

// fineMtime reports one that only a clock gives.
func (v Version) fineMtime() bool { return v.Mtime.Nanosecond()%int(10*time.Millisecond) != 0 }

// Stamp is what a file must share with no other to be known by its mtime.
type Stamp struct{ mtime, size int64 }

// Stamp has the size too if the mtime is fine, because a program writes many files in one tick of the clock.
func (v Version) Stamp() Stamp {
	if v.fineMtime() {
		return Stamp{v.Mtime.UnixMicro(), v.Size}
	}
	return Stamp{v.Mtime.UnixMicro(), -1}
}

// mtimeSteps are those that file systems round an mtime down to.
var mtimeSteps = [...]time.Duration{time.Microsecond, time.Millisecond, 10 * time.Millisecond, time.Second, 2 * time.Second}

// KeptMtime reports a copy with the mtime of its source, which FAT and exFAT round down.
func KeptMtime(source, copied time.Time) bool {
	for _, step := range mtimeSteps {
		if source.Truncate(step).Equal(copied) {
			return !source.IsZero()
		}
	}
	return false
}
