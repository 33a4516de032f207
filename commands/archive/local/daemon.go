package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"signalbox/appliance/config"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/heap"
	"signalbox/appliance/ops/logging"
	"signalbox/appliance/server"
	archivecmd "signalbox/commands/archive"
	"signalbox/commands/cli"
	"signalbox/store"
	"signalbox/transport"
)

// NewDaemonCommand groups what is done on the daemon's own machine. It has a --config of its own: the daemon's file.
func NewDaemonCommand(opts *cli.Options) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "daemon",
		Short: "Run and manage an archive daemon on this machine",
		Long: `A daemon holds content on one machine and does the work of archive jobs there. It connects out to the
server ("signalbox serve"). A daemon keeps its own database and needs one configuration file. Without --config,
that of the only daemon in ~/signalbox-daemon or of the installed service is used. The directories and destinations
of "signalbox folders" count as one daemon, whose configuration is ~/signalbox-daemon itself.

"signalbox daemons" shows the daemons that the server knows.`,
		Example: `  signalbox daemon join LINK
  signalbox daemon init --config nas.toml --control wss://box.example/daemon/v2 --name nas --content media=/srv/media
  signalbox daemon check --config nas.toml
  signalbox daemon run --config nas.toml`,
	}
	cmd.PersistentFlags().StringVar(&file, "config", "", "configuration file of the daemon (SIGNALBOX_DAEMON_CONFIG)")
	load := func() (*daemonconfig.Config, error) { return loadDaemonConfig(opts, file) }
	cmd.AddCommand(newDaemonRunCommand(opts, &file), newDaemonJoinCommand(opts, &file), newDaemonInitCommand(opts, &file),
		newDaemonCheckCommand(opts, &file), newDaemonAcceptCommand(opts, &file), newDaemonStatusCommand(opts, &file),
		newDaemonRollbackCommand(opts, load), newDaemonLeaveCommand(opts))
	if opts.GOOS != "linux" {
		for _, sub := range cmd.Commands() {
			sub.Args = cobra.ArbitraryArgs
			sub.PreRunE = nil
			sub.RunE = func(*cobra.Command, []string) error { return errors.New("the archive daemon runs only on Linux") }
		}
	}
	return cmd
}

// daemonFile is the daemon's configuration file as the flag or the environment names it.
func daemonFile(o *cli.Options, flag string) (string, error) {
	if flag == "" {
		flag = o.Stdio.Getenv("SIGNALBOX_DAEMON_CONFIG")
		if err := cli.CheckPath("SIGNALBOX_DAEMON_CONFIG", flag); err != nil {
			return "", err
		}
	}
	if flag == "" {
		return "", cli.Usagef("name the daemon's configuration file with --config or SIGNALBOX_DAEMON_CONFIG")
	}
	return flag, nil
}

func newDaemonRunCommand(opts *cli.Options, flag *string) *cobra.Command {
	return &cobra.Command{
		Use:   "run",
		Short: "Run the daemon",
		Long: `Run the daemon until SIGTERM or SIGINT. It connects to the server and reconnects whenever the connection is lost.

Steps that are interrupted by a stop or a crash resume from the journal at the next start; no repair is needed. Under systemd
the daemon reports when it is ready (Type=notify).`,
		Example: `  signalbox daemon run --config /etc/signalbox/daemon.toml
  SIGNALBOX_DAEMON_CONFIG=nas.toml signalbox daemon run`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := findDaemonFile(opts, *flag)
			if err != nil {
				return err
			}
			if m, ok := machineAt(file); ok {
				return runMachine(cmd.Context(), opts, m)
			}
			c, err := loadDaemonFile(file)
			if err != nil {
				return err
			}
			return runDaemon(cmd.Context(), opts, c)
		},
	}
}

func daemonLogger(o *cli.Options, c *daemonconfig.Config) zerolog.Logger {
	log, _ := logging.New(o.Stdio.Err, config.Log{Level: c.Log.Level, Format: c.Log.Format}, o.Stdio.IsTerminal)
	return log
}

func runDaemon(ctx context.Context, o *cli.Options, c *daemonconfig.Config) error {
	log, version := daemonLogger(o, c), cli.ReadVersion(o.Assets.Version).Version
	notifier := transport.NewServiceManager(o.Stdio.Getenv, os.Getpid())
	defer heap.Tighten()()
	h, err := daemonhost.New(ctx, daemonhost.Options{Config: c, Version: version, Log: log, Migrating: server.ExtendStart(notifier, log)})
	if store.InUse(err) {
		return &cli.ExitError{Code: cli.ExitConflict, Msg: err.Error(),
			Hint: "one daemon runs on a data directory; stop that process, or name another data_dir"}
	}
	if err != nil {
		return err
	}
	return runAsService(ctx, log, notifier, func(ctx context.Context, ready func()) error {
		return errors.Join(h.Run(ctx, func() {
			log.Info().Str("version", version).Str("name", c.Name).Str("client_id", c.ClientID).Str("control", c.Control).Str("data_dir", c.DataDir).Msg("ready")
			ready()
		}), h.Close())
	})
}

// runMachine runs the daemons of all backups in this process.
func runMachine(ctx context.Context, o *cli.Options, m daemonhost.Machine) error {
	log, version := daemonLogger(o, daemonconfig.Default()), cli.ReadVersion(o.Assets.Version).Version
	defer heap.Tighten()()
	options := daemonhost.MachineOptions{Log: log, Options: func(c *daemonconfig.Config) daemonhost.Options {
		return daemonhost.Options{Config: c, Version: version, Log: daemonLogger(o, c).With().Str("name", c.Name).Logger()}
	}}
	err := runAsService(ctx, log, transport.NewServiceManager(o.Stdio.Getenv, os.Getpid()), func(ctx context.Context, ready func()) error {
		return m.Run(ctx, options, ready)
	})
	if errors.Is(err, daemonhost.ErrMachineRuns) {
		return &cli.ExitError{Code: cli.ExitConflict, Msg: daemonhost.ErrMachineRuns.Error(), Hint: "see `signalbox daemon status`"}
	}
	return err
}

// runAsService ends at a signal, and keeps systemd informed.
func runAsService(ctx context.Context, log zerolog.Logger, notifier *transport.ServiceManager, run func(ctx context.Context, ready func()) error) error {
	ctx, stop := cli.HandleSignals(ctx, log, func() { log.Info().Msg("SIGHUP: a daemon reads its configuration only when it starts") })
	defer stop()
	watching, quiet := context.WithCancel(ctx)
	defer quiet()
	err := run(ctx, func() {
		if err := notifier.Ready(); err != nil {
			log.Warn().Err(err).Msg("could not notify systemd")
		}
		go notifier.Watchdog(watching, clock.System(), func() bool { return true })
	})
	_ = notifier.Stopping() // it is on its way out
	if err != nil {
		return fmt.Errorf("daemon: %w", err)
	}
	log.Info().Msg("stopped")
	return nil
}

func newDaemonStatusCommand(opts *cli.Options, flag *string) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show what the running daemon is doing",
		Long: `Show the running daemon's connection, jobs, routes and undelivered events, read from the socket in its data directory.
Exit code 6 if it is not running. For the backups of a machine, it has a line for each directory.

For each disk other than that of the data directory, it says whether the disk is away or can be unplugged, and flushes an idle one.

Leftovers are listed too: directories of inactive jobs, directories moved to .archive-control/leftovers after the loss of a
database, trash that the daemon has no record of, and old versions kept by refreshes. None of these is removed automatically.`,
		Example: `  signalbox daemon status
  signalbox daemon status --config nas.toml --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := loadDaemonConfigs(opts, *flag)
			if err != nil {
				return err
			}
			if len(all) > 1 {
				return showMachineStatus(cmd.Context(), opts, all)
			}
			c := all[0]
			s, err := daemonhost.ReadStatus(cmd.Context(), daemonSocket(c))
			if errors.Is(err, daemonhost.ErrNotRunning) {
				return errNotRunning(c, err)
			}
			if err != nil {
				return err
			}
			return showDaemonStatus(opts, s)
		},
	}
}

func showDaemonStatus(o *cli.Options, s daemonhost.Status) error {
	return o.Print(cli.Doc("daemon", s), func() error {
		err := o.Out.Facts([2]string{"Client ID", s.ClientID}, [2]string{"State epoch", s.StateEpoch}, [2]string{"Control", s.Control},
			[2]string{"Connection", connectionText(s)}, [2]string{"Generation", fmt.Sprint(s.Generation)},
			[2]string{"Inventory revision", fmt.Sprint(s.InventoryRevision)}, [2]string{"Events to deliver", fmt.Sprint(s.OutboxDepth)},
			[2]string{"Busy workers", fmt.Sprint(s.BusyWorkers)})
		if err != nil {
			return err
		}
		for _, d := range s.Disks {
			o.Out.Text("\nThe disk of %s %s", d.Path, diskText(d))
		}
		var jobs, routes, reading [][]string
		for _, j := range s.Jobs {
			committed := ""
			if j.Committed {
				committed = "committed"
			}
			jobs = append(jobs, []string{j.JobID, j.Role, j.State, j.Step, fmt.Sprint(j.Sequence), committed})
		}
		if err := o.Out.Section([]string{"JOB", "ROLE", "STATE", "STEP", "SEQUENCE", ""}, jobs); err != nil {
			return err
		}
		if len(s.Closing) > 0 {
			o.Out.Text("\nRemoving the working files of ended jobs: %s", strings.Join(s.Closing, ", "))
		}
		for _, r := range s.Routes {
			routes = append(routes, []string{r.Name, r.Side, r.State, fmt.Sprint(r.Sequence), r.RouteID})
		}
		for _, r := range s.Reading {
			size, state := "-", "waits for its turn"
			if r.Bytes > 0 {
				size = archivecmd.SizeText(r.Bytes)
			}
			if r.Active {
				state = "being read"
			}
			reading = append(reading, []string{cmp.Or(r.Name, r.ResourceID), size, state})
		}
		if err := cmp.Or(o.Out.Section([]string{"ROUTE", "SIDE", "STATE", "SEQUENCE", "ID"}, routes),
			o.Out.Section([]string{"TO BE LISTED", "SIZE", "STATE"}, reading), leftoverTable(o, "OLD VERSIONS", s.OldVersions)); err != nil {
			return err
		}
		if len(s.OldVersions) > 0 {
			o.Out.Say("old versions are what a refresh replaced or found deleted at the source; unless a policy expires them, they stay: once the job has ended, " +
				"remove the directory when you no longer need them")
		}
		if err := leftoverTable(o, "LEFT BY A JOB", s.Leftovers); err != nil || len(s.ForgottenTrash) == 0 {
			return err
		}
		defer o.Out.Say("forgotten trash is never purged, and may be the last copy: `signalbox jobs restore JOB` on the server restores it " +
			"(JOB is the directory's name); if the job has ended, move the files back by hand")
		return leftoverTable(o, "FORGOTTEN TRASH", s.ForgottenTrash)
	})
}

func diskText(d daemonhost.DiskStatus) string {
	switch d.State {
	case daemonhost.DiskIdle:
		return "can be unmounted and unplugged: no job is open, the daemon is not using it, and all is flushed."
	case daemonhost.DiskAway:
		return "is away: " + d.Why
	}
	return "cannot be unplugged yet: " + d.Why
}

func leftoverTable(o *cli.Options, title string, list []daemonhost.Leftover) error {
	rows := make([][]string, 0, len(list))
	for _, l := range list {
		rows = append(rows, []string{l.Path, l.RootID})
	}
	return o.Out.Section([]string{title, "ROOT"}, rows)
}
