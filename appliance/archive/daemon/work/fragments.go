package work

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/partfile"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// Fragments are the bytes of files that are not requested in pieces that requested files need. With partfile mode EXPLODE they
// travel in one file of the job directory, one after the other: the torrent and the requested set tell both sides which.

// edges are the pieces of a torrent that need fragments.
type edges struct {
	meta      *torrent.Metainfo
	requested func(index int) bool
	list      []torrent.Edge
}

// edgesOf finds none if meta is nil.
func edgesOf(job *daemon.Job, meta *torrent.Metainfo) edges {
	want := requestedSet(job)
	e := edges{meta: meta, requested: func(i int) bool { return want.Contains(uint32(i)) }}
	if meta != nil {
		e.list = meta.Edges(e.requested)
	}
	return e
}

func explodes(job *daemon.Job) bool {
	return job.Definition.GetPolicies().GetPartfileMode() == pb.PartfileMode_PARTFILE_MODE_EXPLODE
}

func (e edges) isFragment(p torrent.Part) bool {
	return e.meta.Files[p.File].Kind == torrent.Regular && !e.requested(p.File)
}

// lying is where a backend keeps the bytes of a torrent or a folder.
type lying struct {
	root *beneath.Root
	dir  string // the save directory, which may have a partfile
	name func(index int) string
	disk *beneath.ReadBack // nil: reads may come from the cache
}

func lyingAt(root *beneath.Root, tree *backend.Tree) lying {
	return lying{root: root, dir: tree.Location.Dir, name: tree.Files.DiskPath}
}

// fromFile reports whether a file has the bytes, under its name or with the ending that a client gives to what it has only
// parts of. Why it has not is of no use: the piece's hash decides.
func (l lying) fromFile(p torrent.Part, into []byte) bool {
	return slices.ContainsFunc([]string{"", ".part", ".!qB"}, func(ending string) bool {
		f, err := l.open(l.name(p.File) + ending)
		if err != nil {
			return false
		}
		defer func() { _ = f.Close() }()
		n, _ := f.ReadAt(into, p.Offset)
		return n == len(into)
	})
}

// fromPartfile is the same for the stretch of a piece that begins at off. part may be nil.
func fromPartfile(part *partfile.File, piece int, off int64, into []byte) bool {
	if part == nil {
		return false
	}
	slot, err := part.Piece(piece)
	if err != nil {
		return false
	}
	n, _ := slot.ReadAt(into, off)
	return n == len(into)
}

// piece reads an edge into buf and returns it if it has the torrent's hash. A fragment may be in its own file, in the partfile, or
// in both and right in one.
func (e edges) piece(l lying, part *partfile.File, edge torrent.Edge, buf []byte, states []torrent.PieceState) ([]byte, bool) {
	for _, partfileFirst := range []bool{false, true} {
		var n int64
		for _, p := range edge.Parts {
			into := buf[n : n+p.Bytes]
			clear(into)
			switch {
			case e.meta.Files[p.File].Kind != torrent.Regular:
			case partfileFirst && e.isFragment(p) && fromPartfile(part, edge.Piece, n, into):
			case !l.fromFile(p, into) && e.isFragment(p):
				fromPartfile(part, edge.Piece, n, into)
			}
			n += p.Bytes
		}
		states[edge.Piece] = torrent.Unchecked
		sum := e.meta.NewV1Pieces(states, edge.Piece)
		sum.Write(buf[:n])
		if sum.Close(); sum.Bad() == 0 {
			return buf[:n], true
		}
	}
	return nil, false
}

// each reads and proves every edge. The first that is not right fails with the code.
func (e edges) each(ctx context.Context, l lying, code pb.ErrorCode, fn func(torrent.Edge, []byte) error) error {
	if len(e.list) == 0 {
		return nil
	}
	part, _ := partfile.OpenWith(l.open, l.dir, e.meta) // one that cannot be read has no fragments
	if part != nil {
		defer func() { _ = part.Close() }()
	}
	buf, states := make([]byte, min(e.meta.PieceBytes, e.meta.TotalBytes)), make([]torrent.PieceState, e.meta.Pieces)
	for _, edge := range e.list {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		piece, ok := e.piece(l, part, edge, buf, states)
		if !ok {
			own := edge.Parts[slices.IndexFunc(edge.Parts, func(p torrent.Part) bool { return e.requested(p.File) })]
			other := edge.Parts[slices.IndexFunc(edge.Parts, e.isFragment)]
			name := e.meta.Files[own.File].Path
			return failure(code, fmt.Sprintf("piece %d, which %s shares with %s, is not there in full or does not match the torrent", edge.Piece, name,
				e.meta.Files[other.File].Path), "path", name)
		}
		if err := fn(edge, piece); err != nil {
			return err
		}
	}
	return nil
}

// fragments adds them to the job directory.
func (s *staging) fragments(ctx context.Context, meta *torrent.Metainfo) error {
	e := edgesOf(s.job, meta)
	if !explodes(s.job) || len(e.list) == 0 {
		return nil
	}
	f, err := s.root.Create(layout.OnDisk(s.root, s.dir, layout.Fragments), 0o600)
	if err != nil {
		return err
	}
	sum, file := sha256.New(), io.NewOffsetWriter(f, 0)
	a := &pb.ManifestArtifact{Kind: pb.ArtifactKind_ARTIFACT_KIND_FRAGMENTS, Payload: layout.Fragments}
	err = e.each(ctx, lyingAt(s.content, s.tree), pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH, func(edge torrent.Edge, piece []byte) error {
		for _, p := range edge.Parts {
			if e.isFragment(p) {
				if _, err := io.MultiWriter(sum, file).Write(piece[:p.Bytes]); err != nil {
					return err
				}
				a.Bytes += uint64(p.Bytes)
			}
			piece = piece[p.Bytes:]
		}
		return nil
	})
	a.Sha256 = fmt.Sprintf("%x", sum.Sum(nil))
	s.manifest.Artifacts = append(s.manifest.Artifacts, a)
	return cmp.Or(err, f.Sync(), f.Close())
}

// proveEdges completes a reading, which passes over the pieces that need fragments. It is for jobs that rest on them: those that
// brought the fragments, and evictions.
func (w *Worker) proveEdges(ctx context.Context, job *daemon.Job, meta *torrent.Metainfo, l lying, code pb.ErrorCode, r *verify.Result) error {
	e := edgesOf(job, meta)
	if len(e.list) == 0 {
		return nil
	}
	err := e.each(ctx, l, code, func(edge torrent.Edge, piece []byte) error {
		r.Pieces[edge.Piece] = torrent.Good
		r.BytesRead += int64(len(piece))
		r.PiecesSkipped--
		r.PiecesChecked++
		r.PiecesGood++
		return nil
	})
	if err != nil {
		return err
	}
	for i := range r.Files {
		if f := &r.Files[i]; f.State == verify.Unproven {
			f.State, f.GoodBytes = verify.Complete, meta.Files[i].Bytes
		}
	}
	return nil
}
