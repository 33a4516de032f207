package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/config"
	"signalbox/appliance/ops/recovery/rebuild"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// rehearsal is `recover --rehearse`.
type rehearsal struct {
	on, check bool
	listen    string
}

func (r *rehearsal) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.on, "rehearse", false, "start a read-only copy that leaves production alone")
	cmd.Flags().BoolVar(&r.check, "check", false, "with --rehearse: test the copy, delete it and exit")
	cmd.Flags().StringVar(&r.listen, "listen", "127.0.0.1:0", "with --rehearse: loopback address of the copy; port 0 takes a free one")
}

func (r *rehearsal) validate(o *cli.Options, cmd *cobra.Command) error {
	listens := cmd.Flags().Changed("listen")
	switch {
	case !r.on && (r.check || listens):
		return cli.Usagef("--check and --listen need --rehearse")
	case r.check && (listens || o.DataDir != ""):
		return cli.Usagef("--check opens no port and keeps no directory, so leave out --listen and --data-dir; TMPDIR says where it works")
	case r.on && !r.check && o.JSON:
		return cli.Usagef("--rehearse prints JSON only with --check")
	}
	return nil
}

func (r *rehearsal) run(ctx context.Context, o *cli.Options, plan rebuild.Options) (err error) {
	ctx, stop := untilInterrupted(ctx)
	defer stop()
	dir := o.DataDir // never SIGNALBOX_DATA_DIR or the configuration's, which are production's
	if dir == "" {
		var remove func() error
		dir, remove, err = scratchDir(o)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, remove()) }()
	}
	plan.Layout, err = rebuild.RehearsalLayout(dir)
	if err != nil {
		return err
	}
	sources := config.LoadOptions{Rehearsal: true, Flags: map[string]string{"data_dir": plan.DataDir, "server.listen": r.listen, "log.level": "warn"}}
	if _, _, _, err := config.Load(sources); err != nil && !r.check { // before the download
		return &cli.UsageError{Err: err}
	}
	done, err := rebuild.Run(ctx, plan)
	if err != nil {
		return cli.InUse(err, "stop that rehearsal first, or name another directory")
	}
	if r.check {
		return checkRehearsal(ctx, o, plan, done)
	}
	o.Out.Say("%s A real recovery would lose %s.", recoveryVerdict(done.Source), lostSince(o, done.Source))
	if o.DataDir == "" {
		o.Out.Say("Ctrl-C stops the copy and deletes it.")
	} else {
		o.Out.Say("Ctrl-C stops the copy. `signalbox serve --data-dir %s` starts it again; it holds production's secrets, so delete it "+
			"when you are done.", cli.ShellQuote(plan.DataDir))
	}
	sources.File = plan.Config
	return runServe(ctx, o, serving{sources: sources, signalsHandled: true})
}

// untilInterrupted lets a command remove its scratch directory, also when the terminal is closed. A second signal kills it.
func untilInterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// scratchDir prefers /var/tmp, since /tmp is often in memory.
func scratchDir(o *cli.Options) (dir string, remove func() error, err error) {
	parent := o.Stdio.Getenv("TMPDIR")
	switch {
	case parent != "":
	case cli.Exists("/var/tmp"):
		parent = "/var/tmp"
	default:
		parent = os.TempDir()
	}
	dir, remove, err = rebuild.Scratch(cli.Absolute(parent))
	if err != nil {
		err = fmt.Errorf("no temporary directory for the copy: %w; name another place in TMPDIR", err)
	}
	return dir, remove, err
}

func checkRehearsal(ctx context.Context, o *cli.Options, plan rebuild.Options, done rebuild.Result) error {
	cfg := done.Settings.Config.ForRehearsal()
	cfg.DataDir = plan.DataDir
	found, err := server.CheckRehearsal(ctx, server.Options{Config: cfg, Schema: o.Assets.Schema})
	problems := rehearsalProblems(plan, done)
	if err != nil {
		problems = append(problems, err.Error())
	}
	s := done.Source
	var at *shape.Time
	if !s.At.IsZero() {
		at = new(shape.Time(s.At))
	}
	doc := cli.Doc("ok", len(problems) == 0).With("problems", cli.NonNil(problems)).With("source", s.Kind).With("name", s.Name).
		With("lost_after", at).With("missing_attachments", done.MissingAttachments).With("skipped", cli.NonNil(done.Skipped))
	err = o.Print(doc, func() error {
		if len(problems) > 0 {
			return nil
		}
		o.Out.Text("the rehearsal passed: %s restores and starts", cli.OneLine(s.Name))
		return o.Out.Facts([2]string{"would lose", lostSince(o, s)}, [2]string{"task agents", fmt.Sprint(found.Agents)},
			[2]string{"rooms", fmt.Sprint(found.Rooms)}, [2]string{"audit rows", fmt.Sprint(found.AuditRows)},
			[2]string{"attachments", fmt.Sprintf("%d, and %d missing", found.Attachments, done.MissingAttachments)})
	})
	if len(problems) > 0 {
		return cli.Exitf(cli.ExitFailed, "the rehearsal with %s failed: %s", cli.OneLine(s.Name), cli.OneLine(strings.Join(problems, "; ")))
	}
	return err
}

// rehearsalProblems are what a real recovery would get over, but with more loss than the operator expects.
func rehearsalProblems(plan rebuild.Options, done rebuild.Result) (problems []string) {
	for _, name := range done.Unusable {
		problems = append(problems, "a newer copy is unusable: "+name)
	}
	if done.Source.OldVersions {
		problems = append(problems, "files that it needs were deleted or overwritten in the bucket, and are left only as old versions, which may expire; "+
			"find out why, and run `signalbox backups create`")
	}
	// A replica has no attachments, so it always lacks those since the last backup.
	if done.Source.Kind != rebuild.Litestream {
		const remedy = "run `signalbox backups create` and `signalbox backups verify` on the server"
		if n := done.MissingAttachments; n > 0 {
			problems = append(problems, fmt.Sprintf("missing or damaged attachments that a recovery would lose: %d; %s", n, remedy))
		} else if n := done.Source.BorrowedAttachments; n > 0 {
			problems = append(problems, fmt.Sprintf("missing or damaged attachments that only other backups have: %d; %s", n, remedy))
		}
	}
	every := done.Settings.Config.Backup.Every.Std()
	age := plan.Now.Sub(done.Source.At)
	wantsNewest := plan.Backup == "" && plan.AsOf.IsZero() && plan.From != done.Source.Name
	if wantsNewest && every > 0 && age > max(2*every, time.Hour) {
		problems = append(problems, fmt.Sprintf("the newest copy is %s old, more than twice backup.every", age.Round(time.Minute)))
	}
	return problems
}
