package cli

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

// SetupsHelp is for each command that ends a key or a user.
const SetupsHelp = `What they created or changed stays active: notification channels and rules, schedules, bulk retries, pending commands, archive
policies, batches, jobs and routes, workers, room agents and users. An automation rule that they saved last stops itself when it
next fires. All of it is listed, and on a terminal you are asked whether to disable it. In a script, use --also-disable. Run the
command again at any time to see what is left.`

// DisableOffer lists what a key or a user has set up, and disables as much of it as --also-disable or the terminal says.
type DisableOffer struct {
	kinds   []string                 // of the flag
	NoAsk   bool                     // --yes
	Concern func(s shape.Setup) bool // nil: everything that is listed
	offered map[string]bool          // ids that were listed for another key already
}

// Add adds --also-disable.
func (d *DisableOffer) Add(cmd *cobra.Command) {
	cmd.Flags().Var(d, "also-disable", "disable what they set up, without asking: all, none, or kinds such as schedule,policy")
	_ = cmd.RegisterFlagCompletionFunc("also-disable", Words(disableWords()...))
}

func disableWords() []string {
	words := []string{"all", "none"}
	for _, k := range maker.Kinds() {
		words = append(words, string(k))
	}
	return words
}

func (d *DisableOffer) String() string { return strings.Join(d.kinds, ",") }
func (d *DisableOffer) Type() string   { return "kinds" }

func (d *DisableOffer) Set(text string) error {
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

// Flagged reports whether --also-disable names anything to disable.
func (d *DisableOffer) Flagged() bool { return len(d.kinds) > 0 && d.kinds[0] != "none" }

func (d *DisableOffer) wants(s shape.Setup) bool {
	return slices.Contains(d.kinds, "all") || slices.Contains(d.kinds, s.Kind)
}

// OfferResult is what is left after an offer.
type OfferResult struct {
	left     *shape.Setups // nil: it could not be listed
	disabled []shape.Setup
	Err      error // what was asked for is not done in full
}

// Run never keeps a key from being revoked: unless something was to be disabled, a failure is only a warning. path is that of
// the key or user.
func (d *DisableOffer) Run(ctx context.Context, o *Options, c *Client, path string) (r OfferResult) {
	var left shape.Setups
	if err := c.Get(ctx, path+"/setups", nil, &left); err != nil {
		o.Out.Say("warning: What they set up stays active, and could not be listed: %v. To see it, run this command again as an admin.", err)
		if d.Flagged() {
			r.Err = Exitf(ExitFailed, "nothing that they set up was disabled")
		}
		return r
	}
	d.keep(&r, left)
	wants := d.wants
	asks := len(d.kinds) == 0 && !d.NoAsk && !o.JSON && o.Stdio.InIsTerminal && o.Stdio.In != nil && slices.ContainsFunc(r.left.Items, canDisable)
	if asks {
		o.sayStillActive(r.left)
		var chosen []string
		if chosen, r.Err = o.askWhichSetups(r.left.Items); len(chosen) == 0 {
			return r
		}
		wants = func(s shape.Setup) bool { return slices.Contains(chosen, s.ID) }
	}
	r.Err = d.disable(ctx, c, path, &r, wants)
	if !o.JSON {
		for _, s := range r.disabled {
			o.Out.Say("%s %s: %s", s.KindText(), OneLine(s.Name), doneWords[s.Action])
			if s.Kind == string(maker.Person) {
				o.Out.Say("  What they set up stays active: signalbox users setups %s", s.ID)
			}
		}
		o.sayStillActive(r.left)
	}
	failed := len(slices.DeleteFunc(slices.Clone(r.left.Items), func(s shape.Setup) bool { return !wants(s) }))
	switch {
	case r.Err != nil:
	case failed > 0:
		r.Err = Exitf(ExitFailed, "%s could not be disabled", human.Count(uint64(failed), "item"))
	case r.left.Hidden > 0 && d.Flagged():
		r.Err = Exitf(ExitFailed, "what you may not see was not disabled")
	}
	return r
}

func (d *DisableOffer) keep(r *OfferResult, left shape.Setups) {
	if d.Concern != nil {
		left.Items = slices.DeleteFunc(left.Items, func(s shape.Setup) bool { return !d.Concern(s) })
	}
	offered := func(s shape.Setup) bool { return d.offered[s.ID] }
	left.Items, left.Unknown = slices.DeleteFunc(left.Items, offered), slices.DeleteFunc(left.Unknown, offered)
	r.left, r.disabled = &left, append(r.disabled, left.Disabled...)
}

// RunEach is Run for several keys, with one result. What two of them share is offered once.
func (d DisableOffer) RunEach(ctx context.Context, o *Options, c *Client, paths []string) OfferResult {
	all, complete := OfferResult{left: &shape.Setups{}}, true
	d.offered = map[string]bool{}
	for _, path := range paths {
		r := d.Run(ctx, o, c, path)
		all.disabled, all.Err = append(all.disabled, r.disabled...), cmp.Or(all.Err, r.Err)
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

// OutlivesRevocation is false for what ends with the key that made it.
func OutlivesRevocation(s shape.Setup) bool {
	return !slices.Contains([]maker.Kind{maker.APIKey, maker.RegistrationKey, maker.Invitation}, maker.Kind(s.Kind))
}

// disable goes on until everything that is wanted has been tried, since a policy or a move may start a job meanwhile. Requests
// are small, so that each is answered in time.
func (d *DisableOffer) disable(ctx context.Context, c *Client, path string, r *OfferResult, wants func(shape.Setup) bool) error {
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
		if err := c.Post(ctx, path+"/setups/disable", shape.DisableSetups{IDs: shape.UUIDs(ids)}, &left); err != nil {
			return err
		}
		d.keep(r, left)
	}
}

func canDisable(s shape.Setup) bool { return s.Blocked == nil }

var doneWords = map[string]string{"disable": "disabled", "cancel": "cancelled", "revoke": "revoked", "remove": "removed",
	"rotate": "key invalidated; roomagents rotate gives it a new one", "restore": "is being restored from the trash"}

// askWhichSetups returns the ids that the user chooses.
func (o *Options) askWhichSetups(items []shape.Setup) (ids []string, err error) {
	lines := input.NewLines(o.Stdio.In, 1024)
	ask := func(question string) string {
		fmt.Fprint(o.Stdio.Err, question)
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
			(all || slices.Contains([]string{"y", "yes"}, ask(fmt.Sprintf("%s %s: %s? [y/N] ", s.KindText(), OneLine(s.Name), s.Effect())))) {
			ids = append(ids, s.ID)
		}
	}
	if err != nil {
		return nil, err
	}
	return ids, nil
}

func (o *Options) sayStillActive(left *shape.Setups) {
	if len(left.Items) > 0 {
		o.Out.Say("Set up by %s and still active:", OneLine(cmp.Or(left.Name, "this key")))
	}
	for _, s := range left.Items {
		o.Out.Say("  %s %s: %s", s.KindText(), OneLine(s.Name), EndCommand(s))
		next := "disabling will " + s.Effect()
		if s.Action == string(maker.Disable) {
			next = ""
		}
		if why := cmp.Or(s.Error, s.Blocked); why != nil {
			next = "not disabled: " + *why
		}
		o.Out.Say("    %s", OneLine(strings.Join(slices.DeleteFunc([]string{s.Detail, o.makerText(s), next}, func(t string) bool {
			return t == ""
		}), "; ")))
	}
	if len(left.Unknown) > 0 {
		o.Out.Say("Creator unknown, because they are older than the audit log. Check these yourself:")
	}
	for _, s := range left.Unknown {
		o.Out.Say("  %s %s: %s", s.KindText(), OneLine(s.Name), EndCommand(s))
	}
	o.sayHidden(left.Hidden)
}

func (o *Options) sayHidden(n int) {
	if n > 0 {
		o.Out.Say("warning: %s could not be listed, because you lack the permission. Run this command again as an admin.",
			human.Count(uint64(n), "more item"))
	}
}

func (o *Options) makerText(s shape.Setup) string {
	if s.By == nil {
		return "unknown"
	}
	verb := "changed"
	if s.By.Created {
		verb = "created"
	}
	line := verb + " by " + s.By.Who()
	if l := s.LastChangedBy; l != nil {
		line += ", last changed by " + l.Who() + " " + o.Out.Relative(&l.At)
	}
	return line
}

var setupGroups = map[maker.Kind]string{
	maker.APIKey: "apikeys", maker.RegistrationKey: "roomagents keys", maker.Invitation: "invitations",
	maker.Channel: "notifications channels", maker.NotificationRule: "notifications rules", maker.AutomationRule: "rules",
	maker.Broker: "brokers", maker.Schedule: "schedules", maker.BulkRetry: "bulk-retries", maker.Command: "commands",
	maker.Policy: "policies", maker.Batch: "batches", maker.Job: "jobs", maker.Route: "routes",
	maker.Worker: "agents", maker.RoomAgent: "roomagents", maker.RoomGrant: "roomagents grants", maker.Person: "users",
	maker.Bridge: "bridges",
}

// EndCommand is the command that ends one thing.
func EndCommand(s shape.Setup) string {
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
		out[i] = printedSetup{s, EndCommand(s)}
		out[i].Kind = strings.ReplaceAll(s.Kind, "_", " ")
	}
	return out
}

// Finish writes the command's JSON, if that is asked for, and returns the outcome.
func (r OfferResult) Finish(o *Options, own Document) error {
	if !o.JSON {
		return r.Err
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
	doc := own.With("still_working", active).With("unknown_maker", unknown).With("hidden", hidden).
		With("disabled", printedSetups(r.disabled))
	return cmp.Or(o.Print(doc, nil), r.Err)
}

// NewSetupsCommand lists what a key or a user has set up, and changes nothing. list is the route that has it.
func NewSetupsCommand(opts *Options, arg, whose, example, list string, find Finder[*Client, string]) *cobra.Command {
	return &cobra.Command{
		Use:     "setups " + arg,
		Short:   "List what " + whose + " created or changed that is still active",
		Example: "  " + example,
		RunE: RunOn(opts, find, func(ctx context.Context, c *Client, id string, _ []string) error {
			var left shape.Setups
			if err := c.Get(ctx, APIPath(list, id, "setups"), nil, &left); err != nil {
				return err
			}
			if opts.JSON {
				return OfferResult{left: &left}.Finish(opts, nil)
			}
			var rows [][]string
			for _, s := range slices.Concat(left.Items, left.Unknown) {
				rows = append(rows, []string{s.KindText(), s.Name, Dash(Text(s.Project)), Dash(s.Detail), opts.makerText(s), s.ID})
			}
			defer opts.sayHidden(left.Hidden)
			return opts.Out.Table([]string{"KIND", "NAME", "PROJECT", "DETAIL", "MAKER", "ID"}, rows)
		}),
	}
}
