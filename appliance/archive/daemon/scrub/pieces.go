package scrub

import (
	"context"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/torrent"
)

// pieces reads a torrent of whose files not all digests are known.
type pieces struct {
	*pass
	m       *torrent.Metainfo
	byPath  map[string]*file
	states  []torrent.PieceState
	v2      *torrent.V2Pieces
	v2File  int // that v2 is at
	current *opened
	given   map[*file]bool // up, with a finding
}

// checker takes the bytes of a piece.
type checker interface {
	Write([]byte)
	Gap(int64, torrent.PieceState)
}

func (p *pass) byPieces(ctx context.Context) error {
	raw, err := p.o.Content.Metainfo(ctx, p.id)
	if err != nil {
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
			p.Place = nil // the next try finds out whether the resource is gone
		}
		return err
	}
	m, err := torrent.Parse(raw)
	if err != nil {
		return err
	}
	r := &pieces{pass: p, m: m, byPath: map[string]*file{}, states: make([]torrent.PieceState, m.Pieces), v2File: -1, given: map[*file]bool{}}
	defer func() { r.current.close() }()
	r.v2 = m.NewV2Pieces(r.states)
	for i := range p.files {
		r.byPath[p.files[i].Path] = &p.files[i]
	}
	for at := p.Place; at.Piece < m.Pieces; {
		n, err := r.piece(ctx, at.Piece)
		if err != nil {
			return err
		}
		at.Piece, at.Done = at.Piece+1, at.Done+n
		if err := p.progressed(); err != nil {
			return err
		}
	}
	return nil
}

// piece checks one piece, and returns how many of its bytes belong to recorded files.
func (r *pieces) piece(ctx context.Context, no int) (recorded int64, err error) {
	v1 := r.m.NewV1Pieces(r.states, no)
	var members []*file
	for _, part := range r.m.Parts(no) {
		i, t, from, to := part.File, &r.m.Files[part.File], part.Offset, part.Offset+part.Bytes
		var into checker = v1
		switch {
		case t.Kind == torrent.Padding:
			if r.m.HasV1 {
				v1.Zeros(to - from)
			}
			continue
		case !r.m.HasV1:
			if into = r.v2; r.v2File != i {
				r.v2File = i
				r.v2.Begin(i)
				r.v2.Gap(from, torrent.Skipped) // read before the interruption
			}
		}
		if f := r.byPath[t.Path]; f != nil {
			members, recorded = append(members, f), recorded+to-from
			if from, err = r.feed(ctx, f, from, to, into); err != nil {
				return 0, err
			}
		}
		into.Gap(to-from, torrent.Skipped)
	}
	v1.Close()
	if r.states[no] == torrent.Bad {
		r.accuse(members)
	}
	return recorded, nil
}

// feed reads a part of a file, and returns how far it came.
func (r *pieces) feed(ctx context.Context, f *file, from, to int64, into checker) (_ int64, err error) {
	if r.given[f] {
		return from, nil
	}
	if r.current == nil || r.current.file != f {
		r.current.close()
		r.current, err = r.open(ctx, f)
	}
	for err == nil && from < to {
		var b []byte
		b, err = r.read(ctx, r.current, from, to-from)
		into.Write(b)
		from += int64(len(b))
	}
	if err == errNoted {
		r.given[f], err = true, nil
	}
	return from, err
}

// accuse names the files of a bad piece. One that was written to explains it; otherwise any of them may be the rotten one.
func (r *pieces) accuse(members []*file) {
	if slices.ContainsFunc(members, r.touched) {
		members = slices.DeleteFunc(members, func(f *file) bool { return !r.touched(f) })
	}
	for _, f := range members {
		r.found(f, r.blame(f))
	}
}
