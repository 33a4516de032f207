package client

import (
	"context"
	"crypto/sha256"
	"io"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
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
func (v *view) edges() []torrent.Edge {
	return v.Meta.Edges(func(i int) bool { return v.Files[i].Selected })
}

// sharesPieceWithSelected is about a file without bytes of its own: padding, or an empty one.
func (v *view) sharesPieceWithSelected(i int) bool {
	return slices.ContainsFunc(v.Meta.Parts(v.Meta.Span(i).First), func(p torrent.Part) bool { return v.Files[p.File].Selected })
}

// countEdges gives each selected file its bytes in edges, and in those that are good.
func (v *view) countEdges(good func(piece int) bool) {
	for _, f := range v.Files {
		f.EdgeBytes, f.GoodEdgeBytes = 0, 0
	}
	for _, e := range v.edges() {
		for _, p := range e.Parts {
			if f := v.Files[p.File]; f.Selected {
				if f.EdgeBytes += p.Bytes; good(e.Piece) {
					f.GoodEdgeBytes += p.Bytes
				}
			}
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
	part, _ := partfile.Open(v.Root, v.At.Dir, v.Meta) // one that cannot be read proves nothing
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
	case quick && int64(len(pieces))*v.Meta.PieceBytes > quickEdgeBytes:
		return backend.Fail("BUSY", "%d pieces that selected files of %q share with others have not been read yet", len(pieces), shown(v.Meta.Name))
	default:
		proof = edgeProof{stamp, map[int]bool{}}
		states := make([]torrent.PieceState, v.Meta.Pieces)
		for _, e := range pieces {
			if err := ctx.Err(); err != nil {
				return err
			}
			proof.good[e.Piece] = v.readEdge(e, part, states)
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
	v.countEdges(func(piece int) bool { return proof.good[piece] })
	return nil
}

// edgeStamp names the state of all that the edges are read from; aged tells that it names only one.
func (b *Backend) edgeStamp(v *view, pieces []torrent.Edge) (stamp [sha256.Size]byte, aged bool) {
	h, now := sha256.New(), b.o.Clock.Now()
	aged = true
	add := func(piece int, k hashcache.Key) {
		h.Write(content.AppendKey(content.AppendNumbers(nil, uint64(piece)), k))
		k.MtimeNS = min(k.MtimeNS, k.CtimeNS) // one in the future would keep it young for ever
		aged = aged && disk.Youth(k, now) == 0
	}
	add(0, hashcache.KeyOf(v.Partfile))
	for _, e := range pieces {
		for _, p := range e.Parts {
			add(e.Piece, v.Files[p.File].Key())
		}
	}
	return [sha256.Size]byte(h.Sum(nil)), aged
}

// readEdge reports whether the piece is right. Unselected files that are not there are read from the partfile, if one is given.
func (v *view) readEdge(e torrent.Edge, part *partfile.File, states []torrent.PieceState) bool {
	piece := e.Piece
	states[piece] = torrent.Unchecked
	sum := v.Meta.NewV1Pieces(states, piece)
	for _, p := range e.Parts {
		i, offset, n := p.File, p.Offset, p.Bytes
		var got int64
		switch t := &v.Meta.Files[i]; {
		case t.Kind == torrent.Padding:
			sum.Zeros(n)
			continue
		case v.Files[i].Usable():
			if f, err := v.Root.Open(v.DiskPath(v.Files[i])); err == nil {
				got, _ = io.Copy(pieceWriter{sum}, io.NewSectionReader(f, offset, n))
				f.Close()
			}
		case part != nil && !v.Files[i].Selected:
			if slot, err := part.Piece(piece); err == nil {
				got, _ = io.Copy(pieceWriter{sum}, io.NewSectionReader(slot, (t.Offset+offset)%v.Meta.PieceBytes, n))
			}
		}
		sum.Gap(n-got, torrent.Bad)
	}
	sum.Close()
	return states[piece] == torrent.Good
}

type pieceWriter struct{ *torrent.V1Pieces }

func (w pieceWriter) Write(p []byte) (int, error) {
	w.V1Pieces.Write(p)
	return len(p), nil
}
