package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Replicate makes this backup a copy of another, whose records are given in order. It takes those that are new, with their times.
// What expires it decides by itself, and so whether a change is large once it has a snapshot. It keeps an eviction that the other has
// forgotten. Evicted and deleted files that it cannot get are unread, and the next run tries them again.
func (b *Backup) Replicate(ctx context.Context, records []*Snapshot, from Origin) (r *Result, err error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer s.end()
	last := len(records) - 1
	for last >= 0 && records[last].Deleted {
		last--
	}
	if last < 0 {
		return nil, ErrNoSnapshot
	}
	if err := s.pullState(records[last].State, from); err != nil {
		return nil, err
	}
	if err := s.adopt(records[last].Tree); err != nil {
		return nil, err
	}
	x := &replication{session: s, from: from, isFirst: s.newest == nil}
	if s.newest != nil {
		x.reached = s.newest.Upstream
	}
	for i, theirs := range records[:last+1] {
		switch {
		case theirs.Deleted && theirs.Number > x.reached.Deleted && len(x.behind) == 0:
			err = x.deleted(theirs)
		case !theirs.Deleted && theirs.Number > x.reached.Snapshot || i == last: // the last one again, to repair and complete the copy
			r, err = x.snapshot(theirs)
		}
		if errors.Is(err, ErrDamaged) && i < last {
			s.noteDamage(err)
			err = nil
		}
		if err != nil {
			return nil, fmt.Errorf("snapshot %d: %w", theirs.Number, err)
		}
	}
	r.Unread = append(r.Unread, x.behind...)
	return r, nil
}

// replication is one run of Replicate.
type replication struct {
	*session
	from    Origin
	isFirst bool
	reached Upstream
	behind  []Problem // of the first record of deleted files that is not complete
}

// prepare checks the plain copy anew for each record.
func (x *replication) prepare(theirs *Snapshot) (v view, actual Hash, err error) {
	if err := errors.Join(x.resetInventory(), x.pullState(theirs.State, x.from)); err != nil {
		return v, actual, err
	}
	return x.settle()
}

func (x *replication) snapshot(theirs *Snapshot) (*Result, error) {
	before, actual, err := x.prepare(theirs)
	if err != nil {
		return nil, err
	}
	x.reached.Snapshot = theirs.Number
	next, r := x.successor(), &Result{}
	next.State, next.Time, next.Replicated, next.Upstream = theirs.State, theirs.Time, x.now, x.reached
	if r.Unread, err = x.fetchContents(next, x.from); err != nil {
		return nil, err
	}
	next.UnreadCount += max(0, theirs.UnreadCount-len(theirs.Unread))
	for _, e := range theirs.Evictions {
		_, lacking, err := x.fetchAll(e.Tree)
		if r.Unread = append(r.Unread, lacking...); err != nil {
			return nil, err
		}
		if len(lacking) == 0 && !slices.ContainsFunc(next.Evictions, func(ours Eviction) bool { return ours.ID == e.ID }) {
			next.Evictions = append(slices.Clip(next.Evictions), e)
		}
	}
	if next.Pinned = 0; !x.isFirst || theirs.Pinned != 0 {
		if next.Pinned, err = x.pinFor(before.snapshot, next); err != nil {
			return nil, err
		}
	}
	return r, x.conclude(r, next, before, actual)
}

// deleted matters for files that came and went between two snapshots that we get.
func (x *replication) deleted(theirs *Snapshot) error {
	if _, _, err := x.prepare(theirs); err != nil {
		return err
	}
	lost, lacking, err := x.fetchAll(theirs.Tree)
	if x.behind = lacking; err != nil || len(lacking) > 0 {
		return err
	}
	record := &Snapshot{Deleted: true, Kept: theirs.Kept, Time: theirs.Time, Replicated: x.now, State: State{Attrs: theirs.Attrs}}
	if record.Tree, err = x.forest.graft("", theirs.Tree, Hash{}, lost); err != nil {
		return err
	}
	if err := x.makeDurable(record.trees()); err != nil {
		return err
	}
	if err := x.append(record); err != nil {
		return err
	}
	x.reached.Deleted, x.replicated = theirs.Number, append(x.replicated, record.Tree)
	return x.shelve(record)
}

// fetchAll gets a tree of files for which no earlier version can stand in. It returns those that the origin has lost too, and those that
// are worth another attempt.
func (x *replication) fetchAll(tree Hash) (lost pathSet, lacking []Problem, err error) {
	if err := x.pullTree(tree, x.from); err != nil {
		return nil, nil, err
	}
	failed, err := x.fetch(x.forest, x.from, tree)
	return failed.paths(), slices.DeleteFunc(failed.sorted(), func(p Problem) bool { return p.Cause == Damaged }), err
}
