package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Evict lists some paths of the newest snapshot as evicted, so that they stay in every later one. It first reads them from the disk.
// The source may release them once it has checked that it still has the eviction's tree. Repeating an ID changes nothing.
func (b *Backup) Evict(ctx context.Context, id string, paths []string) (*Result, error) {
	selected, err := parsePaths(paths)
	if err != nil {
		return nil, err
	}
	return b.amend(ctx, func(s *session, next *Snapshot) error {
		if slices.ContainsFunc(next.Evictions, func(e Eviction) bool { return e.ID == id }) {
			return nil
		}
		if next.Pinned != 0 {
			return errors.New("nothing is evicted while a large change waits for approval")
		}
		f := s.forest.with(nil)
		if err := f.checkEvictable(next, selected); err != nil {
			return err
		}
		tree, err := f.graft("", Hash{}, next.Tree, selected)
		if err != nil {
			return err
		}
		next.Evictions = append(slices.Clip(next.Evictions), Eviction{ID: id, Time: next.Time, Tree: tree})
		return f.walk(tree, func(path string, e *Entry) error {
			if e.hasContent() {
				if _, err := s.locateSound(e.Hash, e.Size, nil); err != nil {
					return fmt.Errorf("%s: %w", path, err)
				}
			}
			return nil
		})
	})
}

// checkEvictable refuses paths that the snapshot does not have as the source has them.
func (f *forest) checkEvictable(snap *Snapshot, selected pathSet) error {
	if snap.UnreadCount > len(snap.Unread) {
		return fmt.Errorf("%d paths could not be read", snap.UnreadCount)
	}
	for _, p := range snap.Unread {
		if _, above := selected[p.Path]; above || selected.covers(p.Path) {
			return fmt.Errorf("%s could not be read", p.Path)
		}
	}
	if corrupt, err := f.graft("", Hash{}, snap.Corrupt, selected); err != nil || corrupt != (Hash{}) {
		return cmp.Or(err, errors.New("some of these files are corrupt at the source"))
	}
	return f.requirePaths(snap.Tree, selected)
}

// requirePaths fails with ErrNoPath unless the tree has each.
func (f *forest) requirePaths(tree Hash, paths pathSet) error {
	lacking := maps.Clone(paths)
	part, err := f.graft("", Hash{}, tree, paths)
	if err != nil {
		return err
	}
	if err := f.walk(part, func(path string, _ *Entry) error {
		delete(lacking, path)
		return nil
	}); err != nil {
		return err
	}
	for path, named := range lacking {
		if named && path != "" {
			return fmt.Errorf("%s: %w", path, ErrNoPath)
		}
	}
	return nil
}

// ErrNoPath is in the chain when a snapshot lacks a path that was asked for.
var ErrNoPath = errors.New("the snapshot has no such path")

// Evicted is an eviction that has relied on another destination.
type Evicted struct {
	ID    string
	Paths []string
}

// updateEvictions makes new ones of what the backup has at their paths, and ends those that are forgotten. An eviction of which it has
// nothing is listed too, so that a file which reuses the path never passes for it.
func (s *session) updateEvictions(next, shown *Snapshot, o TakeOptions) error {
	known := map[string]bool{}
	for _, e := range next.Evictions {
		known[e.ID] = true
	}
	next.Evictions = slices.Clone(next.Evictions)
	for _, e := range o.Evicted {
		if known[e.ID] {
			continue
		}
		selected, err := parsePaths(e.Paths)
		if err != nil || len(e.Paths) == 0 {
			return cmp.Or(err, fmt.Errorf("paths: eviction %s has none", e.ID))
		}
		newest, err := s.forest.graft("", Hash{}, cmp.Or(s.newest, &Snapshot{}).Tree, selected)
		pinned, failure := s.forest.graft("", Hash{}, cmp.Or(shown, &Snapshot{}).Tree, selected)
		tree, unmerged := s.forest.overlay(newest, pinned)
		if err := cmp.Or(err, failure, unmerged); err != nil {
			return err
		}
		next.Evictions, known[e.ID] = append(next.Evictions, Eviction{ID: e.ID, Time: next.Time, Tree: tree}), true
	}
	for _, id := range o.Forget {
		delete(known, id)
	}
	next.Evictions = slices.DeleteFunc(next.Evictions, func(e Eviction) bool { return !known[e.ID] })
	return nil
}
