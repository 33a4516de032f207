package admin

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/appliance/server"
	"signalbox/commands/bench"
	"signalbox/commands/cli"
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

func newBenchDaemonsCommand(opts *cli.Options) *cobra.Command {
	var b benchDaemons
	cmd := &cobra.Command{
		Use:   "daemons",
		Short: "Simulate archive daemons: registrations, inventory, commands and events a second",
		Long: `Connect simulated archive daemons, which speak the daemon protocol over real connections and touch no disk, and measure four
things, one after the other:

  registrations  all daemons register at once
  inventory      each is asked for --entries resources, then for one tree of --files files; entries count when the response
                 was complete and committed
  commands       for --duration, --jobs TRANSFER jobs at a time run between pairs of daemons, previewed and started as an
  and events     operator would; each step is acknowledged at once, reports --progress PROGRESS events and is done. A
                 command counts when it was acknowledged, an event when the server committed and acknowledged it

"Step to step" is the time from a daemon reporting the end of a step until the next step's command arrives. It includes
two commits: the event with the command, then the delivery attempt. "To stored ack" is the server's own measurement, for a
sample of the jobs.

--own-server starts a temporary server under --dir or the system's temporary directory. The run then ends with a raw disk
baseline: the same bytes appended to a file, with as many records per sync as could share a commit. Otherwise the
configured server is used: the run's routes are removed at the end, but its daemons and jobs stay listed.`,
		Example: `  signalbox bench daemons --own-server
  signalbox bench daemons --own-server --daemons 50 --jobs 100 --duration 30s
  signalbox bench daemons --own-server --daemons 2 --jobs 1 --files 200000 --json
  signalbox bench daemons --server https://signalbox.example.com --api-key-file admin.key --token-file daemon.token`,
		RunE: func(cmd *cobra.Command, _ []string) error { return b.run(cmd.Context(), opts) },
	}
	f := cmd.Flags()
	f.IntVar(&b.Daemons, "daemons", 10, "daemons to simulate, an even number")
	f.IntVar(&b.Jobs, "jobs", 20, "jobs that run at a time; 0 skips them")
	cli.DurationVar(f, &b.Duration, "duration", 10*time.Second, "how long to start jobs; those that run are finished")
	f.IntVar(&b.Entries, "entries", 1000, "resources that each daemon lists; 0 skips them")
	f.IntVar(&b.Files, "files", 5000, "files in the tree that each daemon reports; 0 skips it")
	f.IntVar(&b.Progress, "progress", 20, "PROGRESS events of each step")
	f.IntVar(&b.Window, "window", 1, "events of one job sent and not acknowledged")
	f.BoolVar(&b.own, "own-server", false, "start a server for the run, and measure raw ceilings beside it")
	f.StringVar(&b.ownDir, "dir", "", "where --own-server creates its directory; this decides which disk is measured")
	f.StringVar(&b.tokenFile, "token-file", "", "file with the daemon token (default: daemon.token in the data directory)")
	f.StringVar(&b.url, "daemon-url", "", "base URL for the daemons, when it differs from the server's own")
	return cmd
}

func (b *benchDaemons) check(opts *cli.Options) error {
	switch {
	case b.Daemons < 2 || b.Daemons > 1000 || b.Daemons%2 != 0:
		return cli.Usagef("--daemons: must be an even number from 2 to 1000, got %d", b.Daemons)
	case b.Jobs < 0 || b.Jobs > b.Daemons/2*maxBenchJobs:
		return cli.Usagef("--jobs: must be 0 to %d for each pair of daemons, got %d", maxBenchJobs, b.Jobs)
	case b.Entries < 0 || b.Entries > 100_000:
		return cli.Usagef("--entries: must be 0 to 100000, got %d", b.Entries)
	case b.Files < 0 || b.Files > archive.MaxJobFiles:
		return cli.Usagef("--files: must be 0 to %d, got %d", archive.MaxJobFiles, b.Files)
	case b.Progress < 0 || b.Progress > 10_000:
		return cli.Usagef("--progress: must be 0 to 10000, got %d", b.Progress)
	case b.Window < 1 || b.Window > 64:
		return cli.Usagef("--window: must be 1 to 64, got %d", b.Window)
	case b.own && (opts.Server != "" || opts.DataDir != "" || opts.ConfigFile != "" || b.tokenFile != "" || b.url != ""):
		return cli.Usagef("--own-server: cannot be combined with flags that name a server or its token")
	case !b.own && b.ownDir != "":
		return cli.Usagef("--dir: needs --own-server")
	}
	return nil
}

func (b *benchDaemons) run(ctx context.Context, opts *cli.Options) (err error) {
	if err := b.check(opts); err != nil {
		return err
	}
	at, dir := opts, ""
	if b.own {
		if dir, err = os.MkdirTemp(b.ownDir, "sb"); err != nil { // short, because it holds a socket
			return cli.Usagef("--dir: %w", err)
		}
		s, err := bench.StartServer(ctx, dir)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Stop()) }()
		own := *opts
		own.DataDir, own.Stdio.Env = dir, nil
		at = &own
	}
	c := at.Client()
	if err := c.Err(); err != nil {
		return err
	}
	defer c.HTTP.CloseIdleConnections()
	l, err := b.newLoad(at, c)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	opts.Out.Say("%d simulated daemons at %s", b.Daemons, l.Target.URL)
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
	if err := showDaemonsReport(opts, b, r); err != nil {
		return err
	}
	if r.Trouble > 0 {
		return cli.Exitf(cli.ExitFailed, "the daemons received %d unexpected commands", r.Trouble)
	}
	return nil
}

func showDaemonsReport(o *cli.Options, b *benchDaemons, r *bench.DaemonsReport) error {
	doc := cli.Doc("daemons", b.Daemons).With("parallel_jobs", b.Jobs).With("progress", b.Progress).With("window", b.Window).
		With("registrations", r.Registrations).With("resources", r.Resources).With("tree_files", r.TreeFiles).With("jobs", r.Jobs).
		With("commands", r.Commands).With("events", r.Events).With("ceilings", r.Ceilings).With("trouble", r.Trouble)
	return o.Print(doc, func() error {
		line := func(name string, q *bench.Rate) {
			o.Out.Text("%-17s%d in %.2f s: %.0f/s", name, q.Count, q.Seconds, q.PerSecond)
		}
		line("registrations", &r.Registrations.Rate)
		o.Out.Text("  each           %s", r.Registrations.Each)
		if r.Resources != nil {
			line("resources", r.Resources)
		}
		if r.TreeFiles != nil {
			line("files of trees", r.TreeFiles)
		}
		if r.Jobs != nil {
			line("jobs", &r.Jobs.Rate)
			o.Out.Text("  preview        %s", r.Jobs.Preview)
			o.Out.Text("  start to end   %s", r.Jobs.Run)
			line("commands", &r.Commands.Rate)
			o.Out.Text("  to stored ack  %s", r.Commands.Stored)
			o.Out.Text("  step to step   %s", r.Commands.Step)
			line("events", &r.Events.Rate)
			o.Out.Text("  send to ack    %s", r.Events.ToAck)
		}
		if c := r.Ceilings; c != nil {
			o.Out.Text("one sync         %s", c.Sync)
			if r.TreeFiles != nil {
				o.Out.Text("raw entries      %.0f/s, %d chunks for each sync: files of trees are %.3f of it", c.Entries, b.Daemons,
					r.TreeFiles.PerSecond/c.Entries)
			}
			if r.Events != nil {
				o.Out.Text("raw events       %.0f/s, %d for each sync: events are %.3f of it", c.Events, b.EventsTogether(), r.Events.PerSecond/c.Events)
			}
		}
		o.Out.Text("trouble          %d", r.Trouble)
		return nil
	})
}
func (b *benchDaemons) newLoad(opts *cli.Options, c *cli.Client) (*bench.DaemonLoad, error) {
	c.Timeout = max(c.Timeout, bench.DaemonTimeout)
	target, err := benchTarget(opts, c, "--daemon-url", b.url)
	if err != nil {
		return nil, err
	}
	token := b.tokenFile
	if token == "" {
		if strings.HasPrefix(c.Target, "http") {
			return nil, cli.Usagef("--token-file: required for a remote server")
		}
		cfg, err := opts.LocalConfig()
		if err != nil {
			return nil, err
		}
		token = filepath.Join(cfg.DataDir, server.DaemonTokenFile)
	}
	l, err := bench.NewDaemonLoad(&b.DaemonOptions, target, token, opts.AuthorityFile())
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	return l, nil
}
