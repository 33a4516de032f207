package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/ops/recovery/litestream"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func addLitestreamFlag(cmd *cobra.Command, program *string) {
	cmd.Flags().StringVar(program, "litestream", "litestream", "name or path of the Litestream program")
}

func newBackupsReplicateCommand(opts *cli.Options) *cobra.Command {
	var program string
	cmd := &cobra.Command{
		Use:   "replicate",
		Short: "Run Litestream for the server's database",
		Long: `Send each commit to backup.litestream_replica until interrupted. Run it beside the server, as its user and with its
configuration; the unit signalbox-litestream does that. Every minute it checks the replica and reports to the server.

A restored, recovered or copied database gets a new replica, whose path ends in -2, -3 and so on, so another machine
cannot damage it. The command ends when another server has taken over.`,
		Example: "  signalbox backups replicate --config /etc/signalbox/signalbox.toml --data-dir /var/lib/signalbox",
		RunE: func(cmd *cobra.Command, _ []string) error {
			u, err := newUpkeep(opts, cmd)
			if err != nil {
				return err
			}
			if u.cfg, _, _, err = opts.LoadConfig(nil); err != nil {
				return &cli.UsageError{Err: err}
			}
			if u.cfg.Rehearsal() {
				return cli.Exitf(cli.ExitConflict, "this server is a rehearsal, so it is not replicated")
			}
			if u.cfg.Backup.LitestreamReplica == "" {
				return cli.Usagef("backup.litestream_replica is not set; name the server's configuration with --config")
			}
			ctx, stop := cli.UntilInterrupt(cmd.Context())
			defer stop()
			return replicate(ctx, opts, u, program)
		},
	}
	addLitestreamFlag(cmd, &program)
	return cmd
}

func replicate(ctx context.Context, o *cli.Options, u *localUpkeep, program string) error {
	var first shape.Status
	if err := u.client.Get(ctx, "/status", nil, &first); err != nil {
		return err
	}
	if err := mayReplicate(first, first.Epoch); err != nil {
		return err
	}
	var ended bool
	var last error
	report := func(problem error) {
		last = problem
		r := litestream.Report{At: o.Now(), Epoch: first.Epoch, Replica: u.cfg.Backup.LitestreamReplica, Ended: ended}
		if err := r.Write(u.cfg.DataDir, problem); err != nil {
			o.Out.Say("warning: the server gets no report on the replica: %v", err)
		}
	}
	err := runLitestream(ctx, o, u, program, first.Epoch, report)
	if err != nil && ctx.Err() == nil {
		last = err
	}
	ended = true
	report(last) // stopping a failing replica is no all-clear
	return err
}

func runLitestream(ctx context.Context, o *cli.Options, u *localUpkeep, program, epoch string, report func(problem error)) error {
	replica, err := litestream.Open(u.cfg, program, o.Stdio.Env)
	if err != nil {
		return err
	}
	database, err := u.database()
	if err != nil {
		return err
	}
	r := &replication{Options: o, server: u, replica: replica, database: database, epoch: epoch, report: report}
	if !r.awaitStore(ctx) {
		return nil
	}
	generation, err := replica.Choose(ctx, database, epoch)
	for err == nil {
		err = r.run(ctx, generation)
		if !endsGeneration(err) {
			break
		}
		o.Out.Say("warning: leaving %s: %v", replica.Name(generation), err)
		next := replica.After(generation)
		if errors.Is(err, litestream.ErrShared) {
			next = generation + 1
		}
		generation, err = replica.Begin(ctx, database, epoch, next)
	}
	return err
}

func endsGeneration(err error) bool {
	return errors.Is(err, litestream.ErrShared) || errors.Is(err, litestream.ErrIncomplete)
}

// replication runs Litestream for one generation after another.
type replication struct {
	*cli.Options
	server          *localUpkeep
	replica         *litestream.Replica
	database, epoch string
	report          func(problem error)
	cloned          error // is reported until the command ends
}

// awaitStore outlasts an outage, as Litestream itself does. It returns false if ctx ends first.
func (r *replication) awaitStore(ctx context.Context) bool {
	for ctx.Err() == nil {
		err := r.replica.Locate(ctx)
		if err == nil {
			return true
		}
		r.Out.Say("warning: %v; retrying", err)
		r.report(err)
		loop.Sleep(ctx, clock.System(), 30*time.Second)
	}
	return false
}

func (r *replication) run(ctx context.Context, generation int) error {
	if err := r.askServer(ctx, generation); err != nil {
		return err
	}
	r.Out.Say("replicating to %s", r.replica.Name(generation))
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		r.replica.Watch(ctx, clock.System(), r.database, generation, func(problem error) {
			if errors.Is(problem, litestream.ErrShared) {
				r.noteClone(generation)
			}
			if endsGeneration(problem) {
				cancel(problem)
			}
			r.report(cmp.Or(problem, r.cloned))
		})
	})
	ended := make(chan error, 1)
	go func() { ended <- r.replica.Replicate(ctx, r.database, generation, r.Stdio.Err) }()
	for {
		select {
		case err := <-ended:
			if endsGeneration(context.Cause(ctx)) {
				return context.Cause(ctx)
			}
			return err
		case <-time.After(10 * time.Second):
		}
		if err := r.askServer(ctx, generation); err != nil {
			cancel(nil)
			return errors.Join(err, <-ended)
		}
	}
}

// noteClone raises the alert for a server that has no bucket in which to notice the clone itself.
func (r *replication) noteClone(generation int) {
	if !r.server.cfg.Offsite.Enabled() {
		r.cloned = fmt.Errorf("a clone of this server has written to %s, so a new replica was begun; shut the clone down and restart the replication",
			r.replica.Name(generation))
	}
}

// askServer returns why the generation must not be written to. No response is no reason: the server may be restarting.
func (r *replication) askServer(ctx context.Context, generation int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var s shape.Status
	if r.server.client.Get(ctx, "/status", nil, &s) != nil {
		return nil
	}
	if err := mayReplicate(s, r.epoch); err != nil {
		return err
	}
	var use shape.ReplicaUse
	err := r.server.client.Post(ctx, "/backups/replica", shape.UseReplica{Generation: generation}, &use)
	if err == nil && !use.Granted {
		return litestream.ErrShared
	}
	return nil
}

func mayReplicate(s shape.Status, epoch string) error {
	switch {
	case s.Offsite != nil && s.Offsite.Stopped:
		return cli.Exitf(cli.ExitConflict, "another server has taken over, so this one is not replicated; see `signalbox status`")
	case s.Epoch != epoch:
		return errors.New("the database was restored; run this command again to begin its replica")
	}
	return nil
}
