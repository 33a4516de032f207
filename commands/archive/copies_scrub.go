package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newCopiesScrubCommand(opts *cli.Options) *cobra.Command {
	var (
		daemon              string
		watch, all, inHours bool
	)
	cmd := &cobra.Command{
		Use:   "scrub [CONTENT]",
		Short: "Check copies for bit rot by reading them from disk now",
		Long: `Check copies for bit rot by reading them from disk now, even outside archive.scrub_hours, at archive.scrub_rate. Jobs have
priority. A copy that no job made, such as a source, is compared with the digests that its daemon recorded, and is scrubbed
periodically from then on. --all rescans the daemons and scrubs everything.`,
		Example: `  signalbox copies scrub holiday --watch
  signalbox copies scrub holiday --daemon attic --json
  signalbox copies scrub --all --daemon attic --in-hours`,
		ValidArgsFunction: cli.CompleteEach(completeContent(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case all == (len(args) == 1):
				return cli.Usagef("name the content or pass --all, but not both")
			case all && watch:
				return cli.Usagef("--watch: is for one piece of content; `signalbox status` reports corruption")
			case inHours && !all:
				return cli.Usagef("--in-hours: requires --all")
			}
			ctx := cmd.Context()
			c := opts.Client()
			id, err := OptionalID(ctx, c, KindDaemon, daemon)
			if err != nil {
				return err
			}
			if all {
				return scrubAll(ctx, opts, c, shape.ScrubAllRequest{Daemon: id, InHours: inHours})
			}
			found, err := matchingContent(ctx, c, args[0], shape.CopiesQuery{Daemon: id}, func(c shape.Content) bool { return len(c.Copies) > 0 })
			if err != nil {
				return err
			}
			content, err := onlyContent(args[0], withoutReplaced(found))
			if err != nil {
				return err
			}
			var order cli.Record[shape.ScrubOrder]
			if err := c.Post(ctx, cli.APIPath("copies", content.V.Key, "scrub"), shape.ScrubRequest{Daemon: id}, &order); err != nil {
				return err
			}
			for _, x := range order.V.Copies {
				opts.Out.Say("%s is scrubbing %s", cli.OneLine(x.Daemon), cli.OneLine(content.V.Name))
			}
			for _, x := range content.V.Copies {
				if daemon == "" && !slices.ContainsFunc(order.V.Copies, sameCopy(&x)) {
					opts.Out.Say("%s is skipped (%s)", cli.OneLine(x.Daemon), cli.OneLine(scrubText(&x)))
				}
			}
			for _, a := range content.V.Unlisted() {
				if daemon == "" && !slices.ContainsFunc(order.V.Copies, sameCopy(&shape.Copy{DaemonID: a.DaemonID, ResourceID: a.ResourceID})) {
					opts.Out.Say("%s is skipped (%s)", cli.OneLine(a.Daemon), a.Label())
				}
			}
			if watch {
				return watchScrubs(ctx, opts, c, &content.V, order.V.Copies)
			}
			return opts.Print(cli.Doc("scrub", order), func() error {
				opts.Out.Say("`signalbox copies show %s` shows the progress", copies.ShortKey(content.V.Key))
				return nil
			})
		},
	}
	cli.NameVar(cmd, &daemon, "daemon", "only the copy at this daemon", completeDaemons(opts))
	cmd.Flags().BoolVar(&all, "all", false, "every copy of all content")
	cmd.Flags().BoolVar(&inHours, "in-hours", false, "with --all: read only within archive.scrub_hours")
	cmd.Flags().BoolVar(&watch, "watch", false, "wait for the result; the exit code is 1 for corrupt or missing files, 8 if a scrub is stuck")
	return cmd
}

// withoutReplaced leaves out content whose copies are all being hashed as other content. Just after a refresh, a folder is listed as both.
func withoutReplaced(found []cli.Record[shape.Content]) []cli.Record[shape.Content] {
	return cli.Keep(found, func(c shape.Content) bool {
		stays := func(x shape.Copy) bool {
			return !slices.ContainsFunc(found, func(other cli.Record[shape.Content]) bool {
				a := other.V.AbsenceOf(x)
				return other.V.Key != c.Key && a != nil && a.State == "hashing"
			})
		}
		return len(c.Copies) == 0 || slices.ContainsFunc(c.Copies, stays)
	})
}

// scrubAll asks the daemons first: the server can name only the copies that it knows. One that does not answer spoils the
// exit code, and not the scrubs of the others.
func scrubAll(ctx context.Context, o *cli.Options, c *cli.Client, body shape.ScrubAllRequest) (gap error) {
	var daemons []shape.Daemon
	if err := c.Get(ctx, "/daemons", nil, &daemons); err != nil {
		return err
	}
	folders, err := ListFolders(ctx, c, false)
	if err != nil {
		return err
	}
	ofFolders := map[string]bool{} // their backups need no list
	for _, f := range cli.Values(folders) {
		ofFolders[archive.Directory(f.From).DaemonName()], ofFolders[archive.Directory(f.To).DaemonName()] = true, true
	}
	for _, d := range daemons {
		if d.State != "online" || ofFolders[d.Name] || body.Daemon != "" && string(body.Daemon) != d.ID {
			continue
		}
		if _, err := askInventory(ctx, o, c, shape.Named{ID: d.ID, Name: d.Name}, shape.InventoryRequest{Scope: "resources"}, time.Minute); err != nil {
			gap = cli.Exitf(cli.ExitDegraded, "%s did not rescan its content, so only content listed earlier is scrubbed: %v", d.Name, err)
		}
	}
	var order cli.Record[shape.Sweeps]
	if err := c.Post(ctx, "/copies/scrub", body, &order); err != nil {
		return err
	}
	var rows [][]string
	for _, d := range order.V.Daemons {
		note := "-"
		if d.Refusal != nil {
			note, gap = *d.Refusal, cli.Exitf(cli.ExitDegraded, "not everything is scrubbed: %s", *d.Refusal)
		} else if d.Unhashed > 0 {
			note = unhashedText(d.Unhashed)
		}
		rows = append(rows, []string{d.Name, cli.Itoa(d.Copies), SizeText(d.Bytes), note})
	}
	err = o.Print(cli.Doc("scrub", order), func() error {
		defer o.Out.Say("`signalbox status` reports corruption, and `signalbox copies show CONTENT` shows a scrub's progress")
		return o.Out.Table([]string{"DAEMON", "COPIES", "TO READ", "LEFT OUT"}, rows)
	})
	return cmp.Or(err, gap)
}

func sameCopy(x *shape.Copy) func(shape.Copy) bool {
	return func(y shape.Copy) bool { return x.DaemonID == y.DaemonID && x.ResourceID == y.ResourceID }
}

// watchScrubs waits until each of the copies has been read since it was as given, and shows the content.
func watchScrubs(ctx context.Context, o *cli.Options, c *cli.Client, content *shape.Content, before []shape.Copy) error {
	var now cli.Record[shape.Content]
	pauses := loop.Backoff{Initial: o.RetryDelay, Cap: 8 * o.RetryDelay}
	for n := 0; ; n++ {
		if !loop.Sleep(ctx, clock.System(), pauses.Delay(n)) {
			return ctx.Err()
		}
		now = cli.Record[shape.Content]{}
		if err := c.Get(ctx, cli.APIPath("copies", content.Key), nil, &now); fault.Is(err, fault.NotFound) {
			return cli.Exitf(cli.ExitFailed, "%s was edited or removed: no daemon has it as it was; `signalbox copies` shows what there is", content.Name)
		} else if err != nil {
			return err
		}
		if waits, verdict := scrubsOutcome(before, &now.V); !waits {
			if err := showCopies(o, now); err != nil {
				return err
			}
			return verdict
		}
	}
}

// scrubsOutcome reports whether a scrub is still to end, and otherwise how they went.
func scrubsOutcome(before []shape.Copy, content *shape.Content) (waits bool, verdict error) {
	now := content.Copies
	endOf := func(x *shape.Copy) (t time.Time) {
		if x.Scrub != nil && x.Scrub.EndedAt != nil {
			t = x.Scrub.EndedAt.Std()
		}
		return t
	}
	for _, was := range before {
		i := slices.IndexFunc(now, sameCopy(&was))
		if a := content.AbsenceOf(was); i < 0 && a != nil && a.State == "hashing" {
			if !a.Online {
				return false, cli.Exitf(cli.ExitDegraded, "the scrub at %s is stuck (offline); it will resume automatically", a.Daemon)
			}
			waits = true
			continue
		}
		if i < 0 {
			verdict = editedCopy(content, was)
			continue
		}
		switch x := &now[i]; {
		case !x.Online, x.Scrub != nil && x.Scrub.Problem != nil:
			return false, cli.Exitf(cli.ExitDegraded, "the scrub at %s is stuck (%s); it will resume automatically", x.Daemon, scrubText(x))
		case endOf(x).Equal(endOf(&was)):
			waits = true
		case x.RottenFiles > 0:
			verdict = cli.Exitf(cli.ExitFailed, "%s corrupt at %s", human.Count(uint64(x.RottenFiles), "file"), x.Daemon)
		case x.Scrub.EditedFiles > 0 && verdict == nil:
			verdict = cli.Exitf(cli.ExitFailed, "%s edited or removed at %s", human.Count(uint64(x.Scrub.EditedFiles), "file"), x.Daemon)
		case !x.Complete && verdict == nil && content.AbsenceOf(*x) != nil: // a scrub reads only the files that are there
			verdict = cli.Exitf(cli.ExitFailed, "the copy at %s is incomplete (%s)", x.Daemon, content.AbsenceOf(*x).Label())
		}
	}
	return waits, verdict
}

// editedCopy reports a copy that has become other content, which a repair would not find.
func editedCopy(content *shape.Content, was shape.Copy) error {
	e := cli.Exitf(cli.ExitFailed, "the copy at %s was edited or removed, and no longer matches this content", was.Daemon)
	if undo := undoEdit(content, was.DaemonID, was.Daemon); undo != "" {
		e.Hint = "to undo that, " + undo
	}
	return e
}

// undoEdit says how a daemon's changed copy of plain content gets the original back; "" if no other daemon has that.
func undoEdit(content *shape.Content, daemonID, daemon string) string {
	i := slices.IndexFunc(content.Copies, func(x shape.Copy) bool { return x.DaemonID != daemonID })
	if i < 0 || !strings.HasPrefix(content.Key, "tree:") {
		return ""
	}
	return fmt.Sprintf("`signalbox jobs refresh %s %s %s` lists the changed files and asks before it replaces them",
		copies.ShellWord(content.Copies[i].Daemon), copies.ShellWord(content.Name), copies.ShellWord(daemon))
}

func newCopiesMendCommand(opts *cli.Options) *cobra.Command {
	var daemon, from string
	p := &jobPlan{refresh: true}
	cmd := &cobra.Command{
		Use:     "repair CONTENT",
		Aliases: []string{"mend"},
		Short:   "Repair a corrupt copy from another copy",
		Long: `Repair a corrupt copy from another copy, with a job over a route that is created if needed. The other copy's files are verified
against the recorded digests first. The corrupt files move to the trash and stay there until you remove them. The whole copy
is verified afterwards.` + confirmLong,
		Example: `  signalbox copies repair holiday
  signalbox copies repair holiday --daemon attic --from nas --yes --watch --json`,
		ValidArgsFunction: cli.CompleteEach(completeContent(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return plan(cmd.Context(), opts, p, false, func(ctx context.Context, c *cli.Client) (*jobRequest, error) {
				id, err := OptionalID(ctx, c, KindDaemon, daemon)
				if err != nil {
					return nil, err
				}
				source, err := OptionalID(ctx, c, KindDaemon, from)
				if err != nil {
					return nil, err
				}
				content, err := contentToRepair(ctx, c, args[0], id)
				if err != nil {
					return nil, err
				}
				var m shape.MendPreview
				if err := Patiently(c).Post(ctx, cli.APIPath("copies", content.V.Key, "mend"), shape.RepairRequest{Daemon: id, From: source}, &m); err != nil {
					return nil, err
				}
				return &jobRequest{begun: m.ID, resource: shape.Named{ID: m.From.ResourceID, Name: content.V.Name},
					source: shape.Named{ID: m.From.DaemonID, Name: m.From.Daemon}, target: shape.Named{ID: m.Rotten.DaemonID, Name: m.Rotten.Daemon}}, nil
			})
		},
	}
	cli.NameVar(cmd, &daemon, "daemon", "the daemon with the corrupt copy, if several have one", completeDaemons(opts))
	cli.NameVar(cmd, &from, "from", "the daemon to repair from (default: the one with the most recently verified copy)", completeDaemons(opts))
	p.addCommon(cmd, false)
	return cmd
}

// contentToRepair explains an ambiguous name if nothing of that name is corrupt, which is what an edit of a plain copy looks like.
func contentToRepair(ctx context.Context, c *cli.Client, arg string, daemon shape.UUID) (cli.Record[shape.Content], error) {
	found, err := matchingContent(ctx, c, arg, shape.CopiesQuery{Daemon: daemon}, isCorrupt)
	if err != nil {
		return cli.Record[shape.Content]{}, err
	}
	content, err := onlyContent(arg, found)
	if len(found) > 1 && !isCorrupt(found[0].V) {
		err = fmt.Errorf("%w\nNone is known to be corrupt. If one is an edited copy of a folder, "+
			"`signalbox jobs refresh SOURCE RESOURCE TARGET` replaces it with the version at SOURCE", err)
	}
	return content, err
}

func isCorrupt(c shape.Content) bool { return c.Verdict == "rotten" }

func mendQuestion(r *jobRequest, v *shape.Preview) string {
	return fmt.Sprintf("Replace %s of %s at %s from the copy at %s? The corrupt files stay in its trash.", human.Count(v.Summary.Transfer, "file"),
		r.resource.Name, r.target.Name, r.source.Name)
}
