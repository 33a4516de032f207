package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// write has the destination change the backup, and stores the result together with the rows of its snapshots.
func (r *run) write(ctx context.Context, q *pb.BackupRequest, change func(*Progress, *pb.BackupReport)) (*pb.BackupResponse, error) {
	response, err := r.call(ctx, r.destination(), q)
	if err != nil {
		return nil, err
	}
	report, newest := response.GetReport(), r.Newest
	if report.GetNewest() != nil {
		newest = snapshotOf(report.GetNewest())
	}
	var all []Snapshot // nil: the rows lack only the newest, if any
	if r.Listed != response.GetSnapshotsSha256() && (r.Listed != response.GetEarlierSha256() || report.GetNewest() == nil) {
		if all, err = r.listSnapshots(ctx, r.destination()); err != nil {
			return nil, err
		}
	}
	return response, r.update(ctx, r.Backup, func(tx *store.Tx, p *Progress) error {
		if err := cmp.Or(putSnapshot(tx, r.No, newest), r.replaceSnapshots(tx, all)); err != nil {
			return err
		}
		if was := p.Newest; len(all) > 0 && was.Files > 0 && was.isLostFrom(all) {
			p.LostHistory = was
		}
		if !newest.is(p.Newest) {
			p.Newest, p.NewestAt = newest, r.Scanned.At
		}
		if p.PinnedSince = cmp.Or(p.PinnedSince, tx.Now()); newest.Pinned == 0 {
			p.PinnedSince = time.Time{}
		}
		change(p, report)
		p.approveRestored(report.GetNewest().GetTreeSha256())
		p.Listed, p.History = response.GetSnapshotsSha256(), historyOf(response.GetKept())
		around, err := selectSnapshotsFrom(tx, r.No, newest.Pinned, stepsShown)
		p.noteLargeChange(around, newest.Pinned, r.Policy.ChangeLimit)
		return err
	})
}

func (s Snapshot) is(other Snapshot) bool { return s.Number == other.Number && s.At.Equal(other.At) }

// isLostFrom reports a snapshot that a list lacks, although it cannot have expired. Expiry by age takes the first one before it, and
// thinning leaves its number unused between an earlier and a later one.
func (s Snapshot) isLostFrom(all []Snapshot) bool {
	next := slices.IndexFunc(all, func(other Snapshot) bool { return other.Number >= s.Number })
	isThinned := next > 0 && all[next].Number > s.Number && all[next-1].At.Before(s.At)
	return all[0].Number == 1 && !isThinned && !slices.ContainsFunc(all, s.is)
}

// replaceSnapshots writes only what differs, and nothing for nil.
func (r *run) replaceSnapshots(tx *store.Tx, all []Snapshot) error {
	if all == nil {
		return nil
	}
	numbers, err := selectSnapshotNumbers(tx, r.No)
	kept := map[uint64]bool{}
	for _, s := range all {
		kept[uint64(s.Number)], err = true, cmp.Or(err, putSnapshot(tx, r.No, s))
	}
	for _, n := range numbers {
		if !kept[n] {
			err = cmp.Or(err, deleteSnapshot(tx, r.No, n))
		}
	}
	return err
}

func (s *Service) listSnapshots(ctx context.Context, at place) ([]Snapshot, error) {
	for all := []Snapshot{}; ; {
		page, err := s.query(ctx, at, &pb.BackupQuery{Topic: pb.BackupTopic_BACKUP_TOPIC_SNAPSHOTS, Offset: uint64(len(all))})
		for _, info := range page.GetSnapshots() {
			all = append(all, snapshotOf(info))
		}
		if err != nil || len(page.GetSnapshots()) == 0 || uint64(len(all)) >= page.GetTotal() {
			return all, err
		}
	}
}

// driveCheck asks a destination that has connected anew whether it still has the last snapshot, since its disk may be another one.
// That needs no source, and only reads, so nothing puts it off. It needs the lock.
func (s *Service) driveCheck(b *Backup, w *worker) time.Time {
	l := s.lineTo(b.To)
	if !s.isReady(b.To) || w.checked == l || b.Taken.State == "" {
		return time.Time{}
	}
	own := new(*b)
	return s.start(&w.check, time.Time{}, "", b.To, b.To, func(ctx context.Context) error {
		was := own.Newest
		all, err := s.listSnapshots(ctx, place{own.To, own.TargetRoot, *own.Name})
		if err != nil && detailOf(err).GetCode() != pb.ErrorCode_ERROR_CODE_PATH_UNMAPPED {
			return err
		}
		if !slices.ContainsFunc(all, was.is) {
			if err := s.update(ctx, own, func(_ *store.Tx, p *Progress) error {
				if p.Newest.is(was) {
					p.Taken = Reading{}
					p.noteBacklog()
				}
				return nil
			}); err != nil {
				return err
			}
		}
		s.withWorker(b.ID, func(w *worker) { w.checked = l })
		return nil
	})
}
