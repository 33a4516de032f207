package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/transport/api/shape"
)

func newCopiesScrubCommand(opts *options) *cobra.Command {
	var (
		daemon              string
		watch, all, inHours bool
	)
	cmd := &cobra.Command{
		Use:   "scrub [CONTENT]",
		Short: "Check copies for bit rot by reading them from disk now",
		Long: `Check copies for bit rot by reading them from disk now, even outside archive.scrub_hours, at archive.scrub_rate. Jobs have
priority. A copy that no job made, such as a source, is compared with the digests that its daemon recorded, and is scrubbed
periodically from then on. --all refreshes the inventories and scrubs everything.`,
		Example: `  signalbox copies scrub holiday --watch
  signalbox copies scrub holiday --daemon attic --json
  signalbox copies scrub --all --daemon attic --in-hours`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeEach(opts.completeContent()),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case all == (len(args) == 1):
				return usagef("name the content or pass --all, but not both")
			case all && watch:
				return usagef("--watch: is for one piece of content; `signalbox status` reports corruption")
			case inHours && !all:
				return usagef("--in-hours: requires --all")
			}
			ctx := cmd.Context()
			c := opts.newClient()
			id, err := c.optionalID(ctx, kindDaemon, daemon)
			if err != nil {
				return err
			}
			if all {
				return opts.scrubAll(ctx, c, shape.ScrubAllRequest{Daemon: id, InHours: inHours})
			}
			content, err := theContent(ctx, c, args[0], shape.CopiesQuery{Daemon: id}, func(c shape.Content) bool { return len(c.Copies) > 0 })
			if err != nil {
				return err
			}
			var order record[shape.ScrubOrder]
			if err := c.post(ctx, apiPath("copies", content.V.Key, "scrub"), shape.ScrubRequest{Daemon: id}, &order); err != nil {
				return err
			}
			for _, x := range order.V.Copies {
				opts.out.say("%s is scrubbing %s", oneLine(x.Daemon), oneLine(content.V.Name))
			}
			for _, x := range content.V.Copies {
				if daemon == "" && !slices.ContainsFunc(order.V.Copies, sameCopy(&x)) {
					opts.out.say("%s is skipped (%s)", oneLine(x.Daemon), oneLine(scrubText(&x)))
				}
			}
			for _, a := range content.V.Unlisted() {
				if daemon == "" && !slices.ContainsFunc(order.V.Copies, sameCopy(&shape.Copy{DaemonID: a.DaemonID, ResourceID: a.ResourceID})) {
					opts.out.say("%s is skipped (%s)", oneLine(a.Daemon), a.Label())
				}
			}
			if watch {
				return opts.watchScrubs(ctx, c, &content.V, order.V.Copies)
			}
			return opts.print(newDoc("scrub", order), func() error {
				opts.out.say("`signalbox copies show %s` shows the progress", shortKey(content.V.Key))
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&daemon, "daemon", "", "only the copy at this daemon")
	cmd.Flags().BoolVar(&all, "all", false, "every copy of all content")
	cmd.Flags().BoolVar(&inHours, "in-hours", false, "with --all: read only within archive.scrub_hours")
	cmd.Flags().BoolVar(&watch, "watch", false, "wait for the result; the exit code is 1 for corruption, 8 if a scrub is stuck")
	_ = cmd.RegisterFlagCompletionFunc("daemon", opts.completeDaemons())
	return cmd
}

// scrubAll asks the daemons first: the server can name only the copies that it knows. One that does not answer spoils the
// exit code, and not the scrubs of the others.
func (o *options) scrubAll(ctx context.Context, c *client, body shape.ScrubAllRequest) (gap error) {
	var daemons []shape.Daemon
	if err := c.get(ctx, "/daemons", nil, &daemons); err != nil {
		return err
	}
	for _, d := range daemons {
		if d.State != "online" || body.Daemon != "" && string(body.Daemon) != d.ID {
			continue
		}
		if _, err := o.askInventory(ctx, c, shape.Named{ID: d.ID, Name: d.Name}, shape.InventoryRequest{Scope: "resources"}, time.Minute); err != nil {
			gap = exitf(ExitDegraded, "%s did not refresh its inventory, so only content listed earlier is scrubbed: %v", d.Name, err)
		}
	}
	var order record[shape.Sweeps]
	if err := c.post(ctx, "/copies/scrub", body, &order); err != nil {
		return err
	}
	var rows [][]string
	for _, d := range order.V.Daemons {
		note := "-"
		if d.Refusal != nil {
			note, gap = *d.Refusal, exitf(ExitDegraded, "not everything is scrubbed: %s", *d.Refusal)
		} else if d.Unhashed > 0 {
			note = unhashedText(d.Unhashed)
		}
		rows = append(rows, []string{d.Name, itoa(d.Copies), sizeText(d.Bytes), note})
	}
	err := o.print(newDoc("scrub", order), func() error {
		defer o.out.say("`signalbox status` reports corruption, and `signalbox copies show CONTENT` shows a scrub's progress")
		return o.out.table([]string{"DAEMON", "COPIES", "TO READ", "LEFT OUT"}, rows)
	})
	return cmp.Or(err, gap)
}

func sameCopy(x *shape.Copy) func(shape.Copy) bool {
	return func(y shape.Copy) bool { return x.DaemonID == y.DaemonID && x.ResourceID == y.ResourceID }
}

// watchScrubs waits until each of the copies has been read since it was as given, and shows the content.
func (o *options) watchScrubs(ctx context.Context, c *client, content *shape.Content, before []shape.Copy) error {
	var now record[shape.Content]
	for pause := o.retryDelay; ; pause = min(2*pause, 8*o.retryDelay) {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
		now = record[shape.Content]{}
		if err := c.get(ctx, apiPath("copies", content.Key), nil, &now); fault.Is(err, fault.NotFound) {
			return exitf(ExitFailed, "%s was edited or removed: no daemon has it as it was; `signalbox copies` shows what there is", content.Name)
		} else if err != nil {
			return err
		}
		if waits, verdict := scrubsOutcome(before, &now.V); !waits {
			if err := o.showCopies(now); err != nil {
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
				return false, exitf(ExitDegraded, "the scrub at %s is stuck (offline); it will resume automatically", a.Daemon)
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
			return false, exitf(ExitDegraded, "the scrub at %s is stuck (%s); it will resume automatically", x.Daemon, scrubText(x))
		case endOf(x).Equal(endOf(&was)):
			waits = true
		case x.RottenFiles > 0:
			verdict = exitf(ExitFailed, "%s corrupt at %s", human.Count(uint64(x.RottenFiles), "file"), x.Daemon)
		case x.Scrub.EditedFiles > 0 && verdict == nil:
			verdict = exitf(ExitFailed, "%s edited or removed at %s", human.Count(uint64(x.Scrub.EditedFiles), "file"), x.Daemon)
		}
	}
	return waits, verdict
}

// editedCopy reports a copy that has become other content, which a repair would not find.
func editedCopy(content *shape.Content, was shape.Copy) error {
	e := exitf(ExitFailed, "the copy at %s was edited or removed, and no longer matches this content", was.Daemon)
	if undo := undoEdit(content, was.DaemonID, was.Daemon); undo != "" {
		e.hint = "to undo that, " + undo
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

func newCopiesMendCommand(opts *options) *cobra.Command {
	var daemon, from string
	p := &jobPlan{refresh: true}
	cmd := &cobra.Command{
		Use:     "mend CONTENT",
		Aliases: []string{"repair"},
		Short:   "Repair a corrupt copy from another copy (alias: repair)",
		Long: `Repair a corrupt copy from another copy, with a job over a route between the two daemons. The other copy's files are verified
against the recorded digests first. The corrupt files move to the trash and stay there until you remove them. The whole copy
is verified afterwards.` + confirmLong,
		Example: `  signalbox copies repair holiday
  signalbox copies mend holiday --daemon attic --from nas --yes --watch --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeEach(opts.completeContent()),
		RunE: func(cmd *cobra.Command, args []string) error {
			return opts.plan(cmd.Context(), p, false, func(ctx context.Context, c *client) (*jobRequest, error) {
				id, err := c.optionalID(ctx, kindDaemon, daemon)
				if err != nil {
					return nil, err
				}
				source, err := c.optionalID(ctx, kindDaemon, from)
				if err != nil {
					return nil, err
				}
				content, err := contentToRepair(ctx, c, args[0], id)
				if err != nil {
					return nil, err
				}
				var m shape.MendPreview
				if err := c.post(ctx, apiPath("copies", content.V.Key, "mend"), shape.RepairRequest{Daemon: id, From: source}, &m); err != nil {
					return nil, err
				}
				return &jobRequest{mend: m.ID, resource: shape.Named{ID: m.From.ResourceID, Name: content.V.Name},
					source: shape.Named{ID: m.From.DaemonID, Name: m.From.Daemon}, target: shape.Named{ID: m.Rotten.DaemonID, Name: m.Rotten.Daemon}}, nil
			})
		},
	}
	cmd.Flags().StringVar(&daemon, "daemon", "", "the daemon with the corrupt copy, if several have one")
	cmd.Flags().StringVar(&from, "from", "", "the daemon to repair from (default: the one with the most recently verified copy)")
	_ = cmd.RegisterFlagCompletionFunc("daemon", opts.completeDaemons())
	_ = cmd.RegisterFlagCompletionFunc("from", opts.completeDaemons())
	p.addCommon(cmd, false)
	return cmd
}

// contentToRepair explains an ambiguous name if nothing of that name is corrupt, which is what an edit of a plain copy looks like.
func contentToRepair(ctx context.Context, c *client, arg string, daemon shape.UUID) (record[shape.Content], error) {
	found, err := matchingContent(ctx, c, arg, shape.CopiesQuery{Daemon: daemon}, isCorrupt)
	if err != nil {
		return record[shape.Content]{}, err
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
