package api

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// maxPath is the longest path that Linux takes.
const maxPath = 4096

// errUpkeep answers while other upkeep is at work.
var errUpkeep = &fault.Error{Code: fault.Unavailable, Msg: "another backup, check or vacuum is running", Retry: 5 * time.Second}

// doUpkeep runs fn alone, until the caller goes away or the server drains, and says how long it took.
func (a *API) doUpkeep(c *call, fn func(ctx context.Context) error) (seconds float64, err error) {
	if !a.upkeep.TryLock() {
		return 0, errUpkeep
	}
	defer a.upkeep.Unlock()
	ctx, cancel := transport.Parked(c.Context())
	defer cancel()
	start := a.opts.Clock.Now()
	if err := fn(ctx); err != nil {
		if errors.Is(context.Cause(ctx), transport.ErrDraining) {
			return 0, fault.Wrap(fault.Unavailable, err, "the server is stopping; the operation was cancelled")
		}
		return 0, err
	}
	return a.opts.Clock.Now().Sub(start).Seconds(), nil
}

// backup copies the database to a path on this machine.
func (a *API) backup(c *call, in shape.NewBackup) (shape.Backup, error) {
	path, err := cleanBackupPath(in.Path)
	if err != nil {
		return shape.Backup{}, err
	}
	out := shape.Backup{Path: path}
	out.Seconds, err = a.doUpkeep(c, func(ctx context.Context) error {
		if err := a.Upkeep.Backup(ctx, path); err != nil {
			if remedy := backup.WriteRemedy(err); remedy != "" {
				return fault.Wrap(fault.CodeOf(err), err, "%s%s", fault.Message(err), remedy)
			}
			return err
		}
		info, err := os.Stat(path)
		if err == nil {
			out.SizeBytes = info.Size()
			err = a.recordBackup(c, out)
		}
		if err != nil { // a copy that nobody knows of must not lie around
			return errors.Join(err, os.Remove(path))
		}
		return nil
	})
	return out, err
}

func cleanBackupPath(path string) (string, error) {
	clean := filepath.Clean(path)
	switch info, err := os.Stat(filepath.Dir(path)); {
	case !filepath.IsAbs(path):
		return "", invalid(inBody, "path", "must be absolute")
	case len(path) > maxPath:
		return "", invalid(inBody, "path", fmt.Sprintf("must have at most %d bytes", maxPath))
	case err != nil || !info.IsDir():
		return "", invalid(inBody, "path", "there is no directory "+filepath.Dir(clean)+" that the server can see")
	}
	return clean, nil
}

// recordBackup writes the audit row: a copy holds everything that was ever reported.
func (a *API) recordBackup(c *call, out shape.Backup) error {
	facts := map[string]any{"path": out.Path, "size_bytes": out.SizeBytes}
	return a.appendAudit(context.WithoutCancel(c.Context()), c, "backup.created", "database", "signalbox", facts)
}

// checkDatabase reads the whole database and tells what is wrong with it.
func (a *API) checkDatabase(c *call, q shape.CheckDatabaseQuery) (shape.Check, error) {
	var problems []string
	seconds, err := a.doUpkeep(c, func(ctx context.Context) (err error) {
		problems, err = a.Upkeep.IntegrityCheck(ctx, q.Quick)
		return err
	})
	return shape.Check{OK: len(problems) == 0, Quick: q.Quick, SchemaVersion: a.Upkeep.SchemaVersion(), Seconds: seconds,
		Problems: texts(problems)}, err
}

// vacuumDatabase gives free pages back to the file system, in slices between other writes.
func (a *API) vacuumDatabase(c *call) (out shape.Vacuum, err error) {
	out.Seconds, err = a.doUpkeep(c, func(ctx context.Context) (err error) {
		if out.BytesBefore, _, err = a.Upkeep.Space(ctx); err != nil {
			return err
		}
		shrunk, err := a.Upkeep.Vacuum(ctx)
		if err != nil {
			return err
		}
		out.Pending = !shrunk
		out.BytesAfter, _, err = a.Upkeep.Space(ctx)
		return err
	})
	if err != nil {
		return out, err
	}
	a.recordAct(c, "database.vacuumed", "database", "signalbox", map[string]any{"bytes_before": out.BytesBefore, "bytes_after": out.BytesAfter})
	return out, nil
}
