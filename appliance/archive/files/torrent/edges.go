package torrent

import "sort"

// Part is a stretch of one entry of the file list that lies in one piece.
type Part struct {
	File          int
	Offset, Bytes int64 // in the file
}

// Edge is a piece that holds bytes of requested files and of others.
type Edge struct {
	Piece int
	Parts []Part // all of the piece, in order
}

// Edges lists the pieces that Coverage finds, in ascending order.
func (m *Metainfo) Edges(requested func(index int) bool) []Edge {
	if m.Aligned {
		return nil
	}
	var edges []Edge
	for _, g := range Coverage(m.Spans(requested), nil) {
		edges = append(edges, Edge{Piece: int(g.Piece), Parts: m.Parts(int(g.Piece))})
	}
	return edges
}

// Parts lists what lies in a piece, in order.
func (m *Metainfo) Parts(piece int) (parts []Part) {
	start := int64(piece) * m.PieceBytes
	end := start + m.PieceBytes
	i := sort.Search(len(m.Files), func(i int) bool { return m.Files[i].Offset+m.Files[i].Bytes > start })
	for ; i < len(m.Files) && m.Files[i].Offset < end; i++ {
		f := &m.Files[i]
		if from, to := max(start, f.Offset), min(end, f.Offset+f.Bytes); to > from {
			parts = append(parts, Part{File: i, Offset: from - f.Offset, Bytes: to - from})
		}
	}
	return parts
}
