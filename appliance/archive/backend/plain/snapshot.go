package plain

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io/fs"
	"strings"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/kit/truncate"
)

// snapshot is the state of one resource at one time.
type snapshot struct {
	res   *resource
	m     *torrent.Metainfo // nil for a tree
	root  *beneath.Root     // nil if the place is not known
	files []*diskFile
	// others are the directories and what cannot be carried.
	others []*diskFile
	// unreadable are the files that hashing found so. The next snapshot has them among the others.
	unreadable map[hashcache.Key]error
}

// snapshot looks at all files of a resource at a place.
func (b *Backend) snapshot(ctx context.Context, r *resource) (*snapshot, error) {
	s := &snapshot{res: r}
	if r.problem != nil {
		return nil, r.problem
	}
	if r.root >= 0 {
		s.root = b.o.Roots[r.root].Dir
	}
	if r.torrent == nil {
		return s, b.readTree(ctx, s)
	}
	m, err := b.metainfo(r.torrent)
	if err != nil {
		return nil, err
	}
	s.m = m
	return s, s.readTorrent(ctx, r.torrent.sidecar())
}

func (s *snapshot) readTorrent(ctx context.Context, side *Sidecar) error {
	s.files = make([]*diskFile, len(s.m.Files))
	for i := range s.m.Files {
		t := &s.m.Files[i]
		f := &diskFile{path: t.Path, logical: t.Bytes}
		s.files[i] = f
		f.setExtra(extras{target: t.Target})
		f.selected = t.Kind != torrent.Padding && side.selects(i)
		switch t.Kind {
		case torrent.Padding:
			f.kind = archivepb.FileKind_FILE_KIND_PADDING
		case torrent.Symlink:
			f.kind = archivepb.FileKind_FILE_KIND_SYMLINK
		default:
			f.kind = archivepb.FileKind_FILE_KIND_REGULAR
		}
		if s.root == nil {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := s.look(f); err != nil {
			return err
		}
	}
	return nil
}

// look describes what stands under the name of a torrent's file.
func (s *snapshot) look(f *diskFile) error {
	name := join(s.res.dir, f.path)
	stat, err := s.root.Lstat(name)
	if beneath.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err // also a link among the directories: PATH_UNSAFE
	}
	switch {
	case f.kind == archivepb.FileKind_FILE_KIND_SYMLINK:
		if stat.Mode&fs.ModeSymlink == 0 {
			return nil
		}
		text, err := s.root.Readlink(name)
		if err != nil || text != torrent.LinkText(f.path, f.extra().target) {
			return nil
		}
	case !stat.Mode.IsRegular():
		return nil
	}
	f.there, f.stat = true, stat
	return nil
}

func shown(p string) string { return truncate.Bytes(strings.ToValidUTF8(p, "\uFFFD"), 1000) }

// stamp is a digest over everything about the files that the hash cache's keys hold: equal stamps mean that what is
// known about the resource still holds.
func (s *snapshot) stamp() [sha256.Size]byte { return s.stampOf(true) }

// written is the stamp without ctimes: a link that is made or removed leaves it alone.
func (s *snapshot) written() [sha256.Size]byte { return s.stampOf(false) }

func (s *snapshot) stampOf(ctimes bool) [sha256.Size]byte {
	h := sha256.New()
	b := append([]byte(s.res.id), 0, byte(s.res.root), byte(s.res.root>>8))
	h.Write(append(b, s.res.dir...))
	for i := range s.files {
		f := s.files[i]
		b = append(b[:0], 0)
		b = append(b, f.path...)
		b = append(b, 0, byte(f.kind), boolByte(f.there), boolByte(f.selected))
		key := hashcache.KeyOf(f.stat)
		if !ctimes {
			key.CtimeNS = 0
		}
		b = appendKey(b, key)
		b = append(b, f.extra().target...)
		h.Write(b)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

func boolByte(v bool) byte {
	if v {
		return 1
	}
	return 0
}

func appendKey(b []byte, k hashcache.Key) []byte {
	for _, n := range [...]uint64{k.Device, k.Inode, uint64(k.Size), uint64(k.MtimeNS), uint64(k.CtimeNS)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// diskName is where a file of the snapshot lies below the root.
func (s *snapshot) diskName(f *diskFile) string { return s.res.onDisk(f.path) }
