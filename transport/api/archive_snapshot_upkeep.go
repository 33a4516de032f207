package api

import (
	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func snapshotUpkeepRoutes() []route {
	return archiveSection("Snapshots").of(
		route{at: "POST /archive/snapshots/prune", id: "pruneSnapshots", op: withBody[shape.PruneRequest, []shape.PruneResult]((*API).pruneSnapshots),
			also: []int{404}, about: "Remove the snapshots that a retention no longer keeps, at each destination of a directory. It waits for a " +
				"run that is writing there. 409 while the server's clock is in doubt."},
		route{at: "POST /archive/snapshots/verify", id: "verifySnapshots", also: []int{404},
			op:    withBody[shape.WholeBackup, []shape.BackupVerification](verifySnapshots(true)),
			about: "Begin a scrub of each backup of a directory. It reads all versions from the disk, and repairs what it can."},
		route{at: "GET /archive/snapshots/verify", id: "getSnapshotVerification", also: []int{404},
			op:    withQuery[shape.WholeBackup, []shape.BackupVerification](verifySnapshots(false)),
			about: "Get the progress of those scrubs, or what they have found."},
	)
}

func showBackupCopy(u backups.Upkeep) shape.BackupCopy {
	return shape.BackupCopy{Directory: u.Directory, Holder: u.Holder, Failure: optional.Of(u.Failure)}
}

func (a *API) pruneSnapshots(c *call, in shape.PruneRequest) ([]shape.PruneResult, error) {
	list, err := a.Archive.Backups.PruneSnapshots(c.Context(), in.Path, in.Daemon.ID(), in.Keep.Rule(), in.DryRun)
	return each(list, func(p *backups.Pruned) shape.PruneResult {
		out := shape.PruneResult{BackupCopy: showBackupCopy(p.Upkeep)}.With(p.Report)
		if p.Report != nil {
			out.Retention = p.Retention.String()
		}
		if !in.DryRun {
			a.recordAct(c, "archive.snapshot.prune", "daemon", p.Daemon.String(), map[string]any{"path": archive.Clip(p.Directory, 1024),
				"keep": in.Keep, "removed": out.Removed, "freed_bytes": out.FreedBytes, "failure": out.Failure})
		}
		return out
	}), err
}

func verifySnapshots(start bool) func(*API, *call, shape.WholeBackup) ([]shape.BackupVerification, error) {
	return func(a *API, c *call, in shape.WholeBackup) ([]shape.BackupVerification, error) {
		list, err := a.Archive.Backups.Verifications(c.Context(), in.Path, in.Daemon.ID(), start)
		return each(list, func(v *backups.Verification) shape.BackupVerification {
			if start && v.Running {
				a.recordAct(c, "archive.snapshot.verify", "daemon", v.Daemon.String(), map[string]any{"path": archive.Clip(v.Directory, 1024)})
			}
			return shape.BackupVerification{BackupCopy: showBackupCopy(v.Upkeep), Running: v.Running, Fraction: v.Fraction, Bytes: v.Bytes,
				Lost: v.Lost.Count, LostPaths: texts(v.Lost.First), Corrupt: v.Corrupt.Count, CorruptPaths: texts(v.Corrupt.First)}
		}), err
	}
}
