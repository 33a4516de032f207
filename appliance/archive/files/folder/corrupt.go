package folder

import (
	"crypto/sha256"
	"path"
)

// An edit moves a file's mtime, and bit rot does not. These rules tell the two apart where the server has only a source and its copy.

// Version is a regular file as a listing has it.
type Version struct {
	Path   string
	Size   uint64
	Mtime  int64             // as in Attributes
	Digest [sha256.Size]byte // zero: not known
}

// SmallFile is the size below which many files share a size and, from an archive or a package, an mtime.
const SmallFile = 16 << 10

// fineMtime reports one that only a clock gives.
func (v Version) fineMtime() bool { return v.Mtime%1e4 != 0 }

// Telling reports a file whose size and mtime few others have.
func (v Version) Telling() bool { return v.Size >= SmallFile || v.fineMtime() }

// KeptMtime reports a copy with the mtime of its source, which FAT and exFAT round down.
func KeptMtime(source, copied int64) bool {
	if source == 0 {
		return false
	}
	for _, micros := range []int64{1, 1e3, 1e4, 1e6, 2e6} {
		if source-source%micros == copied {
			return true
		}
	}
	return false
}

// OnlyBytesDiffer reports a file of the source that has the size and mtime of a copied one, and other bytes.
func OnlyBytesDiffer(source, copied Version) bool {
	var unknown [sha256.Size]byte
	return source.Size == copied.Size && source.Digest != copied.Digest && source.Digest != unknown && copied.Digest != unknown &&
		KeptMtime(source.Mtime, copied.Mtime)
}

// Departed holds the files of a copy whose bytes its source has under no name. The zero value is empty.
type Departed struct{ like map[likeness][]Version }

// likeness is what a renamed file has in common with the one that it was: its size, and its base name or its exact mtime.
type likeness struct {
	size  uint64
	name  string
	mtime int64
}

// likenesses needs a fine mtime where the name is new, because the next shot of a burst may have the size and the whole second.
func (v Version) likenesses() (list []likeness) {
	if v.Path != "" {
		list = append(list, likeness{size: v.Size, name: path.Base(v.Path)})
	}
	if v.fineMtime() {
		list = append(list, likeness{size: v.Size, mtime: v.Mtime})
	}
	return list
}

// Add takes a file of the copy.
func (d *Departed) Add(v Version) {
	if !v.Telling() {
		return
	}
	if d.like == nil {
		d.like = map[likeness][]Version{}
	}
	for _, l := range v.likenesses() {
		d.like[l] = append(d.like[l], v)
	}
}

// Corrupted returns the departed file that a new one of the source seems to be, renamed or moved and with other bytes.
func (d *Departed) Corrupted(now Version) (was Version, found bool) {
	if d.like == nil {
		return was, false
	}
	for _, l := range now.likenesses() {
		for _, v := range d.like[l] {
			if OnlyBytesDiffer(now, v) {
				return v, true
			}
		}
	}
	return was, false
}

// version describes a file of a listing.
func (l *Listing) version(i int) Version {
	f := l.Files[i]
	return Version{Path: f.Path, Size: f.Size, Mtime: l.Attributes[i].Mtime, Digest: f.Digest}
}
