package api

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"

	"signalbox/appliance/access"
	"signalbox/appliance/backup"
	"signalbox/transport/api/shape"
)

// backupRoutes send no file. Only the one that takes a path is kept to the admin socket, like POST /backup.
func backupRoutes() []route {
	return []route{
		{method: "GET", path: "/backups", where: everywhere, resource: "home", role: access.Admin, handle: (*API).listBackups,
			doc: doc{group: groupSystem, answer: "200 `{directory, items: [{name, path, size_bytes, created_at, scheduled}]}`, newest first"}},
		{method: "POST", path: "/backups", where: everywhere, resource: "home", write: true, role: access.Admin, handle: (*API).addBackup,
			doc: doc{group: groupSystem, answer: "201 `{path, size_bytes, seconds}`, a checked copy with its attachments in `backup.dir`; " +
				"409 when it would leave too little of the disk; 503 when it failed (nothing is left of it) or other upkeep is at work"}},
		{method: "POST", path: "/backups/verify", where: everywhere, resource: "home", write: true, role: access.Admin, local: true,
			handle: (*API).verifyBackup,
			doc: doc{group: groupSystem, body: "optional `path`, absolute: a backup, or a directory to take the newest from (`backup.dir`)",
				answer: "200 `{ok, problem, path, size_bytes, schema_version, agents, room_agents, rooms, audit_rows, attachments, " +
					"missing_attachments, seconds}` of [the drill](backups.md#the-drill); 404 without a backup; 409 without room for it"}},
	}
}

func (a *API) listBackups(w http.ResponseWriter, c *call) error {
	all, err := a.Backups.List()
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.Backups{Directory: a.Backups.Path(), Items: each(all, func(f *backup.File) shape.StoredBackup {
		return shape.StoredBackup{Name: filepath.Base(f.Path), Path: f.Path, SizeBytes: f.Size, CreatedAt: shape.Time(f.At),
			Scheduled: f.Scheduled()}
	})})
}

func (a *API) addBackup(w http.ResponseWriter, c *call) (err error) {
	var out shape.Backup
	out.Seconds, err = a.doUpkeep(c, func(ctx context.Context) error {
		f, err := a.Backups.Add(ctx, a.opts.Clock.Now())
		if err != nil {
			return err
		}
		out.Path, out.SizeBytes = f.Path, f.Size
		if err := a.recordBackup(c, out); err != nil { // a copy that nobody knows of must not lie around
			return errors.Join(err, backup.Remove(f))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, out)
}

func (a *API) verifyBackup(w http.ResponseWriter, c *call) error {
	b, err := c.bodyOr("{}")
	if err != nil {
		return err
	}
	defer b.release()
	b.only("path")
	path := ""
	if b.has("path") {
		if path = b.required("path"); len(b.items) == 0 {
			checkBackupPath(b, path)
		}
		path = filepath.Clean(path)
	}
	if err := b.err(); err != nil {
		return err
	}
	var found backup.Drilled
	seconds, err := a.doUpkeep(c, func(ctx context.Context) (err error) {
		found, err = a.Drill(ctx, path)
		return err
	})
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, DrillOf(found, seconds))
}

// DrillOf is the answer about a drill, also for the command line when it has done one itself.
func DrillOf(d backup.Drilled, seconds float64) shape.Drill {
	out := shape.Drill{OK: d.Problem == "", Path: d.Path, SizeBytes: d.Size, SchemaVersion: d.SchemaVersion, Agents: d.Agents,
		RoomAgents: d.RoomAgents, Rooms: d.Rooms, AuditRows: d.AuditRows, Attachments: d.Attachments,
		MissingAttachments: d.MissingAttachments, Seconds: seconds}
	if !out.OK {
		out.Problem = &d.Problem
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
