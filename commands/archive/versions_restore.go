package archive

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// RestoresPath is where the API has the restores.
const RestoresPath = "/archive/restores"

const defaultPreviewWait = 5 * time.Minute

func newVersionsRestoreCommand(opts *cli.Options) *cobra.Command {
	var asOf, from, to string
	var body shape.NewRestore
	var run restoreRun
	cmd := &cobra.Command{
		Use:   "restore PATH",
		Short: "Restore a file, a folder or a whole directory from its backup",
		Long: `Restore a file, a folder or a whole directory from its backup. Without --as-of you get the last backup, or the last version of
a deleted file. It returns to the root that it came from. The route back is created if there is none.` + pathHelp + `

In place, the files that are replaced move to .archive-control/restores there, and jobs restore brings them back. Newer files stay,
unless you pass --delete. With --beside, the files go into a new directory named restored-TIME.

A preview is shown first. The restore starts after you confirm, or with --yes.`,
		Example: `  signalbox versions restore ~/Documents/cv.txt --as-of yesterday
  signalbox versions restore photos/2026 --as-of 2026-06-01 --beside
  signalbox versions restore ~/Documents --watch
  signalbox versions restore nas: --to desk --yes --watch --json`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if body.AsOf, err = ParseAsOf(asOf, opts.Now()); err != nil {
				return err
			}
			if run.wait <= 0 {
				return cli.Usagef("--wait: must be positive")
			}
			ctx, c := cmd.Context(), opts.Client()
			if body.From, err = holderID(ctx, c, from); err != nil {
				return err
			}
			if body.To, err = OptionalID(ctx, c, KindDaemon, to); err != nil {
				return err
			}
			body.Path, run.flags = args[0], givenFlags(cmd, "from", "to", "root")
			return run.restore(ctx, opts, c, body)
		},
	}
	f := cmd.Flags()
	f.StringVar(&asOf, "as-of", "", asOfHelp)
	f.BoolVar(&body.Beside, "beside", false, "restore into a new directory beside the folder")
	f.BoolVar(&body.Delete, "delete", false, "also take away the files and folders that did not exist at that time")
	addFromFlag(cmd, opts, &from)
	cli.NameVar(cmd, &to, "to", "the daemon to restore to (default: the source of the copy)", completeDaemons(opts))
	f.StringVar(&body.Root, "root", "", "content root there (default: that of the folder, or the only one)")
	f.BoolVar(&run.dryRun, "dry-run", false, "stop after the preview")
	f.BoolVar(&run.listFiles, "list-files", false, "show what happens to more than the first files")
	cli.DurationVar(f, &run.wait, "wait", defaultPreviewWait, "how long to wait for the preview: the daemon reads the files that are there")
	f.BoolVar(&run.watch, "watch", false, "wait until the files are back; the exit code shows the outcome")
	run.confirm.Add(cmd)
	cmd.MarkFlagsMutuallyExclusive("beside", "delete")
	return cmd
}

// restoreRun is how a user wants a restore shown and followed.
type restoreRun struct {
	batchRun
	listFiles bool
	wait      time.Duration
	flags     string // of the user, for a command that is suggested
}

// restore shows a preview, and starts it after one confirmation.
func (run *restoreRun) restore(ctx context.Context, o *cli.Options, c *cli.Client, body shape.NewRestore) error {
	var r cli.Record[shape.Restore]
	if err := withTypedPath(ctx, c, body.Path, &body.Path, func() error { return Patiently(c).Post(ctx, RestoresPath, body, &r) }); err != nil {
		return err
	}
	if err := AwaitRestore(ctx, o, c, &r, run.wait); err != nil {
		return err
	}
	switch r.V.State {
	case "previewing":
		return cli.Exitf(cli.ExitTimeout, "the preview has not ended within %s; repeat the command with a longer --wait", human.Span(run.wait))
	case "refused":
		return endRestore(o, r)
	}
	if !o.JSON {
		if err := run.showPreview(o, &r.V); err != nil {
			return err
		}
	}
	all := r.V.Sum()
	if all.Files() == 0 {
		run.explainUnchanged(ctx, o, c, body, &r.V)
	}
	if body.AsOf != "" && !body.Delete && !body.Beside && all.Files() > 1 {
		o.Out.Say("files that were created since then stay; for the exact state, as a git repository needs it, add --delete")
	}
	if run.dryRun || all.Files()+all.Touched == 0 {
		return o.Print(cli.Doc("restore", r), nil)
	}
	if err := run.confirm.Ask(o, previewQuestion(&r.V)); err != nil {
		return err
	}
	return turnRestore(ctx, o, c, r.V.ID, "start", run.watch)
}

// briefWait lets a small restore end before its command does.
const briefWait = 5 * time.Second

// turnRestore starts or undoes a restore, and says how that has gone.
func turnRestore(ctx context.Context, o *cli.Options, c *cli.Client, id, verb string, watch bool) error {
	var r cli.Record[shape.Restore]
	if err := c.Post(ctx, RestoresPath+cli.APIPath(id, verb), shape.NoFields{}, &r); err != nil {
		return err
	}
	patience := briefWait
	if watch {
		patience = 0
	}
	if err := AwaitRestore(ctx, o, c, &r, patience); err != nil {
		return err
	}
	return endRestore(o, r)
}

// AwaitRestore returns when the restore needs a user again, or after a time unless that is 0.
func AwaitRestore(ctx context.Context, o *cli.Options, c *cli.Client, r *cli.Record[shape.Restore], patience time.Duration) error {
	began, told := time.Now(), ""
	query := bind.Values(shape.WaitQuery{Wait: shape.WaitSeconds(briefWait / time.Second)})
	for backups.RestoreState(r.V.State).IsOpen() && (patience == 0 || time.Since(began) < patience) {
		if err := Patiently(c).Get(ctx, RestoresPath+cli.APIPath(r.V.ID), query, r); err != nil {
			return err
		}
		line := "restore " + cli.ShortID(r.V.ID) + " is " + r.V.State
		if r.V.Error != nil {
			line += ", and waits: " + *r.V.Error
		}
		if line != told && backups.RestoreState(r.V.State).IsOpen() {
			told = line
			o.Out.Say("%s", cli.OneLine(line))
		}
	}
	return nil
}

// RestoreFailure is nil unless it was refused or has failed.
func RestoreFailure(r *shape.Restore) error {
	what, failed := map[string]string{"refused": "the restore cannot be done", "failed": "restore " + cli.ShortID(r.ID) + " is not complete"}[r.State]
	if !failed {
		return nil
	}
	problems := r.Sum().Problems
	if r.Error != nil {
		problems = append(problems, *r.Error)
	}
	return cli.Exitf(cli.ExitFailed, "%s: %s", what, cli.OneLine(strings.Join(problems, "; ")))
}

func endRestore(o *cli.Options, r cli.Record[shape.Restore]) error {
	if failure := RestoreFailure(&r.V); failure != nil {
		return cmp.Or(o.Print(cli.Doc("restore", r), nil), failure)
	}
	id := cli.ShortID(r.V.ID)
	o.Warn(r.V.Sum().Problems)
	return o.Print(cli.Doc("restore", r), func() error {
		o.Out.Text("restore %s %s", r.V.ID, r.V.State)
		switch r.V.State {
		case "completed":
			o.Out.Say("`signalbox versions undo %s` undoes it", id)
		case "running":
			o.Out.Say("it goes on by itself; `signalbox jobs watch %s` waits for it", id)
		}
		return nil
	})
}

func (run *restoreRun) showPreview(o *cli.Options, r *shape.Restore) error {
	for _, p := range r.Parts {
		facts := [][2]string{{"restore", p.Name}, {"snapshot", o.Out.Exact(p.AsOf) + ", at " + p.Holder}, {"into", p.Into}}
		if r.Beside != nil {
			facts[2][1] += "/" + *r.Beside
		}
		facts = append(facts, [2]string{"files", fmt.Sprintf("%d added, %d replaced, %d removed; %s to fetch", p.Added, p.Replaced, p.Removed, SizeText(p.Bytes))})
		if err := o.Out.Facts(facts...); err != nil {
			return err
		}
		var rows [][]string
		for _, c := range p.Changes {
			if run.listFiles || len(rows) < changesShown {
				rows = append(rows, []string{c.Change, SizeText(c.Bytes), c.Path})
			}
		}
		if more := p.Files() - uint64(len(rows)); more > 0 {
			rows = append(rows, []string{"…", "", human.Plural(more, "more file", "more files")})
		}
		if len(rows) > 0 {
			if err := o.Out.Table([]string{"CHANGE", "SIZE", "PATH"}, rows); err != nil {
				return err
			}
		}
	}
	o.Warn(r.Warnings)
	return nil
}

func previewQuestion(r *shape.Restore) string {
	all := r.Sum()
	q := fmt.Sprintf("Restore %s (%s)?", r.Path, human.Count(all.Added+all.Replaced, "file"))
	switch {
	case all.Files() == 0:
		return "Restore the directories, modes and times of " + r.Path + "?"
	case all.Replaced+all.Removed > 0:
		q += fmt.Sprintf(" What is there now moves to .archive-control/restores: %d replaced, %d removed.", all.Replaced, all.Removed)
	}
	return q
}

// explainUnchanged is for a user whose bad version is backed up already.
func (run *restoreRun) explainUnchanged(ctx context.Context, o *cli.Options, c *cli.Client, body shape.NewRestore, r *shape.Restore) {
	backup, path := "the latest backup", cli.ShellQuote(body.Path)
	if body.AsOf != "" {
		backup = "the backup as of " + cli.Moment(body.AsOf.Time())
	}
	o.Out.Say("%s already equals %s, so there is no file to restore", path, backup)
	var page shape.VersionPage
	err := Patiently(c).Get(ctx, "/archive/versions", bind.Values(shape.VersionsQuery{Path: body.Path, Daemon: body.From}), &page)
	var until time.Time
	for _, v := range page.Items {
		if t := v.Until.Std(); t.After(until) && t.Before(r.Parts[0].AsOf.Std()) {
			until = t
		}
	}
	switch {
	case err != nil || page.NextCursor != nil:
		o.Out.Say("`signalbox versions list %s` lists the older versions; restore one with --as-of", path)
	case until.IsZero():
		o.Out.Say("there is no older version under this path; if the file was renamed or moved, " +
			"run `signalbox versions list PATH` with the old path")
	default:
		o.Out.Say("for the previous version, run: signalbox versions restore %s --as-of %s%s", path, until.Local().Format(time.RFC3339Nano), run.flags)
	}
}

// findRestore reports whether an argument that names no job is the ID of a restore.
func findRestore(ctx context.Context, o *cli.Options, args []string) (r cli.Record[shape.Restore], found bool) {
	found = len(args) == 1 && args[0] != "" && o.Client().Get(ctx, RestoresPath+cli.APIPath(args[0]), nil, &r) == nil
	return r, found
}

// givenFlags spells those of some flags that the user gave.
func givenFlags(cmd *cobra.Command, names ...string) (text string) {
	for _, name := range names {
		if f := cmd.Flag(name); f.Changed {
			text += " --" + name + " " + cli.ShellQuote(f.Value.String())
		}
	}
	return text
}

// ParseAsOf reads a time without an offset as local, since tables show times so.
func ParseAsOf(text string, now time.Time) (shape.Timestamp, error) {
	return parseTimeFlag("--as-of", text, now)
}

func parseTimeFlag(flag, text string, now time.Time) (shape.Timestamp, error) {
	if text == "" {
		return "", nil
	}
	if d, err := cli.ParseDuration(text); err == nil && d >= 0 {
		return shape.At(now.Add(-d)), nil
	}
	t, err := input.AsOfNear(text, now)
	if err != nil {
		return "", cli.Usagef("%s: must be yesterday, a date such as 2026-06-01, a time such as '2026-06-01 14:30' or a duration such as 3d, got %q", flag, text)
	}
	return shape.At(t), nil
}
