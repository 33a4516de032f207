package commands

import (
	"context"
	"errors"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/clock"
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
configuration; the unit signalbox-litestream does that. Every minute it checks the replica and reports to the server.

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
	var first shape.Status
	if err := u.client.get(ctx, "/status", nil, &first); err != nil {
		return err
	}
	if err := mayReplicate(first, first.Epoch); err != nil {
		return err
	}
	report := func(problem error) {
		r := litestream.Report{At: o.now(), Epoch: first.Epoch, Replica: u.cfg.Backup.LitestreamReplica}
		if err := r.Write(u.cfg.DataDir, problem); err != nil {
			o.out.say("warning: the server gets no report on the replica: %v", err)
		}
	}
	err := o.runLitestream(ctx, u, program, first.Epoch, report)
	if err != nil && ctx.Err() == nil {
		report(err)
	}
	return err
}

func (o *options) runLitestream(ctx context.Context, u *localUpkeep, program, epoch string, report func(problem error)) error {
	replica, err := litestream.Open(u.cfg, program, o.stdio.Env)
	if err != nil {
		return err
	}
	database, err := u.database()
	if err != nil {
		return err
	}
	generation, err := replica.Choose(ctx, database, epoch)
	if err != nil {
		return err
	}
	o.out.say("replicating to %s", replica.Name(generation))
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { replica.Watch(ctx, clock.System(), database, generation, report) })
	defer watching.Wait()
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
		if err := mayReplicate(s, epoch); err != nil {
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
