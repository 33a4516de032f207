package archive

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newCopiesShowCommand(opts *cli.Options) *cobra.Command {
	var view copiesView
	cmd := &cobra.Command{
		Use:   "show CONTENT",
		Short: "Show the copies of one piece of content, what they share, and the files that scrubs found changed",
		Example: `  signalbox copies show holiday
  signalbox copies show tree:4685f626aff9 --check --json`,
		ValidArgsFunction: cli.CompleteEach(completeContent(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			query, err := view.query()
			if err != nil {
				return err
			}
			c := opts.Client()
			if err := askHolders(cmd.Context(), opts, c, &view); err != nil {
				return err
			}
			content, err := FindContent(cmd.Context(), c, args[0], query, nil)
			if err != nil {
				return err
			}
			if err := showCopies(opts, content); err != nil || !view.check {
				return err
			}
			if !passesCheck(content.V.Verdict, true) {
				return cli.Exitf(cli.ExitFailed, "not safe: %s", content.V.Reason)
			}
			var totals shape.ContentTotals
			if err := c.Get(cmd.Context(), "/copies", bind.Values(shape.CopiesQuery{Text: content.V.Key}), &totals); err != nil {
				return err
			}
			return view.checkAsked(&totals)
		},
	}
	view.add(cmd)
	return cmd
}

// FindContent finds the one piece of content that a name, a part of one, a path or the beginning of a key stands for, among those that
// the query chooses. Of several, those that the command is meant for go first; meant may be nil.
func FindContent(ctx context.Context, c *cli.Client, arg string, query shape.CopiesQuery, meant func(shape.Content) bool) (
	none cli.Record[shape.Content], err error) {
	found, err := matchingContent(ctx, c, arg, query, meant)
	if err != nil {
		return none, err
	}
	return onlyContent(arg, found)
}

func matchingContent(ctx context.Context, c *cli.Client, arg string, query shape.CopiesQuery, meant func(shape.Content) bool) (
	[]cli.Record[shape.Content], error) {
	if arg = cli.ResourceName(arg); arg == "" {
		return nil, cli.Usagef("content: name or key is empty")
	}
	query.Text = arg
	found, _, err := cli.List[shape.Content](ctx, c, "/copies", bind.Values(query), math.MaxInt)
	if err != nil {
		return nil, err
	}
	if exact := cli.Keep(found, func(c shape.Content) bool { return c.Name == arg }); len(exact) > 0 {
		found = exact
	}
	if likely := cli.Keep(found, func(c shape.Content) bool { return meant != nil && meant(c) }); len(likely) > 0 {
		found = likely
	}
	return found, nil
}

func onlyContent(arg string, found []cli.Record[shape.Content]) (none cli.Record[shape.Content], err error) {
	switch len(found) {
	case 0:
		return none, cli.NotFound("no content %q is known; `signalbox copies --rescan` updates the inventories", arg)
	case 1:
		return found[0], nil
	}
	var candidates []string
	for _, f := range found[:min(len(found), 10)] {
		candidates = append(candidates, fmt.Sprintf("%s %s at %s", copies.ShortKey(f.V.Key), cli.OneLine(shape.Qualified(f.V.Name, f.V.Qualifier)),
			cli.OneLine(holders(&f.V))))
	}
	if more := len(found) - len(candidates); more > 0 {
		candidates = append(candidates, fmt.Sprintf("and %d more", more))
	}
	return none, cli.Ambiguous("content", arg, candidates)
}

func completeContent(o *cli.Options) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, part string) ([]string, cobra.ShellCompDirective) {
		return completeFromList(cmd, o, "/copies", bind.Values(shape.CopiesQuery{Text: part}), "",
			func(c shape.Content) (string, string) { return c.Name, c.Label() })
	}
}

func showCopies(o *cli.Options, r cli.Record[shape.Content]) error {
	return o.Print(cli.Doc("content", r), func() error {
		c := &r.V
		if err := o.Out.Facts([2]string{"name", c.Name}, [2]string{"key", c.Key},
			[2]string{"size", SizeText(c.Bytes) + ", " + human.Count(uint64(c.Files), "file")},
			[2]string{"verdict", c.Label() + ": " + c.Reason}); err != nil {
			return err
		}
		var rows, findings [][]string
		for i := range c.Copies {
			x, free := &c.Copies[i], "-"
			if x.FreeBytes != nil {
				free = SizeText(*x.FreeBytes)
			}
			rows = append(rows, []string{x.Daemon, cli.Dash(path.Join(x.Root, x.RelativeDir)), copyState(x), readBackText(o, x),
				scrubText(x), free, o.Out.When(&x.SeenAt)})
			if x.Scrub != nil {
				for _, f := range x.Scrub.Findings {
					findings = append(findings, []string{x.Daemon, f.Label(), f.Name})
				}
				if more := x.RottenFiles + int(x.Scrub.EditedFiles) - len(x.Scrub.Findings); more > 0 {
					findings = append(findings, []string{x.Daemon, "-", fmt.Sprintf("and %d more", more)})
				}
			}
		}
		var absent [][]string
		for _, a := range c.Absent {
			absent = append(absent, []string{a.Daemon, cli.Dash(path.Join(a.Root, a.RelativeDir)), a.Label(), o.Out.When(&a.Since), o.Out.When(a.PurgeAt)})
		}
		var pairs [][]string
		for _, p := range c.Pairs {
			pairs = append(pairs, []string{c.Copies[p.A].Daemon + " and " + c.Copies[p.B].Daemon, p.SharesBytes, p.SharesDisk})
		}
		if err := cmp.Or(o.Out.Section([]string{"DAEMON", "WHERE", "COMPLETE", "VERIFIED", "SCRUB", "FREE THERE", "AS OF"}, rows),
			o.Out.Section([]string{"DAEMON", "WAS IN", "ABSENT", "SINCE", "KEPT UNTIL"}, absent),
			o.Out.Section([]string{"COPIES", "SHARE BYTES", "SHARE A DISK"}, pairs),
			o.Out.Section([]string{"DAEMON", "FOUND", "FILE"}, findings)); err != nil {
			return err
		}
		for _, x := range c.Copies {
			if x.Change() != "" && x.RottenFiles == 0 {
				o.Out.Say("%s at %s: %s", x.Change(), cli.OneLine(x.Daemon), cli.OneLine(x.ChangeText()))
			}
			if x.Scrub != nil && x.Scrub.EditedFiles > 0 && len(c.Copies) == 1 && strings.HasPrefix(c.Key, "tree:") {
				o.Out.Say("if the edit was a mistake and the daemon SOURCE has the original, `signalbox jobs refresh SOURCE %s %s` undoes it",
					cli.OneLine(copies.ShellWord(c.Name)), cli.OneLine(copies.ShellWord(x.Daemon)))
			}
		}
		for _, a := range c.Absent {
			if a.JobID != nil && a.Cause != "" {
				o.Out.Say("the trash of %s may be empty; `signalbox jobs explain %s` says why", cli.OneLine(a.Daemon), cli.ShortID(*a.JobID))
			} else if a.JobID != nil {
				o.Out.Say("`signalbox jobs restore %s` restores it from the trash of %s", cli.ShortID(*a.JobID), cli.OneLine(a.Daemon))
			} else if undo := undoEdit(c, a.DaemonID, a.Daemon); undo != "" && a.State == "lacking" {
				o.Out.Say("to undo edits or deletions at %s, %s", cli.OneLine(a.Daemon), cli.OneLine(undo))
			}
		}
		if c.Dismissible() && !slices.ContainsFunc(c.Absent, func(a shape.AbsentCopy) bool { return a.Cause == "other_folder" }) {
			o.Out.Say("if what is missing was removed on purpose, `signalbox copies dismiss %s` forgets it", copies.ShortKey(c.Key))
		}
		if c.Verdict == "rotten" {
			o.Out.Say("`signalbox copies repair %s` replaces the corrupt files from another copy; if you edited one of them (tags, for example), "+
				"your edit moves to the daemon's trash", copies.ShortKey(c.Key))
			if slices.ContainsFunc(c.Copies, func(x shape.Copy) bool { return x.Acceptable }) {
				o.Out.Say("if all of them were edited on purpose, `signalbox copies accept %s` keeps them instead", copies.ShortKey(c.Key))
			}
		} else if remedy := c.Remedy(); remedy != "" {
			o.Out.Say("%s", cli.OneLine(remedy))
		}
		return nil
	})
}

func copyState(x *shape.Copy) string {
	switch {
	case x.RottenFiles > 0:
		return "corrupt"
	case x.Verifying:
		return "verifying"
	case x.Downloading:
		return "downloading"
	case x.Claimed:
		return "according to its client"
	case x.Complete:
		return "yes"
	}
	return "no"
}

func readBackText(o *cli.Options, x *shape.Copy) string {
	switch {
	case x.ReadAt == nil && x.Change() == "changed":
		return "changed since"
	case x.ReadAt == nil:
		return "never"
	case x.ReadByJob != nil:
		return o.Out.When(x.ReadAt) + ", job " + cli.ShortID(*x.ReadByJob)
	}
	return o.Out.When(x.ReadAt) + ", scrub"
}

func scrubText(x *shape.Copy) string {
	switch s := x.Scrub; {
	case x.DiskAway:
		return "disk away"
	case !x.Online:
		return "offline"
	case x.ScrubQueued():
		return "queued"
	case s == nil:
		return "on request"
	case s.Problem != nil:
		return "stuck: " + *s.Problem
	case !s.Running:
		return "periodic"
	case s.TotalBytes == 0:
		return "requested"
	default:
		return percent(float64(s.DoneBytes) / float64(s.TotalBytes))
	}
}
