package backups

import (
	"errors"
	"path/filepath"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
	"signalbox/appliance/archive/wire/valid"
)

var kinds = map[snapshot.Cause]pb.BackupProblemKind{
	snapshot.Unreadable:   pb.BackupProblemKind_BACKUP_PROBLEM_KIND_UNREADABLE,
	snapshot.Busy:         pb.BackupProblemKind_BACKUP_PROBLEM_KIND_BUSY,
	snapshot.MountMissing: pb.BackupProblemKind_BACKUP_PROBLEM_KIND_MOUNT_MISSING,
	snapshot.NoRoom:       pb.BackupProblemKind_BACKUP_PROBLEM_KIND_NO_ROOM,
	snapshot.NotStored:    pb.BackupProblemKind_BACKUP_PROBLEM_KIND_NOT_STORED,
	snapshot.Damaged:      pb.BackupProblemKind_BACKUP_PROBLEM_KIND_DAMAGED,
	snapshot.Inexact:      pb.BackupProblemKind_BACKUP_PROBLEM_KIND_INEXACT,
}

// problems counts paths by kind, and keeps the first of each.
type problems []*pb.BackupProblem

// maxPathBytes leaves room for all kinds in the smallest envelope.
const maxPathBytes = 512

func (all *problems) add(kind pb.BackupProblemKind, path, detail string) {
	i := slices.IndexFunc(*all, func(p *pb.BackupProblem) bool { return p.Kind == kind })
	if i < 0 {
		i, *all = len(*all), append(*all, &pb.BackupProblem{Kind: kind, Detail: archive.Clip(detail, valid.MaxDetailValue)})
	}
	p := (*all)[i]
	if p.Count++; len(p.Paths) < archive.MaxProblemPaths {
		p.Paths = append(p.Paths, archive.Clip(path, maxPathBytes))
	}
}

func (all *problems) addAs(kind pb.BackupProblemKind, list []snapshot.Problem) {
	for _, p := range list {
		all.add(kind, p.Path, p.Detail)
	}
}

// addByCause takes a cause that it does not know, as a source may send, for an unreadable path.
func (all *problems) addByCause(list []snapshot.Problem) {
	for _, p := range list {
		all.add(max(kinds[p.Cause], pb.BackupProblemKind_BACKUP_PROBLEM_KIND_UNREADABLE), p.Path, p.Detail)
	}
}

func (c *call) reportOf(r *snapshot.Result, err error) (*pb.BackupReport, error) {
	if err != nil {
		return nil, err
	}
	var all problems
	all.addByCause(r.Unread)
	all.addAs(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_DAMAGED, r.Damaged)
	all.addAs(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_EVICTED_LOST, r.DamagedEvicted)
	all.addAs(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_NOT_SHOWN, r.NotShown)
	for _, path := range r.SetAside {
		all.add(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_SET_ASIDE, path, "")
	}
	for _, path := range r.Snapshot.Private {
		all.add(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_PRIVATE, path, "")
	}
	if r.HistoryDamage != nil {
		all.add(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_VERSION_LOST, "", r.HistoryDamage.Error())
	}
	reader := snapshot.NewReader(c.root, c.q.GetName())
	if err := reader.List(c.ctx, r.Snapshot.Tree, func(e *snapshot.Entry) error {
		if e.Kind == snapshot.Symlink && !filepath.IsLocal(e.Target) {
			all.add(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_OUTWARD_LINK, e.Name, "")
		}
		return nil
	}); err != nil {
		return nil, err
	}
	err = reader.Diff(c.ctx, snapshot.Hash{}, r.Snapshot.Corrupt, func(change snapshot.Change) error {
		if change.Is.Kind == snapshot.File {
			all.add(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_CORRUPT_AT_SOURCE, change.Path, "")
		}
		return nil
	})
	report, room := &pb.BackupReport{Newest: history.Info(r.Snapshot), Problems: all}, c.room/2
	report.Newest.TreeSha256 = r.Snapshot.Tree.String()
	for _, p := range r.Unread {
		if p.Cause == snapshot.Busy && len(report.Busy) < archive.MaxBusyPaths && len(p.Path) < room {
			report.Busy, room = append(report.Busy, p.Path), room-len(p.Path)
		}
	}
	return report, err
}

// damageReport takes snapshot.ErrDamaged for a record that cannot be read.
func damageReport(d *snapshot.Damage, err error) (*pb.BackupReport, error) {
	if err != nil && (d == nil || !errors.Is(err, snapshot.ErrDamaged)) {
		return nil, err
	}
	var all problems
	all.addAs(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_VERSION_LOST, d.Files)
	if err != nil {
		all.add(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_VERSION_LOST, "", err.Error())
	}
	for _, path := range d.Corrupt {
		all.add(pb.BackupProblemKind_BACKUP_PROBLEM_KIND_CORRUPT, path, "")
	}
	return &pb.BackupReport{Problems: all}, nil
}
