package api

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"

	"signalbox/appliance/agent"
	"signalbox/appliance/backup"
	"signalbox/transport/api/shape"
)

// backupRoutes take no path and send no file, so unlike POST /backup they need not be kept to the admin socket.
func backupRoutes() []route {
	return []route{
		{method: "GET", path: "/backups", where: everywhere, resource: "home", role: agent.Admin, handle: (*API).listBackups,
			doc: doc{group: groupSystem, answer: "200 `{directory, items: [{name, path, size_bytes, created_at}]}`, newest first"}},
		{method: "POST", path: "/backups", where: everywhere, resource: "home", write: true, role: agent.Admin, handle: (*API).addBackup,
			doc: doc{group: groupSystem, answer: "201 `{path, size_bytes, seconds}`, a checked copy in `backups` beside the database; " +
				"409 when it would leave too little of the disk; 503 when it failed (nothing is left of it) or other upkeep is at work"}},
	}
}

func (a *API) listBackups(w http.ResponseWriter, c *call) error {
	all, err := a.Backups.List()
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.Backups{Directory: a.Backups.Path(), Items: each(all, func(f *backup.File) shape.StoredBackup {
		return shape.StoredBackup{Name: filepath.Base(f.Path), Path: f.Path, SizeBytes: f.Size, CreatedAt: shape.Time(f.At)}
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
			return errors.Join(err, os.Remove(f.Path))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, out)
}
