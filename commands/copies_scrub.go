package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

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
		Short: "Read the copies of some content, or all, back from their disks now",
		Long: `Read the copies of some content back from their disks now, also outside archive.scrub_hours, and at archive.scrub_rate. Jobs go
first. A copy that no job has made, such as a source, is held against the digests that its daemon has of it, and scrubbed by age
from then on. --all asks the daemons what they have, and has all of it read.`,
		Example: `  signalbox copies scrub holiday --watch
  signalbox copies scrub holiday --daemon attic --json
  signalbox copies scrub --all --daemon attic --in-hours`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: opts.then(opts.completeContent),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case all == (len(args) == 1):
				return usagef("name the content, or say --all, and not both")
			case all && watch:
				return usagef("--watch: is for one piece of content; `signalbox status` tells of rot")
			case inHours && !all:
				return usagef("--in-hours: is for use with --all")
			}
			ctx := cmd.Context()
			c, err := opts.newClient()
			if err != nil {
				return err
			}
			id, err := c.optionalID(ctx, kindDaemon, daemon)
			if err != nil {
				return err
			}
			if all {
				return opts.scrubAll(ctx, c, shape.ScrubAllRequest{Daemon: id, InHours: inHours})
			}
			content, err := theContent(ctx, c, args[0], shape.CopiesQuery{Daemon: id}, "")
			if err != nil {
				return err
			}
			var order record[shape.ScrubOrder]
			if err := c.post(ctx, apiPath("copies", content.V.Key, "scrub"), shape.ScrubRequest{Daemon: id}, &order); err != nil {
				return err
			}
			for _, x := range content.V.Copies {
				if slices.ContainsFunc(order.V.Copies, sameCopy(&x)) {
					opts.out.say("%s reads %s back", oneLine(x.Daemon), oneLine(content.V.Name))
				} else if daemon == "" {
					opts.out.say("%s does not (%s)", oneLine(x.Daemon), oneLine(scrubText(&x)))
				}
			}
			switch {
			case watch:
				return opts.watchScrubs(ctx, c, &content.V, order.V.Copies)
			case opts.json:
				return opts.out.object("scrub", order)
			}
			opts.out.say("`signalbox copies show %s` tells how far it is", shortKey(content.V.Key))
			return nil
		},
	}
	cmd.Flags().StringVar(&daemon, "daemon", "", "only the copy at this daemon")
	cmd.Flags().BoolVar(&all, "all", false, "every copy of all content")
	cmd.Flags().BoolVar(&inHours, "in-hours", false, "with --all: read only within archive.scrub_hours")
	cmd.Flags().BoolVar(&watch, "watch", false, "wait until all is read; the exit code is 1 for rot, 8 when a scrub cannot go on")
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
			gap = exitf(ExitDegraded, "%s did not tell what it has now, so only what it told before is read: %v", d.Name, err)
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
			note, gap = *d.Refusal, exitf(ExitDegraded, "not everything is read: %s", *d.Refusal)
		} else if d.Unhashed > 0 {
			note = unhashedText(d.Unhashed)
		}
		rows = append(rows, []string{d.Name, itoa(d.Copies), sizeText(d.Bytes), note})
	}
	if o.json {
		return cmp.Or(o.out.object("scrub", order), gap)
	}
	defer o.out.say("`signalbox status` tells of rot, and `signalbox copies show CONTENT` how far one scrub is")
	return cmp.Or(o.out.table([]string{"DAEMON", "COPIES", "TO READ", "LEFT OUT"}, rows), gap)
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
		if waits, verdict := scrubsOutcome(before, now.V.Copies); !waits {
			if err := o.showCopies(now); err != nil {
				return err
			}
			return verdict
		}
	}
}

// scrubsOutcome reports whether a scrub is still to end, and otherwise how they went.
func scrubsOutcome(before, now []shape.Copy) (waits bool, verdict error) {
	endOf := func(x *shape.Copy) (t time.Time) {
		if x.Scrub != nil && x.Scrub.EndedAt != nil {
			t = x.Scrub.EndedAt.Std()
		}
		return t
	}
	for _, was := range before {
		i := slices.IndexFunc(now, sameCopy(&was))
		if i < 0 {
			verdict = exitf(ExitFailed, "the copy at %s was edited or removed, and is no longer one of this content", was.Daemon)
			continue
		}
		switch x := &now[i]; {
		case !x.Online, x.Scrub != nil && x.Scrub.Problem != nil:
			return false, exitf(ExitDegraded, "the scrub at %s does not get on (%s); it goes on by itself when it can", x.Daemon, scrubText(x))
		case endOf(x).Equal(endOf(&was)):
			waits = true
		case x.RottenFiles > 0:
			verdict = exitf(ExitFailed, "%s rotten at %s", human.Count(uint64(x.RottenFiles), "file"), x.Daemon)
		case x.Scrub.EditedFiles > 0 && verdict == nil:
			verdict = exitf(ExitFailed, "%s edited or removed at %s", human.Count(uint64(x.Scrub.EditedFiles), "file"), x.Daemon)
		}
	}
	return waits, verdict
}

func newCopiesMendCommand(opts *options) *cobra.Command {
	var daemon, from string
	p := &jobPlan{refresh: true}
	cmd := &cobra.Command{
		Use:   "mend CONTENT",
		Short: "Replace the rotten files of a copy from another copy; they stay in the trash",
		Long: `Replace the rotten files of a copy from another copy, by a job over a route between the two daemons. The other copy's files
are read first, and must have the digests that the rotten ones had. The rotten files go to the trash and stay there until you
remove them. The whole copy is read back afterwards.` + confirmLong,
		Example: `  signalbox copies mend holiday
  signalbox copies mend holiday --daemon attic --from nas --yes --watch --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: opts.then(opts.completeContent),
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
				content, err := theContent(ctx, c, args[0], shape.CopiesQuery{Daemon: id}, "rotten")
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
	cmd.Flags().StringVar(&daemon, "daemon", "", "the daemon with the rotten copy, if several have one")
	cmd.Flags().StringVar(&from, "from", "", "the daemon to mend from; default the one whose copy was read back last")
	_ = cmd.RegisterFlagCompletionFunc("daemon", opts.completeDaemons())
	_ = cmd.RegisterFlagCompletionFunc("from", opts.completeDaemons())
	p.addCommon(cmd, false)
	return cmd
}

func mendQuestion(r *jobRequest, v *shape.Preview) string {
	return fmt.Sprintf("Replace %s of %s at %s from the copy at %s? What is rotten stays in its trash.", human.Count(v.Summary.Transfer, "file"),
		r.resource.Name, r.target.Name, r.source.Name)
}
