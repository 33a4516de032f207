package commands

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/installed"
	"signalbox/appliance/server"
	"signalbox/store"
	"signalbox/transport/api"
	"signalbox/transport/api/shape"
)

type restoreResult struct {
	Path          string `json:"path"`
	Kept          any    `json:"kept"` // null when there was no database
	SizeBytes     int64  `json:"size_bytes"`
	SchemaVersion int    `json:"schema_version"`
}

func newRestoreCommand(opts *options) *cobra.Command {
	var (
		confirm       confirmation
		beforeUpgrade bool
	)
	cmd := &cobra.Command{
		Use:   "restore [FILE]",
		Short: "Restore a backup to a stopped server",
		Long: `Replace the database with a copy of a backup. The server must be stopped. FILE is checked first: it must be
an intact Signalbox database that this version supports; otherwise nothing changes. FILE itself stays as it is.

The current database is kept beside the new one as signalbox.db.before-restore-<time>; remove it when you no longer need
it. A crash at any moment leaves the one or the other in place. Whatever was acknowledged after the backup is gone from
the new one. That includes revocations: repeat them for keys, agents and users that you revoked or disabled since.

What came due after the backup may have run already: scheduled runs, open commands, retries, evictions and purges. It is
listed, and the server holds it until you run or skip it with ` + "`signalbox held`" + `.

Run it as the user of the server. The master secret is not in a backup: it must be in /etc/signalbox/secret.key for
the packaged service, and otherwise in secret.key in the data directory, unless it is configured. It is compared with the
backup first; a mismatch is a warning, and does not prevent the restore.

With --before-upgrade instead of FILE, it is the same as signalbox upgrade rollback.`,
		Example: `  signalbox restore /var/backups/signalbox.db --yes
  signalbox restore signalbox.db --data-dir /var/lib/signalbox --yes --json
  signalbox restore --before-upgrade`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case beforeUpgrade && len(args) > 0:
				return usagef("restore takes FILE or --before-upgrade, not both")
			case !beforeUpgrade && len(args) == 0:
				return usagef("restore needs FILE, or --before-upgrade")
			}
			return cobra.MaximumNArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if beforeUpgrade {
				return opts.rollBack(cmd, confirm)
			}
			u, err := opts.newUpkeep(cmd)
			if err != nil {
				return err
			}
			opts.sayNotService(u.cfg)
			database, err := u.database()
			if err != nil {
				return err
			}
			if err := refuseDirectory(args[0]); err != nil {
				return err
			}
			fit := opts.compareSecret(cmd.Context(), u, args[0])
			if !confirm.yes {
				if err := opts.previewHeld(cmd.Context(), args[0]); err != nil {
					return err
				}
			}
			if err := confirm.ask(opts, fmt.Sprintf("Restore %s over %s?", args[0], database)); err != nil {
				return err
			}
			r, err := store.Restore(cmd.Context(), args[0], database, opts.now())
			if err != nil {
				return inUse(err, "stop the server first; nothing was changed")
			}
			due := opts.forecast(cmd.Context(), r.Path, opts.now())
			if err := opts.showRestored(r, due.doc(), newDoc("master_secret", fit)); err != nil {
				return err
			}
			if err := opts.sayHeld(due); err != nil {
				return err
			}
			if len(due.Due) > 0 && !due.CanHold {
				opts.out.say("the version that wrote this backup cannot hold work and would run it again: start this version, not that one")
			}
			opts.sayAfterRestore(u, fit != nil)
			return opts.restoreAttachments(cmd.Context(), u, args[0])
		},
	}
	confirm.add(cmd)
	cmd.Flags().BoolVar(&beforeUpgrade, "before-upgrade", false, "roll back to the snapshot from before the last upgrade")
	return cmd
}

// compareSecret says whether the master secret is the backup's; nil if it cannot tell. It refuses nothing: the secret may be lost,
// or be put in place afterwards.
func (o *options) compareSecret(ctx context.Context, u *localUpkeep, file string) *shape.MasterSecret {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	cfg, sources, place := *u.cfg, o.configSources(nil), "place"
	service := o.restoredService(u)
	if service != nil {
		place = service.SecretFile
		if err := unix.Access(place, unix.R_OK); err != nil {
			o.out.say("the master secret was not compared with the backup: %s, which only root may read: %v", place, err)
			return nil
		}
		o.asUnit(service, &sources)
	}
	if all, _, _, err := config.Load(sources); err == nil { // the master secret may come from a variable
		cfg.Secret = all.Secret
	} else if service != nil {
		o.out.say("the master secret was not compared with the backup: %v", err)
		return nil
	}
	s, err := server.CompareSecret(ctx, &cfg, file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		o.out.say("the master secret was not compared with the backup: this command sees none; SIGNALBOX_SECRET_FILE names one")
		return nil
	case err != nil:
		o.out.say("the master secret was not compared with the backup: %v", err)
		return nil
	case s.Matches:
		o.out.say("the master secret matches the backup")
	default:
		o.out.say("warning: the master secret does not match the backup (fingerprint %s, expected %s); credentials and settings "+
			"that will not work: %d", s.Current, s.Expected, len(s.Lost))
		o.out.say("put the right secret in %s before you start; if it is lost, start and run `signalbox secret accept-loss`", place)
	}
	fit := api.MasterSecretOf(s)
	return &fit
}

// restoredService returns the installed service if the restore goes into its directory, and the user names no other secret.
func (o *options) restoredService(u *localUpkeep) *installed.Service {
	s := o.stdio.Installed
	if s == nil || o.hasVariable("SIGNALBOX_SECRET") || !u.cfg.Secret.Secret.IsZero() {
		return nil
	}
	if absolute(u.cfg.DataDir) != s.DataDir && !installed.SameFile(u.cfg.DataDir, s.DataDir) { // it may be lost
		return nil
	}
	return s
}

// refuseDirectory names the newest backup but does not take it: that may be the one with the mistake in it, or another server's.
func refuseDirectory(path string) error {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return nil
	}
	const what = "%s is a directory, and restore takes the .db file of one backup"
	files, err := backup.Directory{Dir: path}.List()
	switch {
	case err != nil:
		return usagef(what+"; %v", path, err)
	case len(files) == 0:
		return usagef(what+"; none in it is named signalbox-TIME.db", path)
	}
	return usagef(what+"; the newest in it is %s", path, files[0].Path)
}

func (o *options) showRestored(r store.Restored, more ...document) error {
	result := restoreResult{Path: r.Path, Kept: orNull(r.Kept), SizeBytes: r.Bytes, SchemaVersion: r.Version}
	return o.print(newDoc("restore", result).and(more...), func() error {
		o.out.text("%s restored (%s, schema %d)", r.Path, bytesText(r.Bytes), r.Version)
		if r.Kept != "" {
			o.out.text("the previous database is %s", r.Kept)
		}
		return nil
	})
}

// sayAfterRestore tells what a restored database still needs.
func (o *options) sayAfterRestore(u *localUpkeep, secretCompared bool) {
	o.out.say("keys, agents and users that were revoked or disabled after the backup work again: revoke or disable them once more")
	if secretCompared {
		return
	}
	secret := filepath.Join(u.cfg.DataDir, server.SecretFile)
	if s := o.restoredService(u); s != nil {
		o.out.say("the master secret of the backup must be in %s before you start", s.SecretFile)
	} else if _, err := os.Stat(secret); errors.Is(err, fs.ErrNotExist) && u.cfg.Secret.Secret.IsZero() {
		o.out.say("unless it is configured, put the master secret of the backup at %s (mode 0600) before you start: "+
			"the server does not start without it", absolute(secret))
		return
	}
	o.out.say("start the server and run `signalbox secret check` and `signalbox audit verify`")
}
