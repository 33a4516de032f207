package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/ops/recovery/rebuild"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/transport/api"
	"signalbox/transport/api/shape"
)

func newBackupVerifyCommand(opts *cli.Options, parent string) *cobra.Command {
	var fromBucket bool
	cmd := &cobra.Command{
		Use:   "verify [FILE|ID]",
		Short: "Test that a backup restores and starts; exit code 1 if it does not",
		Long: `Restore a backup into a temporary directory, start it, check database, audit chain and attachments, and remove it again.
FILE is a backup or a directory of them; without it, the newest one in backup.dir is taken. The server runs this restore test
once a month. A backup named by its ID from "signalbox backups list" is fetched and tested by this command, in TMPDIR.
A backup that a restore has abandoned is tested only if you name it.

The started copy opens no port, sends no notification and runs no schedule. It needs the master secret, and as much space in
backup.dir as the backup takes. A running server does the work itself, as its own user.`,
		Example: fmt.Sprintf(`  signalbox %[1]s verify
  signalbox %[1]s verify /mnt/offsite/backups --json`, parent),
		RunE: func(cmd *cobra.Command, args []string) error {
			offsiteID := len(args) > 0 && namesBackupID(args[0]) && strings.Contains(args[0], "Z-") // other IDs match local backups first
			if fromBucket && len(args) > 0 && !offsiteID {
				return &cli.UsageError{Err: errors.New("--offsite tests the newest backup in the bucket, and takes no FILE")}
			}
			u, err := newUpkeep(opts, cmd)
			if err != nil {
				return err
			}
			if len(args) > 0 && namesBackupID(args[0]) {
				return verifyByID(cmd, opts, u, args[0])
			}
			var path string
			if len(args) > 0 {
				if path, err = filepath.Abs(args[0]); err != nil {
					return err
				}
			}
			var r shape.Drill
			body := shape.VerifyBackup{Path: optional.Of(path)}
			if fromBucket {
				err = u.client.Post(cmd.Context(), "/backups/offsite/verify", nil, &r)
			} else if err = u.client.Do(cmd.Context(), "POST", "/backups/verify", nil, body, &r); nothingListens(err) {
				r, err = drillStopped(cmd.Context(), opts, path)
			}
			if err != nil {
				return hintNoBackup(err, path, fromBucket)
			}
			return showDrill(opts, r)
		},
	}
	cmd.Flags().BoolVar(&fromBucket, "offsite", false, "have the running server fetch and test the newest off-site backup")
	return cmd
}

// hintNoBackup adds the next step to a running server's answer that it finds no backup at path; "" stands for backup.dir.
func hintNoBackup(err error, path string, fromBucket bool) error {
	var api *cli.APIError
	if !errors.As(err, &api) || !fault.Is(err, fault.NotFound) {
		return err
	}
	if fromBucket {
		api.Hint = "`signalbox backups list` shows whether uploads wait or fail; if none does, run `signalbox backups create`"
	} else if path == "" {
		api.Hint = "`signalbox status` says when the schedule makes the first; `signalbox backups create` makes one at once"
	} else if info, err := os.Stat(path); err == nil && !info.IsDir() {
		api.Hint = "the server does not see this file: under systemd it has its own /tmp and no /home, so move the file elsewhere"
	}
	return err
}

func drillStopped(ctx context.Context, o *cli.Options, path string) (shape.Drill, error) {
	cfg, _, _, err := o.LoadConfig(nil) // all of it: the master secret may come from a variable
	if err != nil {
		return shape.Drill{}, &cli.UsageError{Err: err}
	}
	o.Out.Say("no server is running; this command runs the restore test itself")
	start := o.Now()
	found, err := server.Drill(ctx, server.Options{Config: cfg, Schema: o.Assets.Schema}, path)
	return api.DrillOf(found, o.Now().Sub(start).Seconds()), err
}

func verifyByID(cmd *cobra.Command, o *cli.Options, u *localUpkeep, id string) (err error) {
	ctx, stop := untilInterrupted(cmd.Context())
	defer stop()
	plan, err := new(copyFlags).options(o, cmd, true)
	if err != nil {
		return err
	}
	plan.Backup = id
	work, remove, err := scratchDir(o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	cfg := restoredConfig(o, u)
	fetched, err := rebuild.Fetch(ctx, *cfg, plan, work)
	if err != nil {
		return err
	}
	cfg.Backup.Dir = work
	found, err := server.Drill(ctx, server.Options{Config: cfg, Schema: o.Assets.Schema}, fetched.File)
	if err != nil {
		return err
	}
	found.Path = fetched.Name
	found.LiveDamage = "" // its repair would name the download, which is about to be removed
	return showDrill(o, api.DrillOf(found, o.Now().Sub(plan.Now).Seconds()))
}

func showDrill(o *cli.Options, r shape.Drill) error {
	err := o.Print(cli.Doc("verify", r), func() error {
		if !r.OK {
			return nil
		}
		o.Out.Text("%s restores and starts (%s, schema %d, %.1f s)", cli.Printable(r.Path), cli.BytesText(r.SizeBytes), r.SchemaVersion, r.Seconds)
		return o.Out.Facts([2]string{"task agents", fmt.Sprint(r.Agents)}, [2]string{"room agents", fmt.Sprint(r.RoomAgents)},
			[2]string{"rooms", fmt.Sprint(r.Rooms)}, [2]string{"audit rows", fmt.Sprint(r.AuditRows)},
			[2]string{"attachments", fmt.Sprint(r.Attachments)})
	})
	if !r.OK {
		return cli.Exitf(cli.ExitFailed, "%s failed the restore test: %s", r.Path, cli.Text(r.Problem))
	}
	if r.MissingAttachments > 0 {
		o.Out.Say("attachments missing from the backup: %d", r.MissingAttachments)
	}
	return err
}
