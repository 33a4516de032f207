package snapshot

import (
	"cmp"
	"context"
	"errors"

	"signalbox/appliance/archive/snapshot/table"
)

const (
	// DefaultChangeLimit is the percentage of files that may lose their content at once.
	DefaultChangeLimit = 30
	// FewFiles may always lose theirs: in a small directory, ordinary work changes any share.
	FewFiles = 10
)

// pinFor returns the number of the shown snapshot if the change from that to next is large, and otherwise 0.
func (s *session) pinFor(shown, next *Snapshot) (uint64, error) {
	if shown == nil {
		return 0, nil
	}
	lost, err := s.forest.lostFiles(shown, next)
	if err != nil || !IsLarge(lost, shown.Files, next.Tree == Hash{}, s.backup.ChangeLimit) {
		return 0, err
	}
	return shown.Number, nil
}

// IsLarge is the one rule about large changes. A limit of 0 is the default.
func IsLarge(lost, of int64, leavesNothing bool, limit int) bool {
	return lost*100 > int64(cmp.Or(limit, DefaultChangeLimit))*of && (lost > FewFiles || leavesNothing)
}

// lostFiles counts those of an earlier snapshot whose contents next lacks. Of a few, it does not look whether they lie elsewhere.
func (f *forest) lostFiles(earlier, next *Snapshot) (int64, error) {
	var replaced table.Table[struct{}]
	err := f.changes("", earlier.Tree, next.Tree, func(_ string, was, is *Entry) error {
		if was.hasContent() && (is == nil || is.Hash != was.Hash) {
			replaced.Add(keyOf(was.Hash), struct{}{})
		}
		return nil
	})
	for _, tree := range next.trees() {
		if err == nil && (replaced.Len() > FewFiles || next.Tree == Hash{}) {
			err = f.walk(tree, func(_ string, e *Entry) error {
				for found := e.hasContent(); found; {
					_, found = replaced.Pop(keyOf(e.Hash))
				}
				return nil
			})
		}
	}
	return int64(replaced.Len()), err
}

// ErrNoSnapshot is the error of a backup that has none, or not the one that was asked for.
var ErrNoSnapshot = errors.New("there is no such snapshot")

// Approve accepts the large change that the user has seen in a snapshot, and moves the plain copy on. If later snapshots have another
// large change, that one is pinned instead.
func (b *Backup) Approve(ctx context.Context, seen uint64) (*Result, error) {
	return b.amend(ctx, func(s *session, next *Snapshot) error {
		if next.Pinned == 0 || seen <= next.Pinned {
			return nil
		}
		approved, err := s.snapshotUpTo(seen)
		if err != nil || approved == nil || approved.Number != seen {
			return cmp.Or(err, ErrNoSnapshot)
		}
		next.Pinned, err = s.pinFor(approved, next)
		return err
	})
}

// amend writes a snapshot that has the newest one's state, and a decision of the user about it.
func (b *Backup) amend(ctx context.Context, decide func(s *session, next *Snapshot) error) (*Result, error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer s.end()
	if s.newest == nil {
		return nil, ErrNoSnapshot
	}
	before, actual, err := s.settle()
	if err != nil {
		return nil, err
	}
	next := s.successor()
	if err := decide(s, next); err != nil {
		return nil, err
	}
	r := &Result{Unread: next.Unread}
	return r, s.conclude(r, next, before, actual)
}
