package plain

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"
	"syscall"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/hashcache"
)

// What a plain tree has beyond the bytes of its files.

// entries gives the files and then the others.
func (s *snapshot) entries() iter.Seq[*content.File] {
	return func(yield func(*content.File) bool) {
		for _, list := range [][]*content.File{s.Files, s.Others} {
			for i := range list {
				if !yield(list[i]) {
					return
				}
			}
		}
	}
}

// groupLinks numbers the inodes that have several names in the tree. The numbers follow from the paths alone, so a faithful
// copy has the same.
func (s *snapshot) groupLinks() {
	first := map[hashcache.Key]int{}
	groupOf := map[int]uint32{}
	var groups uint32
	for i, f := range s.Files {
		if f.Kind != content.Regular || f.Stat.Nlink < 2 {
			continue
		}
		key := writeKey(f.Stat) // a job may link the file between the looks at two of its names
		other, seen := first[key]
		if !seen {
			first[key] = i
			continue
		}
		if groupOf[other] == 0 {
			groups++
			groupOf[other] = groups
		}
		groupOf[i] = groupOf[other]
	}
	for i, f := range s.Files {
		x := f.Extra()
		x.Group = groupOf[i]
		f.SetExtra(x)
	}
}

// shape is the shape_revision; a torrent has none. Jobs keep it over upgrades, so the wording of notes has no part in it.
func (s *snapshot) shape() string {
	if s.Meta != nil {
		return ""
	}
	h := sha256.New()
	var b []byte
	for f := range s.entries() {
		b = append(append(b[:0], f.Path...), 0)
		b = append(append(b, f.Extra().Text...), 0)
		for _, n := range [...]uint32{uint32(f.Kind), f.Stat.UnixMode, f.Stat.UID, f.Stat.GID, f.Extra().Group} {
			b = binary.BigEndian.AppendUint32(b, n)
		}
		h.Write(b)
	}
	return hexSum(h)
}

func (s *snapshot) countNotes() (noted, uncarried uint32) {
	for f := range s.entries() {
		if f.Note() != "" {
			noted++
		}
		if f.Kind == content.Uncarried {
			uncarried++
		}
	}
	return noted, uncarried
}

// specialNote is for a folder that has nothing but pipes, sockets and devices; "" for any other. No copy can be made of it, and none is missed.
func (s *snapshot) specialNote() (note string) {
	special := []uint32{syscall.S_IFIFO, syscall.S_IFSOCK, syscall.S_IFCHR, syscall.S_IFBLK}
	for f := range s.entries() {
		switch {
		case f.Kind == content.Directory:
		case !slices.Contains(special, f.Stat.UnixMode&syscall.S_IFMT):
			return ""
		default:
			note = "it has only special files, such as " + archive.Clip(shown(f.Path), 400)
		}
	}
	return note
}
