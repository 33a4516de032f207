package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/maker"
	"signalbox/transport/api/shape"
)

// setupsHelp is for each command that ends a key or a user.
const setupsHelp = `What they created or changed stays active: notification channels and rules, schedules, bulk retries, pending commands, archive
policies, batches, jobs and routes, workers, room agents and users. An automation rule that they saved last stops itself when it
next fires. All of it is listed, and on a terminal you are asked whether to disable it. In a script, use --also-disable. Run the
command again at any time to see what is left.`

// disableOffer lists what a key or a user has set up, and disables as much of it as --also-disable or the terminal says.
type disableOffer struct {
	kinds   []string                 // of the flag
	noAsk   bool                     // --yes
	concern func(s shape.Setup) bool // nil: everything that is listed
	offered map[string]bool          // ids that were listed for another key already
}

func (d *disableOffer) add(cmd *cobra.Command) {
	cmd.Flags().Var(d, "also-disable", "disable what they set up, without asking: all, none, or kinds such as schedule,policy")
	_ = cmd.RegisterFlagCompletionFunc("also-disable", cobra.FixedCompletions(disableWords(), cobra.ShellCompDirectiveNoFileComp))
}

func disableWords() []string {
	words := []string{"all", "none"}
	for _, k := range maker.Kinds() {
		words = append(words, string(k))
	}
	return words
}

func (d *disableOffer) String() string { return strings.Join(d.kinds, ",") }
func (d *disableOffer) Type() string   { return "kinds" }

func (d *disableOffer) Set(text string) error {
	for word := range strings.SplitSeq(text, ",") {
		word = strings.NewReplacer("-", "_", " ", "_").Replace(strings.ToLower(strings.TrimSpace(word)))
		if !slices.Contains(disableWords(), word) {
			return fmt.Errorf("each must be one of %s", strings.Join(disableWords(), ", "))
		}
		d.kinds = append(d.kinds, word)
	}
	if len(d.kinds) > 1 && slices.Contains(d.kinds, "none") {
		return fmt.Errorf("none cannot be combined with other values")
	}
	return nil
}

func (d *disableOffer) flagged() bool { return len(d.kinds) > 0 && d.kinds[0] != "none" }

func (d *disableOffer) wants(s shape.Setup) bool {
	return slices.Contains(d.kinds, "all") || slices.Contains(d.kinds, s.Kind)
}

// offerResult is what is left after an offer.
type offerResult struct {
	left     *shape.Setups // nil: it could not be listed
	disabled []shape.Setup
	err      error // what was asked for is not done in full
}

// run never keeps a key from being revoked: unless something was to be disabled, a failure is only a warning. path is that of
// the key or user.
func (d *disableOffer) run(ctx context.Context, o *options, c *client, path string) (r offerResult) {
	var left shape.Setups
	if err := c.get(ctx, path+"/setups", nil, &left); err != nil {
		o.out.say("warning: What they set up stays active, and could not be listed: %v. To see it, run this command again as an admin.", err)
		if d.flagged() {
			r.err = exitf(ExitFailed, "nothing that they set up was disabled")
		}
		return r
	}
	d.keep(&r, left)
	wants := d.wants
	asks := len(d.kinds) == 0 && !d.noAsk && !o.json && o.stdio.InIsTerminal && o.stdio.In != nil && slices.ContainsFunc(r.left.Items, canDisable)
	if asks {
		o.sayStillActive(r.left)
		var chosen []string
		if chosen, r.err = o.askWhichSetups(r.left.Items); len(chosen) == 0 {
			return r
		}
		wants = func(s shape.Setup) bool { return slices.Contains(chosen, s.ID) }
	}
	r.err = d.disable(ctx, c, path, &r, wants)
	if !o.json {
		for _, s := range r.disabled {
			o.out.say("%s %s: %s", s.KindText(), oneLine(s.Name), doneWords[s.Action])
			if s.Kind == string(maker.Person) {
				o.out.say("  What they set up stays active: signalbox people setups %s", s.ID)
			}
		}
		o.sayStillActive(r.left)
	}
	failed := len(slices.DeleteFunc(slices.Clone(r.left.Items), func(s shape.Setup) bool { return !wants(s) }))
	switch {
	case r.err != nil:
	case failed > 0:
		r.err = exitf(ExitFailed, "%s could not be disabled", human.Count(uint64(failed), "item"))
	case r.left.Hidden > 0 && d.flagged():
		r.err = exitf(ExitFailed, "what you may not see was not disabled")
	}
	return r
}

func (d *disableOffer) keep(r *offerResult, left shape.Setups) {
	if d.concern != nil {
		left.Items = slices.DeleteFunc(left.Items, func(s shape.Setup) bool { return !d.concern(s) })
	}
	offered := func(s shape.Setup) bool { return d.offered[s.ID] }
	left.Items, left.Unknown = slices.DeleteFunc(left.Items, offered), slices.DeleteFunc(left.Unknown, offered)
	r.left, r.disabled = &left, append(r.disabled, left.Disabled...)
}

// runEach is run for several keys, with one result. What two of them share is offered once.
func (d disableOffer) runEach(ctx context.Context, o *options, c *client, paths []string) offerResult {
	all, complete := offerResult{left: &shape.Setups{}}, true
	d.offered = map[string]bool{}
	for _, path := range paths {
		r := d.run(ctx, o, c, path)
		all.disabled, all.err = append(all.disabled, r.disabled...), cmp.Or(all.err, r.err)
		if r.left == nil {
			complete = false
			continue
		}
		all.left.Add(*r.left)
		for _, s := range slices.Concat(r.left.Items, r.left.Unknown) {
			d.offered[s.ID] = true
		}
	}
	if !complete && len(all.left.Items) == 0 {
		all.left = nil
	}
	return all
}

// outlivesRevocation is false for what ends with the key that made it.
func outlivesRevocation(s shape.Setup) bool {
	return !slices.Contains([]maker.Kind{maker.APIKey, maker.RegistrationKey, maker.Invitation}, maker.Kind(s.Kind))
}

// disable goes on until everything that is wanted has been tried, since a policy or a move may start a job meanwhile. Requests
// are small, so that each is answered in time.
func (d *disableOffer) disable(ctx context.Context, c *client, path string, r *offerResult, wants func(shape.Setup) bool) error {
	const perRequest = 100
	tried := map[string]*string{} // with the error, which only one response has
	for {
		var ids []string
		for i, s := range r.left.Items {
			if why, seen := tried[s.ID]; seen {
				tried[s.ID] = cmp.Or(s.Error, why)
				r.left.Items[i].Error = tried[s.ID]
			} else if wants(s) && canDisable(s) && len(ids) < perRequest {
				ids, tried[s.ID] = append(ids, s.ID), nil
			}
		}
		if len(ids) == 0 {
			return nil
		}
		var left shape.Setups
		if err := c.post(ctx, path+"/setups/disable", shape.DisableSetups{IDs: shape.UUIDs(ids)}, &left); err != nil {
			return err
		}
		d.keep(r, left)
	}
}

func canDisable(s shape.Setup) bool { return s.Blocked == nil }

var doneWords = map[string]string{"disable": "disabled", "cancel": "cancelled", "revoke": "revoked", "remove": "removed",
	"rotate": "key invalidated; roomagents rotate gives it a new one", "restore": "is being restored from the trash"}

// askWhichSetups returns the ids that the user chooses.
func (o *options) askWhichSetups(items []shape.Setup) (ids []string, err error) {
	lines := input.NewLines(o.stdio.In, 1024)
	ask := func(question string) string {
		fmt.Fprint(o.stdio.Err, question)
		line, unread := lines.Next()
		if unread != nil && unread != io.EOF {
			err = fmt.Errorf("read answer: %w", unread)
		}
		return strings.ToLower(strings.TrimSpace(line))
	}
	answer := ask("Disable them? [a]ll, [c]hoose, [N]one: ")
	all := slices.Contains([]string{"a", "all", "y", "yes"}, answer)
	if !all && answer != "c" && answer != "choose" {
		return nil, err
	}
	for _, s := range items {
		if canDisable(s) && err == nil &&
			(all || slices.Contains([]string{"y", "yes"}, ask(fmt.Sprintf("%s %s: %s? [y/N] ", s.KindText(), oneLine(s.Name), s.Effect())))) {
			ids = append(ids, s.ID)
		}
	}
	if err != nil {
		return nil, err
	}
	return ids, nil
}

func (o *options) sayStillActive(left *shape.Setups) {
	if len(left.Items) > 0 {
		o.out.say("Set up by %s and still active:", oneLine(cmp.Or(left.Name, "this key")))
	}
	for _, s := range left.Items {
		o.out.say("  %s %s: %s", s.KindText(), oneLine(s.Name), endCommand(s))
		next := "disabling will " + s.Effect()
		if s.Action == string(maker.Disable) {
			next = ""
		}
		if why := cmp.Or(s.Error, s.Blocked); why != nil {
			next = "not disabled: " + *why
		}
		o.out.say("    %s", oneLine(strings.Join(slices.DeleteFunc([]string{s.Detail, o.makerText(s), next}, func(t string) bool { return t == "" }), "; ")))
	}
	if len(left.Unknown) > 0 {
		o.out.say("Creator unknown, because they are older than the audit log. Check these yourself:")
	}
	for _, s := range left.Unknown {
		o.out.say("  %s %s: %s", s.KindText(), oneLine(s.Name), endCommand(s))
	}
	o.sayHidden(left.Hidden)
}

func (o *options) sayHidden(n int) {
	if n > 0 {
		o.out.say("warning: %s could not be listed, because you lack the permission. Run this command again as an admin.",
			human.Count(uint64(n), "more item"))
	}
}

func (o *options) makerText(s shape.Setup) string {
	if s.By == nil {
		return "unknown"
	}
	verb := "changed"
	if s.By.Created {
		verb = "created"
	}
	line := verb + " by " + s.By.Who()
	if l := s.LastChangedBy; l != nil {
		line += ", last changed by " + l.Who() + " " + o.out.relative(&l.At)
	}
	return line
}

var setupGroups = map[maker.Kind]string{
	maker.APIKey: "apikeys", maker.RegistrationKey: "roomagents keys", maker.Invitation: "invitations",
	maker.Channel: "notifications channels", maker.NotificationRule: "notifications rules", maker.AutomationRule: "rules",
	maker.Broker: "brokers", maker.Schedule: "schedules", maker.BulkRetry: "bulk-retries", maker.Command: "commands",
	maker.Policy: "policies", maker.Batch: "batches", maker.Job: "jobs", maker.Route: "routes",
	maker.Worker: "agents", maker.RoomAgent: "roomagents", maker.RoomGrant: "roomagents grants", maker.Person: "people",
}

// endCommand is the command that ends one thing.
func endCommand(s shape.Setup) string {
	kind, verb := maker.Kind(s.Kind), s.Action
	if kind == maker.RoomAgent { // rotate alone would leave its WebSocket open
		verb = "delete"
	}
	line := "signalbox " + setupGroups[kind] + " " + verb + " " + s.ID
	if kind == maker.Schedule {
		line += " --withdraw"
	}
	if s.Project != nil && kind != maker.APIKey && kind != maker.Invitation && kind != maker.RoomGrant {
		line += " --project " + *s.Project
	}
	return line
}

// printedSetup is a Setup in a command's JSON, whose kinds were released with spaces.
type printedSetup struct {
	shape.Setup
	EndCommand string `json:"end_command"`
}

func printedSetups(list []shape.Setup) []printedSetup {
	out := make([]printedSetup, len(list))
	for i, s := range list {
		out[i] = printedSetup{s, endCommand(s)}
		out[i].Kind = strings.ReplaceAll(s.Kind, "_", " ")
	}
	return out
}

// finish writes the command's JSON, if that is asked for, and returns the outcome.
func (r offerResult) finish(o *options, own document) error {
	if !o.json {
		return r.err
	}
	// Scripts take an empty still_working for "nothing is left", so it is null when the caller cannot tell.
	var active, unknown []printedSetup
	hidden := 0
	if l := r.left; l != nil {
		if unknown, hidden = printedSetups(l.Unknown), l.Hidden; len(l.Items) > 0 || hidden == 0 {
			active = printedSetups(l.Items)
		}
	}
	o.sayHidden(hidden)
	doc := own.with("still_working", active).with("unknown_maker", unknown).with("hidden", hidden).
		with("disabled", printedSetups(r.disabled))
	return cmp.Or(o.print(doc, nil), r.err)
}

// newSetupsCommand lists what a key or a user has set up, and changes nothing. find returns the path of the argument.
func newSetupsCommand(opts *options, arg, whose, example string, find func(*cobra.Command, string) (*client, string, error)) *cobra.Command {
	return &cobra.Command{
		Use:     "setups " + arg,
		Short:   "List what " + whose + " created or changed that is still active",
		Example: "  " + example,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, path, err := find(cmd, args[0])
			if err != nil {
				return err
			}
			var left shape.Setups
			if err := c.get(cmd.Context(), path+"/setups", nil, &left); err != nil {
				return err
			}
			if opts.json {
				return offerResult{left: &left}.finish(opts, nil)
			}
			var rows [][]string
			for _, s := range slices.Concat(left.Items, left.Unknown) {
				rows = append(rows, []string{s.KindText(), s.Name, dash(text(s.Project)), dash(s.Detail), opts.makerText(s), s.ID})
			}
			defer opts.sayHidden(left.Hidden)
			return opts.out.table([]string{"KIND", "NAME", "PROJECT", "DETAIL", "MAKER", "ID"}, rows)
		},
	}
}
