package admin

import (
	"context"
	"path/filepath"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/recovery/rebuild"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/store"
)

// namesBackupID lets a file win over the ID that it is named like.
func namesBackupID(arg string) bool { return rebuild.IsBackupID(arg) && !cli.Exists(arg) }

// restoredConfig is all that can be read of the server's settings. A mistake in one must not prevent a restore.
func restoredConfig(o *cli.Options, u *localUpkeep) *config.Config {
	sources := o.ConfigSources(nil)
	service := o.Stdio.Installed
	if service == nil || cli.Absolute(u.cfg.DataDir) != service.DataDir {
		cfg := cli.ReadLeniently(sources)
		// The server may run with a configuration that this command was not given.
		last := backup.LastDir(filepath.Join(cfg.DataDir, server.BackupStateFile))
		if cfg.Backup.Dir == "" && last != cli.Absolute(cfg.BackupDir()) && cli.Exists(last) {
			cfg.Backup.Dir = last
		}
		return cfg
	}
	o.AsUnit(service, &sources)
	if o.Given("config") {
		sources.File = o.ConfigFile
	}
	cfg := cli.ReadLeniently(sources)
	service.Resolve(&cfg.Backup.Dir)
	return cfg
}

// restoreSelected downloads into the data directory, whose disk has to take the copy anyway.
func restoreSelected(ctx context.Context, o *cli.Options, u *localUpkeep, confirm cli.Confirmation, plan rebuild.Options) error {
	database, err := u.database()
	if err != nil {
		return err
	}
	if !cli.Exists(u.cfg.DataDir) {
		return cli.Exitf(cli.ExitNotFound, "there is no data directory %s; name it with --data-dir, or use `signalbox recover KIT` on a new machine", u.cfg.DataDir)
	}
	target, err := store.LockTarget(database) // before a long download
	if err != nil {
		return cli.InUse(err, "stop the server first; nothing was changed")
	}
	target.Close()
	work, remove, err := rebuild.Scratch(cli.Absolute(u.cfg.DataDir))
	if err != nil {
		return err
	}
	defer func() { _ = remove() }() // or the next restore does
	found, err := rebuild.Fetch(ctx, *restoredConfig(o, u), plan, work)
	if err != nil {
		return err
	}
	if !found.At.IsZero() {
		o.Out.Say("%s It has the data up to %s.", recoveryVerdict(found.Source), cli.Moment(found.At))
	}
	return restoreCopy(ctx, o, u, confirm, found)
}

// noteRestore only warns: the database is restored by now.
func noteRestore(ctx context.Context, o *cli.Options, u *localUpkeep, s rebuild.Source) {
	abandoned, err := rebuild.NoteRestore(ctx, restoredConfig(o, u), s, o.Now())
	switch {
	case err != nil:
		o.Out.Say("warning: newer backups could not be marked as abandoned (%v), so a recovery may choose one; "+
			"run `signalbox backups create` once the server runs", err)
	case abandoned > 0:
		o.Out.Say("newer backups that this restore abandons: %d; a recovery now takes them only if you ask for them", abandoned)
	}
}
