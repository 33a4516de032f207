package litestream

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// txid numbers a generation's transactions from 1.
type txid uint64

func (id txid) String() string { return fmt.Sprintf("%016x", uint64(id)) }

func (id *txid) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	*id = txid(n)
	return err
}

// fileName is that at level 0, where each transaction has a file of its own.
func (id txid) fileName() string { return fmt.Sprintf("%s-%s.ltx", id, id) }

// file is one of a replica.
type file struct {
	First txid      `json:"min_txid"`
	Last  txid      `json:"max_txid"`
	At    time.Time `json:"timestamp"`
}

// files costs one listing for a level, and ten for "all".
func (r *Replica) files(ctx context.Context, generation int, level string) (all []file, err error) {
	out, err := r.run(ctx, "ltx", "-level", level, "-json", r.address(generation))
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(out, &all); err != nil {
		return nil, fmt.Errorf("litestream ltx: %w", err)
	}
	return all, nil
}

// inspect returns zero for a generation that holds nothing.
func (r *Replica) inspect(ctx context.Context, generation int) (Generation, error) {
	files, err := r.files(ctx, generation, "all")
	return summarize(generation, files), err
}

func summarize(generation int, files []file) Generation {
	if len(files) == 0 {
		return Generation{}
	}
	// Compaction writes a transaction again later, so its oldest file counts.
	last := slices.MaxFunc(files, func(a, b file) int { return cmp.Or(cmp.Compare(a.Last, b.Last), b.At.Compare(a.At)) })
	first := slices.MinFunc(files, func(a, b file) int { return a.At.Compare(b.At) })
	slices.SortFunc(files, func(a, b file) int { return cmp.Compare(a.First, b.First) })
	var reached txid
	for _, f := range files {
		if f.First <= reached+1 {
			reached = max(reached, f.Last)
		}
	}
	return Generation{Number: generation, At: last.At, Since: first.At, transaction: last.Last, whole: reached == last.Last}
}
