package admin

import (
	"context"
	"errors"
	"net/url"

	"github.com/spf13/cobra"

	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/commands/cli"
	"signalbox/transport/api"
	"signalbox/transport/api/shape"
)

// NewBackupsCommand builds `signalbox backups`.
func NewBackupsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backups",
		Short: "List, create and verify the backups in backup.dir",
		Long: `The server keeps checked backups of its database and attachments in backup.dir. Admins can download one on the console's
System page. "signalbox backup FILE" copies the database alone, to a file of your choice.`,
		Example: `  signalbox backups list
  signalbox backups create
  signalbox backups verify`,
	}
	cmd.AddCommand(newBackupsListCommand(opts), newBackupsCreateCommand(opts), newBackupVerifyCommand(opts, "backups"),
		newBackupsTakeOverCommand(opts), newBackupsReplicateCommand(opts))
	return cmd
}

func newBackupsListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the backups, newest first",
		Long: `List the backups in backup.dir, newest first, whether or not the server runs. SIZE is that of the database, without
attachments. Scheduled backups are pruned as they age; manual ones stay until you delete them. Off-site backups follow, as
the server last saw them.`,
		Example: `  signalbox backups list
  signalbox backups list --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := fetchBackups(cmd.Context(), opts)
			if err != nil {
				return err
			}
			doc := cli.Doc("items", cli.NonNil(all.Items)).With("next_cursor", nil).With("directory", all.Directory)
			if all.Offsite != nil {
				doc = doc.With("offsite", all.Offsite)
			}
			return opts.Print(doc, func() error {
				return errors.Join(showBackups(opts, all), showOffsiteBackups(opts, all.Offsite))
			})
		},
	}
}

func showBackups(o *cli.Options, all shape.Backups) error {
	if len(all.Items) == 0 {
		o.Out.Say("no backups in %s; `signalbox backups create` makes one", all.Directory)
		return nil
	}
	var rows [][]string
	for _, b := range all.Items {
		rows = append(rows, []string{o.Out.When(&b.CreatedAt), cli.BytesText(b.SizeBytes), backupKind(b.Scheduled, b.Abandoned), b.Path})
	}
	return o.Out.Table([]string{"CREATED", "SIZE", "KIND", "FILE"}, rows)
}

func backupKind(scheduled, abandoned bool) string {
	kind := "manual"
	if scheduled {
		kind = "scheduled"
	}
	if abandoned {
		kind += ", abandoned"
	}
	return kind
}

// fetchBackups also works while this machine's server is down, which is when a backup is chosen for a restore.
func fetchBackups(ctx context.Context, o *cli.Options) (all shape.Backups, err error) {
	c := o.Client()
	if err = c.Get(ctx, "/backups", url.Values{"refresh": {"true"}}, &all); o.NamesRemoteServer() || !nothingListens(err) {
		return all, err
	}
	cfg, _, _, err := o.LoadConfig(nil) // all of it: backup.dir may come from a variable
	if err != nil {
		return all, &cli.UsageError{Err: err}
	}
	if o.Service() == nil {
		o.Out.Say("no server is running; if its configuration sets backup.dir, name that file with --config")
	}
	sent, err := offsite.SavedStatus(cfg.DataDir)
	if err != nil {
		o.Out.Say("off-site backups are not listed: %v", err)
	} else if sent.Location != "" {
		o.Out.Say("off-site backups are listed as the server last saw them")
	}
	return api.BackupsIn(backup.Directory{Dir: cli.Absolute(cfg.BackupDir())}, sent)
}

func newBackupsCreateCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "create",
		Short: "Create a checked backup, with attachments",
		Long: `Have the running server copy its database and attachments to backup.dir and check the copy. It keeps serving meanwhile.
The backup stays until you delete it. The master secret is not in it. With off-site backups, it is then sent in the background.`,
		Example: `  signalbox backups create
  signalbox backups create --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c := opts.Client()
			if !cmd.Flags().Changed("request-timeout") {
				c.Timeout = upkeepPatience
			}
			var b shape.Backup
			err := c.Do(cmd.Context(), "POST", "/backups", nil, nil, &b)
			if down := (*cli.UnreachableError)(nil); errors.As(err, &down) && nothingListens(err) && !opts.NamesRemoteServer() {
				down.Hint = "start the server or name its --data-dir; `signalbox backup FILE` copies the database of a stopped one"
			}
			if err != nil {
				return err
			}
			if !b.Offsite {
				var all shape.Backups
				err := c.Get(cmd.Context(), "/backups", nil, &all) // the backup exists even if this fails
				if err == nil && all.Offsite != nil && all.Offsite.Status.Stopped {
					opts.Out.Say("warning: another server has taken over, so this backup will not be sent off-site; see `signalbox status`")
				}
			}
			return opts.Print(cli.Doc("backup", b), func() error {
				opts.Out.Text("%s (%s)", cli.Printable(b.Path), cli.BytesText(b.SizeBytes))
				if b.Offsite {
					opts.Out.Say("it is not off-site yet; `signalbox backups list` shows when it has arrived, or why the upload fails")
				}
				opts.Out.Say("the master secret is not in it: `signalbox recovery-kit save FILE` keeps that")
				return nil
			})
		},
	}
}
