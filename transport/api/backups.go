package api

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/transport/api/shape"
)

// backupRoutes send no file. Those that take a path on the server's machine are kept to the admin socket.
func backupRoutes() []route {
	const unavailable = "503 if the copy fails, which leaves no file, or if other maintenance is running."
	return section{title: "Server", where: everywhere, resource: "home", readers: access.Admin, writers: access.Admin}.of(
		route{at: "POST /backup", id: "backUpToPath", op: withBody[shape.NewBackup, shape.Backup]((*API).backup), local: true, lenient: true,
			about: "Copy the database to a file on the server's machine. 409 if the file exists; " + unavailable},
		route{at: "POST /db/check", id: "checkDatabase", op: withQuery[shape.CheckDatabaseQuery, shape.Check]((*API).checkDatabase),
			local: true, about: "Check the integrity of the database."},
		route{at: "POST /db/vacuum", id: "vacuumDatabase", op: noInput[shape.Vacuum]((*API).vacuumDatabase), local: true,
			about: "Return the database's free pages to the file system."},
		route{at: "GET /backups", id: "listBackups", op: withQuery[shape.BackupsQuery, shape.Backups]((*API).listBackups),
			about: "List the backups in `backup.dir`, newest first."},
		route{at: "POST /backups", id: "createBackup", op: noInput[shape.Backup]((*API).addBackup), status: 201,
			about: "Create a checked backup, with attachments, in `backup.dir`. 409 if too little disk space would remain; " + unavailable},
		route{at: "POST /backups/verify", id: "verifyBackup", op: withBody[deferred[shape.VerifyBackup], shape.Drill]((*API).verifyBackup),
			local: true, bodyOptional: true,
			about: "Run a restore test. See [backups](backups.md). 404 without a backup; 409 without enough disk space."},
		route{at: "POST /backups/offsite/verify", id: "verifyOffsiteBackup", op: noInput[shape.Drill]((*API).verifyOffsiteBackup), local: true,
			about: "Run a restore test of the newest off-site backup. 404 without one; 409 without a bucket or enough disk space."},
		route{at: "POST /backups/offsite/take-over", id: "takeOver", op: noInput[shape.TakeOver]((*API).takeOver), local: true,
			about: "Make this server the owner of the off-site backups. See [ownership](backups.md#choose-between-two-servers). 409 unless another has taken over or uses its claim."},
		route{at: "POST /backups/replica", id: "useReplica", op: withBody[shape.UseReplica, shape.ReplicaUse]((*API).useReplica), local: true,
			about: "Record in the off-site bucket which Litestream replica is this server's. `signalbox backups replicate` calls this."},
	)
}

func (a *API) listBackups(c *call, q shape.BackupsQuery) (shape.Backups, error) {
	if q.Refresh {
		return BackupsIn(a.Backups, a.Offsite.Refresh(c.Context()))
	}
	return BackupsIn(a.Backups, a.Offsite.Status())
}

// BackupsIn lists a directory, also for the command line when no server runs.
func BackupsIn(d backup.Directory, sent offsite.Status) (shape.Backups, error) {
	all, err := d.List()
	return shape.Backups{Directory: d.Path(), Offsite: offsiteBackupsOf(sent), Items: each(all, func(f *backup.File) shape.StoredBackup {
		return shape.StoredBackup{Name: filepath.Base(f.Path), Path: f.Path, SizeBytes: f.Size, CreatedAt: shape.Time(f.At),
			Scheduled: f.Scheduled(), Abandoned: f.Abandoned}
	})}, err
}

func (a *API) addBackup(c *call) (out shape.Backup, err error) {
	out.Seconds, err = a.doUpkeep(c, func(ctx context.Context) error {
		f, err := a.Backups.Add(ctx, a.opts.Clock.Now())
		if err != nil {
			return err
		}
		out.Path, out.SizeBytes = f.Path, f.Size
		if err := a.recordBackup(c, out); err != nil { // a copy that nobody knows of must not lie around
			return errors.Join(err, backup.Remove(f))
		}
		out.Offsite = a.Offsite.Add(f)
		return nil
	})
	return out, err
}

func (a *API) verifyBackup(c *call, body deferred[shape.VerifyBackup]) (shape.Drill, error) {
	in, checks := body.decode()
	if checks.Has("path") && in.Path == nil && !slices.ContainsFunc(checks.Problems, problemOf("path")) {
		checks.Bad("path", "is required") // a null must not select the newest backup
	}
	path, err := "", checks.err()
	if err == nil && in.Path != nil {
		path, err = cleanBackupPath(*in.Path)
	}
	if err != nil {
		return shape.Drill{}, err
	}
	return a.drill(c, func(ctx context.Context) (backup.Drilled, error) { return a.Drill(ctx, path) })
}

func (a *API) drill(c *call, run func(context.Context) (backup.Drilled, error)) (shape.Drill, error) {
	var found backup.Drilled
	seconds, err := a.doUpkeep(c, func(ctx context.Context) (err error) {
		found, err = run(ctx)
		return err
	})
	return DrillOf(found, seconds), err
}

// DrillOf is the answer about a drill, also for the command line when it has done one itself.
func DrillOf(d backup.Drilled, seconds float64) shape.Drill {
	out := shape.Drill{OK: d.Failure() == "", Path: d.Path, SizeBytes: d.Size, SchemaVersion: d.SchemaVersion, Agents: d.Agents,
		RoomAgents: d.RoomAgents, Rooms: d.Rooms, AuditRows: d.AuditRows, Attachments: d.Attachments,
		MissingAttachments: d.MissingAttachments, Seconds: seconds}
	if !out.OK {
		out.Problem = new(d.Failure())
	}
	return out
}

func backupStatusOf(s backup.Status) *shape.BackupStatus {
	if s.Every == 0 {
		return nil
	}
	return &shape.BackupStatus{EverySeconds: s.Every.Seconds(), LastAt: instant(s.Last), NextAt: instant(s.Next),
		DrilledAt: instant(s.LastDrill)}
}
