package commands

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/commands/bench"
)

// benchDaemons are the settings of `bench daemons`.
type benchDaemons struct {
	bench.DaemonOptions
	own            bool
	ownDir         string
	tokenFile, url string
}

// maxBenchJobs keeps the requests that previews make of one daemon within what a server lets wait for it.
const maxBenchJobs = 16

func newBenchDaemonsCommand(opts *options) *cobra.Command {
	var b benchDaemons
	cmd := &cobra.Command{
		Use:   "daemons",
		Short: "Simulate archive daemons: registrations, inventory, commands and events a second",
		Long: `Connect simulated archive daemons, which speak the daemon protocol over real connections and touch no disk, and measure four
things, one after the other:

  registrations  all daemons register at once
  inventory      each is asked for --entries resources, then for one tree of --files files; entries count when the answer
                 was complete and committed
  commands       for --duration, --jobs TRANSFER jobs at a time run between pairs of daemons, previewed and started as an
  and events     operator would; each step is acknowledged at once, tells --progress PROGRESS events and is done. A
                 command counts when it was acknowledged, an event when control acknowledged it, which is after its commit

Step to step is the time from the end of a step, as its daemon sends it, until the command of the next step has come to its
daemon: the event and the command are committed, then the attempt, then it is sent. Commit to stored answer is the server's
own word for it, of some of the jobs.

With --own-server a server is started in a new directory, below --dir or the usual one for temporary files, and taken away at
the end. Its run ends with raw ceilings: the same bytes appended to a file in that directory, as many records for each
sync as could at most share a commit. Without it the server at hand is used: its routes of the run are removed at the
end, its daemons stay listed as offline, and its jobs stay listed as ended.`,
		Example: `  signalbox bench daemons --own-server
  signalbox bench daemons --own-server --daemons 50 --jobs 100 --duration 30s
  signalbox bench daemons --own-server --daemons 2 --jobs 1 --files 200000 --json
  signalbox bench daemons --server https://signalbox.example.com --api-key-file admin.key --token-file daemon.token`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return b.run(cmd.Context(), opts) },
	}
	f := cmd.Flags()
	f.IntVar(&b.Daemons, "daemons", 10, "daemons to simulate, an even number")
	f.IntVar(&b.Jobs, "jobs", 20, "jobs that run at a time; 0 skips them")
	durationVar(f, &b.Duration, "duration", 10*time.Second, "how long to start jobs; those that run are finished")
	f.IntVar(&b.Entries, "entries", 1000, "resources that each daemon lists; 0 skips them")
	f.IntVar(&b.Files, "files", 5000, "files of the one tree that each daemon tells; 0 skips it")
	f.IntVar(&b.Progress, "progress", 20, "PROGRESS events of each step")
	f.IntVar(&b.Window, "window", 1, "events of one job sent and not acknowledged")
	f.BoolVar(&b.own, "own-server", false, "start a server for the run, and measure raw ceilings beside it")
	f.StringVar(&b.ownDir, "dir", "", "where --own-server makes its directory; it tells which disk is measured")
	f.StringVar(&b.tokenFile, "token-file", "", "file with the token of daemons (default: daemon.token in the data directory)")
	f.StringVar(&b.url, "daemon-url", "", "base URL for the daemons, when it differs from the server's own")
	return cmd
}

func (b *benchDaemons) check(opts *options) error {
	switch {
	case b.Daemons < 2 || b.Daemons > 1000 || b.Daemons%2 != 0:
		return usagef("--daemons: must be an even number from 2 to 1000, got %d", b.Daemons)
	case b.Jobs < 0 || b.Jobs > b.Daemons/2*maxBenchJobs:
		return usagef("--jobs: must be 0 to %d for each pair of daemons, got %d", maxBenchJobs, b.Jobs)
	case b.Duration < 0:
		return usagef("--duration: must not be negative")
	case b.Entries < 0 || b.Entries > 100_000:
		return usagef("--entries: must be 0 to 100000, got %d", b.Entries)
	case b.Files < 0 || b.Files > inventory.MaxTreeFiles:
		return usagef("--files: must be 0 to %d, got %d", inventory.MaxTreeFiles, b.Files)
	case b.Progress < 0 || b.Progress > 10_000:
		return usagef("--progress: must be 0 to 10000, got %d", b.Progress)
	case b.Window < 1 || b.Window > 64:
		return usagef("--window: must be 1 to 64, got %d", b.Window)
	case b.own && (opts.server != "" || opts.dataDir != "" || opts.configFile != "" || b.tokenFile != "" || b.url != ""):
		return usagef("--own-server: is not for use beside flags that name a server or its token")
	case !b.own && b.ownDir != "":
		return usagef("--dir: is for --own-server")
	}
	return nil
}

func (b *benchDaemons) run(ctx context.Context, opts *options) (err error) {
	if err := b.check(opts); err != nil {
		return err
	}
	at, dir := opts, ""
	if b.own {
		if dir, err = os.MkdirTemp(b.ownDir, "sb"); err != nil { // short, because it holds a socket
			return usagef("--dir: %w", err)
		}
		s, err := bench.StartServer(ctx, dir)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Stop()) }()
		own := *opts
		own.dataDir, own.stdio.Env = dir, nil
		at = &own
	}
	c, err := at.newClient()
	if err != nil {
		return err
	}
	defer c.http.CloseIdleConnections()
	l, err := b.newLoad(at, c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	opts.out.say("%d simulated daemons at %s", b.Daemons, l.Target.URL)
	r := &bench.DaemonsReport{}
	if r.Registrations, err = l.Connect(ctx); err != nil {
		return err
	}
	if b.Entries > 0 {
		if r.Resources, err = l.ListResources(ctx); err != nil {
			return err
		}
	}
	if b.Files > 0 {
		if r.TreeFiles, err = l.ListTree(ctx); err != nil {
			return err
		}
	}
	entryBytes := l.EntryBytes()
	if b.Jobs > 0 && b.Duration > 0 {
		if err := l.OpenRoutes(ctx); err != nil {
			return err
		}
		if err := l.Work(ctx, r); err != nil {
			return err
		}
	}
	if dir != "" {
		if r.Ceilings, err = b.Ceilings(dir, entryBytes, l.EventBytes()); err != nil {
			return err
		}
	}
	r.Trouble = l.Recorder.Trouble.Load()
	if err := opts.showDaemonsReport(b, r); err != nil {
		return err
	}
	if r.Trouble > 0 {
		return exitf(ExitFailed, "%d commands were not what a daemon without trouble gets", r.Trouble)
	}
	return nil
}

func (o *options) showDaemonsReport(b *benchDaemons, r *bench.DaemonsReport) error {
	if o.json {
		return o.out.document(field{"daemons", b.Daemons}, field{"parallel_jobs", b.Jobs}, field{"progress", b.Progress}, field{"window", b.Window},
			field{"registrations", r.Registrations}, field{"resources", r.Resources}, field{"tree_files", r.TreeFiles}, field{"jobs", r.Jobs},
			field{"commands", r.Commands}, field{"events", r.Events}, field{"ceilings", r.Ceilings}, field{"trouble", r.Trouble})
	}
	line := func(name string, q *bench.Rate) {
		o.out.text("%-17s%d in %.2f s: %.0f/s", name, q.Count, q.Seconds, q.PerSecond)
	}
	line("registrations", &r.Registrations.Rate)
	o.out.text("  each           %s", r.Registrations.Each)
	if r.Resources != nil {
		line("resources", r.Resources)
	}
	if r.TreeFiles != nil {
		line("files of trees", r.TreeFiles)
	}
	if r.Jobs != nil {
		line("jobs", &r.Jobs.Rate)
		o.out.text("  preview        %s", r.Jobs.Preview)
		o.out.text("  start to end   %s", r.Jobs.Run)
		line("commands", &r.Commands.Rate)
		o.out.text("  to stored ack  %s", r.Commands.Stored)
		o.out.text("  step to step   %s", r.Commands.Step)
		line("events", &r.Events.Rate)
		o.out.text("  send to ack    %s", r.Events.ToAck)
	}
	if c := r.Ceilings; c != nil {
		o.out.text("one sync         %s", c.Sync)
		if r.TreeFiles != nil {
			o.out.text("raw entries      %.0f/s, %d chunks for each sync: files of trees are %.3f of it", c.Entries, b.Daemons, r.TreeFiles.PerSecond/c.Entries)
		}
		if r.Events != nil {
			o.out.text("raw events       %.0f/s, %d for each sync: events are %.3f of it", c.Events, b.EventsTogether(), r.Events.PerSecond/c.Events)
		}
	}
	o.out.text("trouble          %d", r.Trouble)
	return nil
}
func (b *benchDaemons) newLoad(opts *options, c *client) (*bench.DaemonLoad, error) {
	c.timeout = max(c.timeout, bench.DaemonTimeout)
	target, err := opts.benchTarget(c, "--daemon-url", b.url)
	if err != nil {
		return nil, err
	}
	token := b.tokenFile
	if token == "" {
		if strings.HasPrefix(c.target, "http") {
			return nil, usagef("--token-file: needed, for the token of daemons of a remote server is not known here")
		}
		cfg, err := opts.localConfig()
		if err != nil {
			return nil, err
		}
		token = filepath.Join(cfg.DataDir, appliance.DaemonTokenFile)
	}
	l, err := bench.NewDaemonLoad(&b.DaemonOptions, target, token, cmp.Or(opts.caFile, opts.stdio.env("SIGNALBOX_CA_FILE")))
	if err != nil {
		return nil, usagef("%w", err)
	}
	return l, nil
}
