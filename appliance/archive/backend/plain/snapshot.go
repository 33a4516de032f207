package plain

import (
	"cmp"
	"context"
	"crypto/sha256"
	"strings"

	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/truncate"
)

// snapshot is the state of one resource at one time.
type snapshot struct {
	content.State
	res *resource
}

// snapshot looks at all files of a resource at a place.
func (b *Backend) snapshot(ctx context.Context, r *resource) (_ *snapshot, err error) {
	if r.problem != nil {
		return nil, r.problem
	}
	s := &snapshot{res: r, State: content.State{At: b.location(r)}}
	if r.root >= 0 {
		s.Root = b.o.Roots[r.root].Dir
	}
	if r.torrent == nil {
		return s, b.readTree(ctx, s)
	}
	if s.Meta, err = b.metainfo(r.torrent); err != nil {
		return nil, err
	}
	s.Files = content.FilesOf(s.Meta)
	for i, f := range s.Files {
		if f.Selected = f.Selected && r.torrent.sidecar().selects(i); s.Root == nil {
			continue
		}
		if err := cmp.Or(ctx.Err(), s.Look(f)); err != nil && !beneath.IsNotFound(err) {
			return nil, err // also a link among the directories: PATH_UNSAFE
		}
	}
	return s, nil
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
	for _, f := range s.Files {
		b = append(b[:0], 0)
		b = append(b, f.Path...)
		b = append(b, 0, byte(f.Kind), boolByte(f.There), boolByte(f.Selected))
		key := f.Key()
		if !ctimes {
			key.CtimeNS = 0
		}
		b = content.AppendKey(b, key)
		b = append(b, f.Extra().Target...)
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
