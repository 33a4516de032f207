package commands

import (
	"context"
	"errors"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/recovery/litestream"
	"signalbox/transport/api/shape"
)

func addLitestreamFlag(cmd *cobra.Command, program *string) {
	cmd.Flags().StringVar(program, "litestream", "litestream", "name or path of the Litestream program")
}

func newBackupsReplicateCommand(opts *options) *cobra.Command {
	var program string
	cmd := &cobra.Command{
		Use:   "replicate",
		Short: "Run Litestream for the server's database",
		Long: `Send each commit to backup.litestream_replica until interrupted. Run it beside the server, as its user and with its
configuration; the unit signalbox-litestream does that.

A restored or recovered database gets a new replica, whose path ends in -2, -3 and so on, so an old machine that comes back
cannot damage it. The command ends when another server has taken over.`,
		Example: "  signalbox backups replicate --config /etc/signalbox/signalbox.toml --data-dir /var/lib/signalbox",
		RunE: func(cmd *cobra.Command, _ []string) error {
			u, err := opts.newUpkeep(cmd)
			if err != nil {
				return err
			}
			if u.cfg, _, _, err = opts.loadConfig(nil); err != nil {
				return &usageError{err: err}
			}
			if u.cfg.Backup.LitestreamReplica == "" {
				return usagef("backup.litestream_replica is not set; name the server's configuration with --config")
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
			defer stop()
			return opts.replicate(ctx, u, program)
		},
	}
	addLitestreamFlag(cmd, &program)
	return cmd
}

func (o *options) replicate(ctx context.Context, u *localUpkeep, program string) error {
	replica, err := litestream.Open(u.cfg, program, o.stdio.Env)
	if err != nil {
		return err
	}
	var first shape.Status
	if err := u.client.get(ctx, "/status", nil, &first); err != nil {
		return err
	}
	if err := mayReplicate(first, first.Epoch); err != nil {
		return err
	}
	database, err := u.database()
	if err != nil {
		return err
	}
	generation, err := replica.Choose(ctx, database, first.Epoch)
	if err != nil {
		return err
	}
	o.out.say("replicating to %s", replica.Name(generation))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- replica.Replicate(ctx, database, generation, o.stdio.Err) }()
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(10 * time.Second):
		}
		var s shape.Status
		if u.client.get(ctx, "/status", nil, &s) != nil {
			continue // the server restarts
		}
		if err := mayReplicate(s, first.Epoch); err != nil {
			cancel()
			return errors.Join(err, <-ended)
		}
	}
}

func mayReplicate(s shape.Status, epoch string) error {
	switch {
	case s.Offsite != nil && s.Offsite.Stopped:
		return exitf(ExitConflict, "another server has taken over, so this one is not replicated; see `signalbox status`")
	case s.Epoch != epoch:
		return errors.New("the database was restored; run this command again to begin its replica")
	}
	return nil
}
