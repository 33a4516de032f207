package plain

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"path"
	"slices"
	"syscall"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/pathrule"
)

// What a plain tree has beyond the bytes of its files.

// entries gives the files and then the others.
func (s *snapshot) entries() iter.Seq[*diskFile] {
	return func(yield func(*diskFile) bool) {
		for _, list := range [][]*diskFile{s.files, s.others} {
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
	for i, f := range s.files {
		if f.kind != archivepb.FileKind_FILE_KIND_REGULAR || f.stat.Nlink < 2 {
			continue
		}
		key := writeKey(f.stat) // a job may link the file between the looks at two of its names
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
	s.setGroups(groupOf)
}

func (s *snapshot) setGroups(byPlace map[int]uint32) {
	for i, f := range s.files {
		x := f.extra()
		x.group = byPlace[i]
		f.setExtra(x)
	}
}

// shape is the shape_revision; a torrent has none. Jobs keep it over upgrades, so the wording of notes has no part in it.
func (s *snapshot) shape() string {
	if s.m != nil {
		return ""
	}
	h := sha256.New()
	var b []byte
	for f := range s.entries() {
		b = append(append(b[:0], f.path...), 0)
		b = append(append(b, f.extra().text...), 0)
		for _, n := range [...]uint32{uint32(f.kind), f.stat.UnixMode, f.stat.UID, f.stat.GID, f.extra().group} {
			b = binary.BigEndian.AppendUint32(b, n)
		}
		h.Write(b)
	}
	return hexSum(h)
}

// note is what a person should know of the entry. An odd name of a directory is noted there, not on all below it.
func (f *diskFile) note() string {
	if f.extra().reason == "" && pathrule.Odd(path.Base(f.path)) {
		return `its name has a backslash, a control character or bytes that are not UTF-8, shown as \xNN`
	}
	return f.extra().reason
}

func (s *snapshot) countNotes() (noted, uncarried uint32) {
	for f := range s.entries() {
		if f.note() != "" {
			noted++
		}
		if f.kind == archivepb.FileKind_FILE_KIND_UNCARRIED {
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
		case f.kind == archivepb.FileKind_FILE_KIND_DIRECTORY:
		case !slices.Contains(special, f.stat.UnixMode&syscall.S_IFMT):
			return ""
		default:
			note = "it has only special files, such as " + archive.Clip(shown(f.path), 400)
		}
	}
	return note
}

// entriesDigest is entries_sha256. Whatever an entry says of a file moves its ctime when it changes.
func (s *snapshot) entriesDigest() string {
	h := sha256.New()
	h.Write([]byte("with xattrs")) // the server must not go on using a tree that 0.5.0 has listed without them
	var b []byte
	for f := range s.entries() {
		b = append(append(b[:0], f.path...), 0)
		b = append(append(b, f.extra().reason...), 0)
		b = append(b, f.digest[:]...)
		h.Write(appendKey(b, hashcache.KeyOf(f.stat)))
	}
	return hexSum(h)
}
