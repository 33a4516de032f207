package folder

import (
	"crypto/sha256"
	"path"
	"time"
)

// Departed holds the files of a copy whose bytes its source has under no name. The zero value is empty.
type Departed struct{ like map[likeness][]Version }

// likeness is what a moved file has in common with the one that it was. The name is "" for one that was renamed.
type likeness struct {
	size, mtime int64
	name        string
}

// maxAlike bounds the departed files of one likeness, of which an unpacked archive may have thousands.
const maxAlike = 100

func (v Version) likenesses(mtime time.Time) [2]likeness {
	return [2]likeness{{v.Size, mtime.UnixMicro(), path.Base(v.Path)}, {v.Size, mtime.UnixMicro(), ""}}
}

// Add takes a file of the copy.
func (d *Departed) Add(v Version) {
	if d.like == nil {
		d.like = map[likeness][]Version{}
	}
	for _, l := range v.likenesses(v.Mtime) {
		// Under another name, one is as good as the next.
		if n := len(d.like[l]); n == 0 || l.name != "" && n < maxAlike {
			d.like[l] = append(d.like[l], v)
		}
	}
}

// Corrupted returns the departed file that one of the source seems to be, renamed or moved and with other bytes.
func (d *Departed) Corrupted(now Version, clues func(was Version) Clues) (was Version, found bool) {
	if d.like == nil {
		return was, false
	}
	var tried time.Time
	for _, step := range mtimeSteps {
		mtime := now.Mtime.Truncate(step)
		if mtime.Equal(tried) {
			continue
		}
		tried = mtime
		for _, l := range now.likenesses(mtime) {
			for _, v := range d.like[l] {
				c := clues(v)
				c.Copy, c.Moved = true, true
				if Judge(v, now, c) == Corrupt {
					return v, true
				}
			}
		}
	}
	return was, false
}

// ListedVersion describes a file of a content tree. A zero mtime or digest is not known.
func ListedVersion(path string, size uint64, mtimeMicros int64, digest [sha256.Size]byte) Version {
	v := Version{Path: path, Size: int64(size)}
	if mtimeMicros != 0 {
		v.Mtime = time.UnixMicro(mtimeMicros)
	}
	if digest != [sha256.Size]byte{} {
		v.Digest = string(digest[:])
	}
	return v
}

func (l *Listing) version(i int) Version {
	f := l.Files[i]
	return ListedVersion(f.Path, f.Size, l.Attributes[i].Mtime, f.Digest)
}
