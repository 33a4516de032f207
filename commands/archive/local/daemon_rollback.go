package local

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/commands/cli"
)

func newDaemonRollbackCommand(opts *cli.Options, load func() (*daemonconfig.Config, error)) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "rollback",
		Short: "Roll the daemon's database back to the schema from before its last upgrade",
		Long: `Roll the daemon's database back so that the version from before its last upgrade starts again. It first shows what would be
lost, even while the daemon runs; the rollback itself needs a stopped daemon. Run it with the newer binary, then start the old one.

Content and trash are not touched. The daemon forgets the jobs that have begun or advanced since the upgrade: the server repeats
their step, or holds them for you to resolve. Let them finish first if you can.`,
		Example: `  signalbox daemon rollback --config nas.toml
  signalbox daemon rollback --config nas.toml --yes --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := load()
			if err != nil {
				return err
			}
			back, err := daemon.PrepareRollback(cmd.Context(), filepath.Join(c.DataDir, daemonhost.DatabaseFile))
			if err != nil {
				return err
			}
			defer back.Close()
			sayDaemonLosses(opts, back)
			if err := back.Busy(); err != nil {
				return cli.InUse(err, "stop the daemon first; nothing was changed")
			}
			if err := confirm.Ask(opts, "Roll back?"); err != nil {
				return err
			}
			r, err := back.Take(cmd.Context(), opts.Now())
			if err != nil {
				return err
			}
			forgotten := cli.NonNil(back.Forgotten)
			if back.Unreadable != nil {
				forgotten = nil // null: not known
			}
			defer opts.Out.Say("install the version that ran before the upgrade, run its `daemon check`, and start it; a newer one would upgrade again")
			return opts.ShowRestored(r, cli.Doc("snapshot", back.Snapshot.Path).With("kept_jobs", cli.NonNil(back.Kept)).With("forgotten_jobs", forgotten))
		},
	}
	confirm.Add(cmd)
	return cmd
}

func sayDaemonLosses(o *cli.Options, back *daemon.Rollback) {
	o.Out.Say("Rolling back to schema %d, from the snapshot %s", back.Snapshot.Version, back.Snapshot.Path)
	o.Out.Say(`Content and trash stay as they are. The daemon will read its content again, and the server will report "epoch changed".`)
	if back.Unreadable != nil {
		o.Out.Say("All jobs and scrub results are forgotten, because the database cannot be read: %s", cli.OneLine(back.Unreadable.Error()))
		return
	}
	o.Out.Say("Open jobs: %d kept, %d forgotten.", len(back.Kept), len(back.Forgotten))
	if len(back.Forgotten) > 0 {
		o.Out.Say("The server repeats or holds the forgotten ones, and their trash is never purged. If you can, finish or restore them first:")
	}
	for _, id := range back.Forgotten {
		o.Out.Say("  %s", id)
	}
}
