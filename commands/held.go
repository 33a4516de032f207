package commands

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newHeldCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "held",
		Short: "List, run or skip the work that is held after a restore",
		Long: `List, run or skip the work that is held after a restore.

A restored server does not know what happened after its backup. Scheduled runs, open commands, retries, evictions and purges that
came due before its start may have run already, so it holds them until you decide. Held work does not expire.

These commands cover all projects and the archive, unless you give --project.`,
		Example: `  signalbox held list
  signalbox held run 7d2a
  signalbox held skip --all`,
	}
	cmd.AddCommand(newHeldListCommand(opts),
		newHeldDecideCommand(opts, "run", "Run held work that has not happened yet",
			"Start the workers first: a command that no agent takes times out as usual."),
		newHeldDecideCommand(opts, "skip", "Skip held work that has happened already, or is not wanted",
			"Skipping a purge puts back what is still in the trash. A policy leaves a skipped eviction out until `policies retry`."))
	return cmd
}

// heldKindFlag adds --kind.
func heldKindFlag(cmd *cobra.Command, kind *string) {
	kinds := []string{"scheduled_run", "command", "bulk_retry", "rule_run", "eviction", "purge"}
	cmd.Flags().Var(&oneOf{kind, kinds}, "kind", "only this kind: "+strings.Join(kinds, ", "))
}

// fetchHeld reads the held work that --project and --kind leave.
func (o *options) fetchHeld(ctx context.Context, kind string) (*client, []shape.HeldItem, error) {
	c := o.newClient()
	var all shape.Held
	if err := c.get(ctx, "/held", nil, &all); err != nil {
		return nil, nil, err
	}
	return c, slices.DeleteFunc(all.Items, func(it shape.HeldItem) bool {
		return kind != "" && it.Kind != kind || o.project != "" && text(it.Project) != o.project
	}), nil
}

func (o *options) showHeld(items []shape.HeldItem) error {
	var rows [][]string
	for _, it := range items {
		rows = append(rows, []string{it.ID, it.Kind, dash(text(it.Project)), truncate.FitRunes(it.Name, 60), o.out.when(&it.DueAt),
			truncate.FitRunes(it.Detail, 120)})
	}
	return o.out.table([]string{"HELD", "KIND", "PROJECT", "NAME", "DUE", "DETAIL"}, rows)
}

func newHeldListCommand(opts *options) *cobra.Command {
	var kind string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List held work, earliest first",
		Example: `  signalbox held list
  signalbox held list --kind scheduled_run --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, items, err := opts.fetchHeld(cmd.Context(), kind)
			if err != nil {
				return err
			}
			return opts.print(newDoc("items", nonNil(items)).with("next_cursor", nil), func() error {
				if len(items) == 0 {
					opts.out.say("nothing is held")
					return nil
				}
				return opts.showHeld(items)
			})
		},
	}
	heldKindFlag(cmd, &kind)
	return cmd
}

func newHeldDecideCommand(opts *options, verb, short, long string) *cobra.Command {
	var (
		confirm confirmation
		kind    string
		all     bool
	)
	cmd := &cobra.Command{
		Use:   verb + " [ID...]",
		Short: short,
		Long:  short + ". An ID may be a unique prefix of at least 4 digits.\n" + long + "\nExit code 5 if some of it was refused.",
		Example: fmt.Sprintf(`  signalbox held %[1]s 7d2a
  signalbox held %[1]s --all --kind scheduled_run --yes`, verb),
		Args: func(_ *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return usagef("held %s takes either IDs or --all", verb)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, items, err := opts.fetchHeld(cmd.Context(), kind)
			if err == nil && !all {
				items, err = pickHeld(items, args)
			} else if err == nil && len(items) > 0 {
				err = confirm.ask(opts, fmt.Sprintf("%s%s %s?", strings.ToUpper(verb[:1]), verb[1:], heldSummary(items)))
			}
			if err != nil {
				return err
			}
			return opts.decideHeld(cmd.Context(), c, verb, items)
		},
	}
	confirm.add(cmd)
	heldKindFlag(cmd, &kind)
	cmd.Flags().BoolVar(&all, "all", false, "all held work, or all that matches --kind and --project")
	return cmd
}

// heldSummary counts the items by kind.
func heldSummary(items []shape.HeldItem) string {
	counts := map[string]int{}
	for _, it := range items {
		counts[strings.ReplaceAll(it.Kind, "_", " ")]++
	}
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, human.Plural(counts[kind], kind, strings.Replace(kind+"s", "retrys", "retries", 1)))
	}
	return strings.Join(parts, ", ")
}

// pickHeld finds the items that the arguments name.
func pickHeld(items []shape.HeldItem, args []string) (picked []shape.HeldItem, err error) {
	digits := func(id string) string { return strings.ToLower(strings.ReplaceAll(id, "-", "")) }
	for _, arg := range args {
		if len(digits(arg)) < 4 {
			return nil, usagef("%q: give at least 4 digits of an id from `signalbox held list`", arg)
		}
		var found shape.HeldItem
		var ids []string
		for _, it := range items {
			if strings.HasPrefix(digits(it.ID), digits(arg)) {
				found, ids = it, append(ids, it.ID)
			}
		}
		switch {
		case len(ids) == 0:
			return nil, notFound("nothing with the id %q is held; see `signalbox held list`", arg)
		case len(ids) > 1:
			return nil, ambiguous("held item", arg, ids)
		case !slices.Contains(picked, found):
			picked = append(picked, found)
		}
	}
	return picked, nil
}

// decideHeld sends the ids of what was listed, so that work which is held later is not decided unseen.
func (o *options) decideHeld(ctx context.Context, c *client, verb string, items []shape.HeldItem) error {
	total := shape.HeldDecided{Refused: []shape.HeldRefusal{}}
	for _, r := range shape.HeldRequests(items, verb) {
		var part shape.HeldDecided
		if err := c.post(ctx, r.Path, r.HeldSelection, &part); err != nil {
			if total.Decided > 0 {
				o.out.say("%d of %d were decided before this error", total.Decided, len(items))
			}
			return err
		}
		total.Decided, total.Refused = total.Decided+part.Decided, append(total.Refused, part.Refused...)
	}
	doc := newDoc("decided", total.Decided).with("refused", total.Refused)
	err := o.print(doc, o.out.line("%s %s", human.Plural(total.Decided, "item", "items"), map[string]string{"run": "released to run", "skip": "skipped"}[verb]))
	if err != nil {
		return err
	}
	for _, r := range total.Refused {
		o.out.say("%s %s: %s", r.ID, oneLine(r.Name), oneLine(r.Reason))
	}
	if n := len(total.Refused); n > 0 {
		return exitf(ExitConflict, "%s refused", human.Plural(n, "item was", "items were"))
	}
	return nil
}

// statusHeldRows is how much held work `status` lists.
const statusHeldRows = 20

// heldOfStatus reads the first held items, if the status says that there are any.
func heldOfStatus(ctx context.Context, c *client, s shape.Status) (first shape.Held, err error) {
	if slices.ContainsFunc(s.Attention, func(c shape.Concern) bool { return c.Trigger == "work_held" }) {
		err = c.get(ctx, "/held", bind.Values(shape.HeldQuery{Limit: statusHeldRows}), &first)
	}
	return first, err
}

func (o *options) showStatusHeld(first shape.Held) error {
	if len(first.Items) == 0 {
		return nil
	}
	o.out.text("")
	if err := o.showHeld(first.Items); err != nil {
		return err
	}
	if more := first.Total - len(first.Items); more > 0 {
		o.out.text("and %d more: signalbox held list", more)
	}
	return nil
}
