package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/appliance/config"
	"signalbox/appliance/ops/datadir"
	"signalbox/appliance/ops/logging"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/store"
	"signalbox/transport/certs"
)

// NewServeCommand builds `signalbox serve`.
func NewServeCommand(opts *cli.Options) *cobra.Command {
	var (
		settings           cli.SettingFlags
		restored, rehearse bool
	)
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run the server",
		Long: `Run the server until SIGTERM or SIGINT. It then finishes what is in flight within server.drain_timeout; a second
signal ends it at once. SIGHUP reloads the log level, the TLS files, the allowlists and the metrics token.

Without any configuration it listens on loopback and keeps everything in the data directory: database, generated secrets,
the first admin API key (admin.key), the admin socket, and, while it is ready, addresses.json.

Flags that open the server to other machines over TLS are remembered in listener.json there, for later starts without them.
The configuration and other flags win over that file.

The first start of a new version may migrate the database. It takes a snapshot first, logs its progress every 5 s, and may
be killed at any moment.

After a restore, work that may have run since the backup is held: see ` + "`signalbox held`" + `. The server notices a restored
database by itself. It cannot notice a snapshot of the whole directory or machine: start it once with --restored.

--rehearse is for a copy of a data directory, such as a staging clone. The server is then read-only, runs and sends nothing,
accepts no agents or daemons, and writes only to that directory. It takes its address only from flags, and otherwise a free
port on loopback. Later starts are rehearsals too, without the flag.`,
		Example: `  signalbox serve
  signalbox serve --config /etc/signalbox/signalbox.toml
  signalbox serve --data-dir /var/lib/signalbox --listen 127.0.0.1:7800 --log-level debug`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			sources := opts.ConfigSources(&settings)
			sources.Rehearsal = rehearse
			return runServe(cmd.Context(), opts, serving{sources: sources, restored: restored})
		},
	}
	addSettingFlags(&settings, cmd)
	cmd.Flags().BoolVar(&restored, "restored", false, "the whole data directory was restored from a snapshot: hold what may have run since")
	cmd.Flags().BoolVar(&rehearse, "rehearse", false, "make this copy of a data directory a read-only rehearsal, also for later starts")
	return cmd
}

// serving says how a server is started.
type serving struct {
	sources  config.LoadOptions
	restored bool
	// signalsHandled says that a signal ends the context already. Another handler would take it for the second, and kill the process.
	signalsHandled bool
}

func runServe(ctx context.Context, opts *cli.Options, how serving) error {
	cfg, origins, warnings, err := config.Load(how.sources)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	log, level := logging.New(opts.Stdio.Err, cfg.Log, opts.Stdio.IsTerminal)
	for _, w := range warnings {
		log.Warn().Msg(w.String())
	}
	if recalled := config.Recalled(cfg, origins); recalled != nil {
		log.Warn().Strs("settings", recalled).Msg("using the address and TLS settings of an earlier start; to forget them, delete " +
			filepath.Join(cfg.DataDir, config.ListenerFile))
	}
	if err := refuseSecondServer(ctx, opts, cfg); err != nil {
		return err
	}
	version := cli.ReadVersion(opts.Assets.Version).Version
	greeting := readGreeting(cfg.DataDir)
	started := putOffCollection()
	defer started()
	a, err := server.New(ctx, server.Options{Config: cfg, Schema: opts.Assets.Schema, Version: version, Log: log,
		LogLevel: level, Getenv: opts.Stdio.Getenv, Restored: how.restored, Command: commandFor(cfg), MachineDigest: archive.MachineDigest()})
	switch {
	case store.InUse(err): // the key that may be there now is the other process's to tell of
		return explainStart(ctx, opts, err, cfg)
	case err != nil:
		return errors.Join(explainStart(ctx, opts, err, cfg), greeting.keepForLater())
	}
	defer a.Close() // Run has closed it already, unless it panicked
	if err := config.RememberListener(cfg, origins); err != nil {
		log.Warn().Err(err).Msg("the address and TLS settings were not saved, so give their flags again at the next start")
	}
	if !how.signalsHandled {
		var stop context.CancelFunc
		ctx, stop = cli.HandleSignals(ctx, log, func() { reload(how.sources, a, log) })
		defer stop()
	}
	removePointer := func() {}
	defer func() { removePointer() }()
	err = a.Run(ctx, func() {
		removePointer = opts.LeavePointer(cfg)
		log.Info().Str("version", version).Str("data_dir", cfg.DataDir).Interface("addresses", a.Addresses()).Msg("ready")
		welcome(ctx, opts, cfg, a, greeting)
		started()
	})
	return errors.Join(err, greeting.keepForLater())
}

// explainStart gives the most likely mistakes of a start their next step.
func explainStart(ctx context.Context, o *cli.Options, err error, cfg *config.Config) error {
	switch {
	case store.InUse(err):
		return &cli.ExitError{Code: cli.ExitConflict, Msg: err.Error(),
			Hint: "one server runs on a data directory; stop that process, or name another directory with --data-dir"}
	case takenBySignalbox(ctx, err):
		return runningAlready(o, err)
	case errors.Is(err, syscall.EADDRINUSE):
		return &cli.ExitError{Code: cli.ExitConflict, Msg: err.Error(), Hint: "choose another address with --listen"}
	case errors.Is(err, os.ErrPermission), errors.Is(err, syscall.EROFS):
		if owner := server.JudgeOwner(cfg); owner.Remedy != "" {
			return &cli.ExitError{Code: cli.ExitCode(err), Msg: err.Error(), Hint: owner.String()}
		}
	}
	return err
}

func reload(sources config.LoadOptions, a *server.Appliance, log zerolog.Logger) {
	next, _, warnings, err := config.Load(sources)
	for _, w := range warnings {
		log.Warn().Msg(w.String())
	}
	var waiting []string
	if err == nil {
		waiting, err = a.Reload(next)
	}
	if err != nil {
		log.Error().Err(err).Msg("configuration not reloaded; the previous one stays in effect")
		return
	}
	log.Info().Strs("waiting_for_restart", waiting).Msg("configuration reloaded")
}

// welcome tells, at a first start, what was made and what to do next. The admin key is shown this once, to a terminal
// only; it stays in its file. Later starts tell a terminal the address.
func welcome(ctx context.Context, o *cli.Options, cfg *config.Config, a *server.Appliance, g *greeting) {
	if cfg.Rehearsal() {
		welcomeToRehearsal(ctx, o, cfg, a)
		return
	}
	first := a.FirstRun()
	url := a.Addresses()[server.AddressURL]
	say := func(format string, args ...any) { fmt.Fprintf(o.Stdio.Out, format+"\n", args...) }
	program, dir := cli.ProgramName(), o.DataDirFlag(cfg.DataDir)
	key, due := g.take(first.AdminKey)
	if first.Project == "" && !due {
		if o.Stdio.IsTerminal {
			say("Signalbox is ready at %s", url)
			offerConsole(ctx, o, a, program+" console link"+dir)
		}
		return
	}
	say("")
	say("Signalbox is ready at %s", url)
	if first.Project != "" {
		say("Project %q was created.", first.Project)
	}
	keyFile := filepath.Join(cfg.DataDir, datadir.AdminKeyFile)
	switch {
	case !due:
	case o.Stdio.IsTerminal:
		say("First admin API key (shown once, kept in %s):", keyFile)
		say("  %s", key.Reveal())
	default: // what is not a terminal is a log, and a log keeps no secrets
		say("First admin API key: in %s", keyFile)
	}
	if dir != "" {
		keyFile = cli.Absolute(keyFile) // the other terminal may stand elsewhere
	}
	say("")
	offerConsole(ctx, o, a, program+" console link"+dir)
	say("")
	say("Next, in another terminal:")
	say("  %s brokers set --events --control%s  # asks for Celery's broker URL, and shows its tasks", program, dir)
	say("  %s rooms create lobby%s  # creates a chat room", program, dir)
	if cfg.Archive.Enabled {
		say("  %s folders add ~/Documents --to /mnt/backup%s  # backs up a directory to another disk", program, dir)
	}
	say("  %s status%s", program, dir)
	trust, target := curlTarget(url, cfg.Server.TLSCertFile, nil)
	if a.Authority().Serves(url) {
		trust = "--cacert " + cli.ShellQuote(certs.Place{DataDir: filepath.Dir(keyFile)}.Path(certs.CAFile)) + " "
	}
	say("  curl %s-H \"Authorization: Bearer $(cat %s)\" %s/api/v1/projects", trust, cli.ShellQuote(keyFile), target)
	say("")
}
