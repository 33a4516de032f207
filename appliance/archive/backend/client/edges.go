package client

import (
	"cmp"
	"context"
	"crypto/sha256"
	"io"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/partfile"
	"signalbox/appliance/archive/files/torrent"
)

// An edge is a piece of a v1 torrent that selected and unselected files share. The unselected part lies in that file, which
// is otherwise a hole, or in the partfile. A reading of the selected files cannot prove edges, so they are read apart from it, and
// never believed.

// edgeProof is what reading the edges of a torrent found.
type edgeProof struct {
	stamp [sha256.Size]byte
	good  map[int]bool // by piece
}

const (
	maxEdgeProofs = 1000
	// quickEdgeBytes is how much is read for somebody who may not be kept waiting.
	quickEdgeBytes = 128 << 20
)

// edges lists them in ascending order.
func (v *view) edges() (pieces []int) {
	for _, gap := range torrent.Coverage(v.m.Spans(func(i int) bool { return v.files[i].selected }), nil) {
		pieces = append(pieces, int(gap.Piece))
	}
	return pieces
}

// inPiece calls each with the part of every file that lies in a piece.
func (v *view) inPiece(piece int, each func(i int, offset, n int64)) {
	from := int64(piece) * v.m.PieceBytes
	to := from + v.m.PieceBytes
	i, _ := slices.BinarySearchFunc(v.m.Files, from+1, func(f torrent.File, at int64) int { return cmp.Compare(f.Offset+f.Bytes, at) })
	for ; i < len(v.m.Files) && v.m.Files[i].Offset < to; i++ {
		if f := &v.m.Files[i]; f.Bytes > 0 {
			start := max(from, f.Offset)
			each(i, start-f.Offset, min(to, f.Offset+f.Bytes)-start)
		}
	}
}

func (b *Backend) forgetEdges(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.edges, id)
}

// proveEdges fills in the edges of the selected files, and what the partfile holds.
func (b *Backend) proveEdges(ctx context.Context, v *view, quick bool) error {
	part, _ := partfile.Open(v.root, v.at.Dir, v.m) // one that cannot be read proves nothing
	if part != nil {
		defer part.Close()
		v.stored = part.Stored()
	}
	pieces := v.edges()
	if len(pieces) == 0 {
		return nil
	}
	stamp, aged := b.edgeStamp(v, pieces)
	b.mu.Lock()
	proof := b.edges[v.id]
	b.mu.Unlock()
	switch {
	case proof.stamp == stamp:
	case v.t.Activity == Running && !v.t.Complete: // it would be out of date at once
		proof.good = nil
	case quick && int64(len(pieces))*v.m.PieceBytes > quickEdgeBytes:
		return backend.Fail("BUSY", "%d pieces that selected files of %q share with others have not been read yet", len(pieces), shown(v.m.Name))
	default:
		proof = edgeProof{stamp, map[int]bool{}}
		states := make([]torrent.PieceState, v.m.Pieces)
		for _, piece := range pieces {
			if err := ctx.Err(); err != nil {
				return err
			}
			proof.good[piece] = v.readEdge(piece, part, states)
		}
		b.mu.Lock()
		if len(b.edges) >= maxEdgeProofs {
			clear(b.edges)
		}
		if aged {
			b.edges[v.id] = proof
		}
		b.mu.Unlock()
	}
	for i := range v.files {
		v.files[i].edgeBytes, v.files[i].goodEdgeBytes = 0, 0
	}
	for _, piece := range pieces {
		v.inPiece(piece, func(i int, _, n int64) {
			if f := &v.files[i]; f.selected {
				f.edgeBytes += n
				if proof.good[piece] {
					f.goodEdgeBytes += n
				}
			}
		})
	}
	return nil
}

// edgeStamp names the state of all that the edges are read from; aged tells that it names only one.
func (b *Backend) edgeStamp(v *view, pieces []int) (stamp [sha256.Size]byte, aged bool) {
	h, now := sha256.New(), b.o.Clock.Now()
	aged = true
	add := func(piece int, k hashcache.Key) {
		h.Write(appendNumbers(nil, uint64(piece), k.Device, k.Inode, uint64(k.Size), uint64(k.MtimeNS), uint64(k.CtimeNS)))
		k.MtimeNS = min(k.MtimeNS, k.CtimeNS) // one in the future would keep it young for ever
		aged = aged && disk.Youth(k, now) == 0
	}
	add(0, hashcache.KeyOf(v.partfile))
	for _, piece := range pieces {
		v.inPiece(piece, func(i int, _, _ int64) { add(piece, hashcache.KeyOf(v.files[i].stat)) })
	}
	return [sha256.Size]byte(h.Sum(nil)), aged
}

// readEdge reports whether the piece is right. Unselected files that are not there are read from the partfile, if one is given.
func (v *view) readEdge(piece int, part *partfile.File, states []torrent.PieceState) bool {
	states[piece] = torrent.Unchecked
	sum := v.m.NewV1Pieces(states, piece)
	v.inPiece(piece, func(i int, offset, n int64) {
		var got int64
		switch t := &v.m.Files[i]; {
		case t.Kind == torrent.Padding:
			sum.Zeros(n)
			return
		case v.usable(i):
			if f, err := v.root.Open(v.diskPath(i)); err == nil {
				got, _ = io.Copy(pieceWriter{sum}, io.NewSectionReader(f, offset, n))
				f.Close()
			}
		case part != nil && !v.files[i].selected:
			if slot, err := part.Piece(piece); err == nil {
				got, _ = io.Copy(pieceWriter{sum}, io.NewSectionReader(slot, (t.Offset+offset)%v.m.PieceBytes, n))
			}
		}
		sum.Gap(n-got, torrent.Bad)
	})
	sum.Close()
	return states[piece] == torrent.Good
}

type pieceWriter struct{ *torrent.V1Pieces }

func (w pieceWriter) Write(p []byte) (int, error) {
	w.V1Pieces.Write(p)
	return len(p), nil
}
