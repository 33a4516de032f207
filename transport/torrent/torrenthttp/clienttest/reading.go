package clienttest

import (
	"bytes"
	"context"
	"os"
	"path"

	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/partfile"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

type opener func(i int) (verify.File, error)

func (o opener) OpenFile(_ context.Context, i int) (verify.File, error) { return o(i) }

// good reads the content and tells which pieces are right. It may not read a file that its owner may not, even as root.
func (m *Mocked) good(h *held) (pieces []bool, read int64) {
	pieces = make([]bool, h.m.Pieces)
	root, err := beneath.Open(m.local(h.place()), beneath.Options{})
	if err != nil {
		return pieces, 0
	}
	defer root.Close()
	r, err := verify.Run(context.Background(), verify.Content{Torrent: h.m}, opener(func(i int) (verify.File, error) {
		name, info := m.file(h, i)
		if info == nil && h.unwanted[i] && m.kind == QBittorrent {
			return fromPartfile(root, h.m, i)
		}
		if info == nil || info.Mode()&0o044 == 0 {
			return nil, os.ErrNotExist
		}
		rest, _ := disk.Below(name, path.Clean(root.Dir()))
		return root.Open(rest)
	}), verify.Options{BufferBytes: 16 << 10})
	if err != nil {
		m.t.Error(err)
		return pieces, 0
	}
	for p, state := range r.Pieces {
		pieces[p] = state == torrent.Good
	}
	for i, f := range h.m.Files {
		if _, info := m.file(h, i); f.Kind == torrent.Padding && m.counts(h, i) && info == nil {
			pieces[h.m.Span(i).First] = false
		}
	}
	return pieces, r.BytesRead
}

// fragments is an unwanted file as far as the partfile has it.
type fragments struct{ *bytes.Reader }

func (f fragments) Stat() (beneath.Stat, error) { return beneath.Stat{Size: f.Size()}, nil }
func (f fragments) Close() error                { return nil }

func fromPartfile(root *beneath.Root, m *torrent.Metainfo, i int) (verify.File, error) {
	part, _ := partfile.Open(root, "", m)
	if part == nil {
		return nil, os.ErrNotExist
	}
	defer part.Close()
	all := make([]byte, int64(m.Pieces)*m.PieceBytes)
	for p := range m.Pieces {
		if slot, err := part.Piece(p); err == nil {
			_, _ = slot.Read(all[int64(p)*m.PieceBytes:])
		}
	}
	return fragments{bytes.NewReader(all[m.Files[i].Offset:][:m.Files[i].Bytes])}, nil
}
