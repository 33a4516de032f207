package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/attention"
	"signalbox/appliance/audit"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/datadir"
	"signalbox/store"
)

// BackupStateFile lies beside the database and holds what the schedule of backups remembers.
const BackupStateFile = "backups.json"

// backups is the plane that copies the database and the attachments, on demand and by schedule.
type backups struct {
	*base
	ownership *offsite.Ownership
	directory backup.Directory
	schedule  *backup.Schedule  // nil: turned off
	offsite   *offsite.Uploader // nil: turned off
}

func buildBackups(_ context.Context, b *base, s *services) (plane, error) {
	p := &backups{base: b, ownership: s.ownership}
	var err error
	if p.directory, err = b.backupDirectory(); err != nil {
		return plane{}, err
	}
	p.directory.DB, p.directory.Check, p.directory.BadCopy = b.db, p.checkCopy, b.checkOriginal
	if err := p.directory.Sweep(); err != nil {
		b.trouble("remove an unfinished backup", err)
	}
	s.backups = p
	c, own := b.cfg.Backup, s.ownership
	keep := backup.Keep{Daily: c.KeepDaily, Weekly: c.KeepWeekly, Monthly: c.KeepMonthly}
	out := plane{metrics: p.collectors()}
	if c.Every != 0 {
		p.schedule = backup.NewSchedule(backup.ScheduleOptions{
			Directory: p.directory,
			Every:     c.Every.Std(),
			Keep:      keep,
			Epoch:     b.db.Epoch(),
			StateFile: b.backupStateFile(),
			Drill:     b.drill,
			Tried:     func() { p.offsite.Wake() },
			Clock:     b.clock,
			Log:       b.logOf("backup"),

			PruningPaused: b.pruning.RotationPaused,
		})
		p.directory.Owner, p.directory.Added = p.schedule.Owner(), p.schedule.Retry
		out.runners = append(out.runners, runner{"backups", own.While(p.schedule.Run)})
	}
	p.offsite = offsite.NewUploader(own, offsite.Options{Directory: p.directory, Epoch: b.db.Epoch(), Every: c.Every.Std(), Keep: keep,
		Pruning: b.pruning, Start: b.startFetched})
	if p.offsite != nil {
		out.runners = append(out.runners, runner{"off-site backups", own.While(p.offsite.Run)})
	}
	return out, nil
}

func (p *backups) checkSchedule(context.Context) (attention.Finding, error) {
	if p.schedule == nil || p.ownership.Replaced() { // a replaced server has its own condition
		return attention.Finding{Off: true}, nil
	}
	// After a start, the schedule reports no trouble while it catches up. Only a recent backup is a recovery.
	status := p.schedule.Status()
	catchingUp := p.clock.Now().Sub(status.Last) > 2*status.Every
	return attention.Finding{Text: p.schedule.Trouble(), Unproven: catchingUp, Measured: !status.Last.Before(p.start)}, nil
}

func (p *backups) checkPresence(context.Context) (attention.Finding, error) {
	if p.schedule == nil || p.ownership.Replaced() {
		return attention.Finding{Off: true}, nil
	}
	well := attention.Finding{AllClear: "there is a backup again", Unproven: p.schedule.AwaitsDisk(), Measured: p.schedule.HasLooked()}
	switch absent := p.schedule.Absent(); {
	case absent.Disk != "":
		return attention.Finding{Title: "the disk for backups is missing", Text: "No backup can be made: " + absent.Disk + ".", NeedsDisk: true}, nil
	case absent.Backups:
		return attention.Finding{Text: "The directory of backups is empty: they were deleted or moved, or their disk is not mounted.",
			Remedy: "Mount the disk, or run `" + condition.BackupsGone.Remedy + "`."}, nil
	case p.schedule.Status().Last.IsZero():
		well.AllClear = "the disk for backups is there again"
	}
	return well, nil
}

func (p *backups) checkDrill(context.Context) (attention.Finding, error) {
	if p.schedule == nil {
		return attention.Finding{Off: true}, nil
	}
	hasPassed := !p.schedule.Status().LastDrill.Before(p.start)
	return attention.Finding{Text: p.schedule.DrillTrouble(), Measured: hasPassed}, nil
}

func (b *base) backupStateFile() string { return filepath.Join(b.cfg.DataDir, BackupStateFile) }

// backupDirectory is as much of the directory of backups as needs no database.
func (b *base) backupDirectory() (backup.Directory, error) {
	dir, err1 := filepath.Abs(b.cfg.BackupDir())
	dataDir, err2 := filepath.Abs(b.cfg.DataDir)
	if err := errors.Join(err1, err2); err != nil {
		return backup.Directory{}, fmt.Errorf("directory of backups: %w", err)
	}
	return backup.Directory{Dir: dir, DataDir: dataDir, Media: filepath.Join(dataDir, MediaDir), Reserve: b.cfg.Agent.DiskFreeWarning.Bytes(),
		Owner: backup.Owner(b.backupStateFile()), Clock: b.clock}, nil
}

// checkCopy is what a copy must pass besides SQLite's own check.
func (p *backups) checkCopy(ctx context.Context, f *store.File) error {
	if err := f.CompareSchema(ctx, p.schema); err != nil {
		return err
	}
	return f.Read(ctx, func(copied store.Lane) error {
		if err := p.judgeBlocks(ctx, copied); err != nil {
			return err
		}
		report, err := p.auditLog.Verify(ctx, copied)
		if err != nil {
			return err
		}
		return p.judgeAudit(ctx, p.auditLog, report)
	})
}

// judgeAudit refuses a copy whose audit chain is broken, unless the database's own breaks at the same row. Such a copy is as
// good as any can be, and a previous secret that was dropped early must not leave a server without backups for months.
func (b *base) judgeAudit(ctx context.Context, log *audit.Log, copied audit.Report) error {
	if copied.OK() {
		return nil
	}
	own, err := b.ownAudit(ctx, log)
	if err != nil {
		return err
	}
	if !own.OK() && *own.Broken == *copied.Broken {
		b.log.Warn().Int64("audit_row", own.Broken.No).Str("reason", string(own.Broken.Reason)).
			Msg("the audit chain of the database is broken, and so is that of its backup")
		return nil
	}
	if copied.Broken.Reason == audit.UnknownKey {
		return fmt.Errorf("audit row %d was written under another master secret", copied.Broken.No)
	}
	return fmt.Errorf("the audit chain breaks at row %d: %s", copied.Broken.No, copied.Broken.Reason)
}

// ownAudit walks the database's own chain. That of a stopped server excuses nothing if it cannot be read, or if it expects
// another master secret: with a wrong one, every chain breaks at the same row.
func (b *base) ownAudit(ctx context.Context, log *audit.Log) (own audit.Report, err error) {
	if b.db != nil {
		return checkedAudit{log.Bind(b.db), b}.Verify(ctx)
	}
	f, err := store.OpenFile(ctx, filepath.Join(b.cfg.DataDir, datadir.DatabaseFile))
	if err != nil {
		return audit.Report{}, ctx.Err()
	}
	defer f.Close()
	if fit, err := CompareSecret(ctx, b.cfg, f.Path()); err != nil || !fit.Matches {
		return audit.Report{}, ctx.Err()
	}
	err = f.Read(ctx, func(stopped store.Lane) error {
		own, err = log.Verify(ctx, stopped)
		return err
	})
	if err != nil {
		return audit.Report{}, ctx.Err()
	}
	return own, nil
}

// verify is a drill that a person asks for.
func (p *backups) verify(ctx context.Context, path string) (backup.Drilled, error) {
	found, err := p.drill(ctx, p.directory, path)
	if err == nil && p.schedule != nil {
		p.schedule.NoteDrill(found)
	}
	return found, err
}

// own finds a backup by name. Servers may share a directory and manual backups have no mark, so the master secret tells whose it is.
func (p *backups) own(ctx context.Context, name string) (backup.File, error) {
	f, err := p.directory.Named(name)
	if err != nil {
		return f, err
	}
	fingerprint, err := f.Fingerprint(ctx)
	if err != nil {
		return f, fault.New(fault.Unavailable, "the backup cannot be read: %v", err)
	}
	if !slices.Contains(p.master.AuditKeys().Fingerprints(), fingerprint) {
		return f, fault.New(fault.Forbidden, "this backup was made under another master secret, so it may be another server's; "+
			"copy it on the server's machine instead")
	}
	return f, nil
}

func (p *backups) collectors() []prometheus.Collector {
	unix := func(t time.Time) float64 { return float64(max(t.Unix(), 0)) }
	return []prometheus.Collector{
		gauge("signalbox_backup_last_success_timestamp_seconds", "When the last good scheduled backup began; 0 without one.",
			func() float64 { return unix(p.schedule.Status().Last) }),
		gauge("signalbox_backup_last_size_bytes", "Size of the database in the last good scheduled backup.",
			func() float64 { return float64(p.schedule.Status().LastSize) }),
		gauge("signalbox_backup_last_duration_seconds", "How long the last good scheduled backup took, with its check.",
			func() float64 { return p.schedule.Status().LastSeconds }),
		gauge("signalbox_backup_last_drill_timestamp_seconds", "When a backup last passed a restore test; 0 without one.",
			func() float64 { return unix(p.schedule.Status().LastDrill) }),
		gauge("signalbox_backup_interval_seconds", "The setting backup.every; 0 when the schedule is off.",
			func() float64 { return p.schedule.Status().Every.Seconds() }),
		gauge("signalbox_offsite_last_backup_timestamp_seconds", "When the newest backup in the bucket was made; 0 without one.",
			func() float64 { return unix(p.offsite.Status().Last) }),
		gauge("signalbox_offsite_last_restore_test_timestamp_seconds", "When an off-site backup last passed a restore test; 0 without one.",
			func() float64 { return unix(p.offsite.Status().Tested) }),
	}
}
