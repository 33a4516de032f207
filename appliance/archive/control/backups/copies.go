package backups

import (
	"context"
	"slices"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/store"
)

// Ends is what the list of copies must know of it.
func (b *Backup) Ends() copies.Backup {
	return copies.Backup{SourceNo: b.From.No, TargetNo: b.To.No, SourceRoot: b.SourceRoot, TargetRoot: b.TargetRoot, Target: b.To.Name,
		Replicates: b.Replicates, Selects: b.Policy.Selection.Fits}
}

// Ends implements copies.Backups.
func (s *Service) Ends(tx store.Reader) (list []copies.Backup, err error) {
	all, err := s.Load(tx)
	for _, b := range all {
		list = append(list, b.Ends())
	}
	return list, err
}

// Judged implements copies.Backups.
func (s *Service) Judged(ctx context.Context) (list []copies.Backup, err error) {
	all, err := s.Statuses(ctx)
	for _, b := range all {
		ends := b.Ends()
		ends.SafeAsOf, ends.Reason = b.AsOf, b.Reason
		list = append(list, ends)
	}
	return list, err
}

// ScrubAt implements copies.Backups.
func (s *Service) ScrubAt(tx *store.Tx, daemonNo int64) (n int, bytes uint64, err error) {
	n, err = s.Scrub(tx, func(b *Backup) bool {
		if b.To.No == daemonNo {
			bytes += uint64(b.Newest.Bytes)
		}
		return b.To.No == daemonNo
	})
	return n, bytes, err
}

// SelectsAll reports a selection that leaves out no folder of a root.
func SelectsAll(selection batch.Selection, root string) bool {
	scope := scopeOf(&Policy{Selection: selection}, root)
	return len(scope.Excludes) == 0 && (len(scope.Paths) == 0 || slices.Contains(scope.Paths, "*"))
}
