package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Replicate makes this backup a copy of another, whose records are given in order. It takes those that are new, with their times.
// Whether a change is large, and what expires, it decides by itself; and it keeps an eviction that the other has forgotten.
func (b *Backup) Replicate(ctx context.Context, records []*Snapshot, from Origin) (r *Result, err error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer s.end()
	if err := s.adopt(); err != nil {
		return nil, err
	}
	var done uint64
	if s.newest != nil {
		done = s.newest.Upstream
	}
	for i, theirs := range records {
		switch isLast := !slices.ContainsFunc(records[i+1:], func(later *Snapshot) bool { return !later.Deleted }); {
		case theirs.Deleted && theirs.Number > done:
			err = s.replicateDeleted(theirs, from)
		case !theirs.Deleted && (theirs.Number > done || isLast): // the last one again, to repair and complete the copy
			r, err = s.replicate(theirs, from)
		}
		if err != nil {
			return nil, fmt.Errorf("snapshot %d: %w", theirs.Number, err)
		}
	}
	if r == nil {
		return nil, ErrNoSnapshot
	}
	return r, nil
}

func (s *session) replicate(theirs *Snapshot, from Origin) (*Result, error) {
	if err := s.resetInventory(); err != nil {
		return nil, err
	}
	next := s.successor()
	next.State, next.Time, next.Replicated, next.Upstream = theirs.State, theirs.Time, s.now, theirs.Number
	for _, e := range theirs.Evictions {
		if !slices.ContainsFunc(next.Evictions, func(ours Eviction) bool { return ours.ID == e.ID }) {
			next.Evictions = append(slices.Clip(next.Evictions), e)
		}
	}
	return s.take(next, from, theirs.Evictions)
}

// replicateDeleted matters for files that came and went between two snapshots that we get.
func (s *session) replicateDeleted(theirs *Snapshot, from Origin) error {
	record := &Snapshot{Time: theirs.Time, Replicated: s.now, Upstream: theirs.Number, Deleted: true,
		State: State{Tree: theirs.Tree, Attrs: theirs.Attrs}}
	if err := s.pullTree(record.Tree, from); err != nil {
		return err
	}
	if _, _, err := s.settle(); err != nil {
		return err
	}
	failed, err := s.fetch(s.forest, from, Hash{}, record.Tree)
	if err != nil {
		return err
	}
	if record.Tree, err = s.forest.graft("", record.Tree, Hash{}, failed.paths()); err != nil {
		return err
	}
	if err := errors.Join(s.count(record), s.makeDurable(record.trees())); err != nil {
		return err
	}
	if err := s.append(record); err != nil {
		return err
	}
	return s.shelve(record)
}

// fetchEviction fails unless it gets every file, or the origin has lost it too: no earlier version can stand in for an evicted one.
func (s *session) fetchEviction(e Eviction, from Origin) error {
	if err := s.pullTree(e.Tree, from); err != nil {
		return err
	}
	failed, err := s.fetch(s.forest, from, Hash{}, e.Tree)
	for _, p := range failed.sorted() {
		if p.Cause != Damaged {
			return fmt.Errorf("evicted file %s: %s", p.Path, p.Detail)
		}
	}
	return err
}
