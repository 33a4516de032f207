package litestream

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/kit/clock"
)

// Point is a state to which a generation can be restored.
type Point struct {
	At          time.Time // when its last transaction arrived
	transaction txid
	chain       []storedFile // if it is restored from old versions
}

// PointAsOf returns the last state of a generation up to a time; zero if it does not reach back so far. Litestream's own -timestamp
// would not say which state it took, and fails alike for a time out of range and for an outage.
func (r *Replica) PointAsOf(ctx context.Context, generation int, limit time.Time) (Point, error) {
	if r.NeedsOldVersions(generation) {
		return r.oldPointAsOf(ctx, generation, limit)
	}
	files, err := r.files(ctx, generation, "all")
	if err != nil {
		return Point{}, err
	}
	return lastPoint(files, limit), nil
}

// oldPointAsOf needs a chain of its own: that of the last state begins with the last snapshot.
func (r *Replica) oldPointAsOf(ctx context.Context, generation int, limit time.Time) (Point, error) {
	defer r.bucket.Close()
	chain, err := r.findChain(ctx, generation, limit)
	if err != nil || len(chain) == 0 {
		return Point{}, err
	}
	last := chain[len(chain)-1]
	return Point{At: last.At, transaction: last.Last, chain: chain}, nil
}

// lastPoint follows the files without a gap from the first transaction, where every snapshot begins.
func lastPoint(files []file, limit time.Time) (p Point) {
	// Compaction writes transactions again later, so a newer file may hold nothing but older data.
	arrived := map[txid]time.Time{}
	for _, f := range files {
		first, known := arrived[f.Last]
		if !known || f.At.Before(first) {
			arrived[f.Last] = f.At
		}
	}
	var newest txid
	for id, at := range arrived {
		if !at.After(limit) {
			newest = max(newest, id)
		}
	}
	slices.SortFunc(files, func(a, b file) int { return cmp.Compare(a.First, b.First) })
	for _, f := range files {
		if f.First <= p.transaction+1 && f.Last > p.transaction && f.Last <= newest {
			p.transaction = f.Last
		}
	}
	p.At = arrived[p.transaction]
	p.At = clock.Earlier(p.At, limit)
	return p
}

// RestorePoint writes the database as it was at p to a new file.
func (r *Replica) RestorePoint(ctx context.Context, generation int, p Point, path string) error {
	source, err := r.source(ctx, generation, p.chain)
	if err != nil {
		return err
	}
	_, err = r.run(ctx, "restore", "-txid", fmt.Sprintf("%016x", uint64(p.transaction)), "-o", path, source)
	return err
}
