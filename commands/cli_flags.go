package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/input"
)

// filters are the flags that list commands share. Each command registers the ones its route knows.
type filters struct {
	state  string
	agent  string
	action string
	since  string
	limit  int
	cursor string

	partial bool
}

func (f *filters) addState(cmd *cobra.Command, states ...string) {
	cmd.Flags().Var(&oneOf{into: &f.state, words: states}, "state", "only this state: "+strings.Join(states, ", "))
	_ = cmd.RegisterFlagCompletionFunc("state", cobra.FixedCompletions(states, cobra.ShellCompDirectiveNoFileComp))
}

func (f *filters) addAgent(cmd *cobra.Command, o *options) {
	cmd.Flags().StringVar(&f.agent, "agent", "", "only this agent: name, id or unique id prefix")
	_ = cmd.RegisterFlagCompletionFunc("agent", o.completeAgents())
}

func (f *filters) addAction(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.action, "action", "", "only this action, such as retry_task")
	_ = cmd.RegisterFlagCompletionFunc("action", cobra.FixedCompletions(actionNames(), cobra.ShellCompDirectiveNoFileComp))
}

func (f *filters) addSince(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.since, "since", "", "only newer than this: an age (90s, 15m, 2h, 7d) or an ISO 8601 time (UTC without an offset)")
}

func (f *filters) addLimit(cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.limit, "limit", 50, "maximum number of rows; pages are fetched as needed")
}

func (f *filters) addCursor(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&f.cursor, "cursor", "", usage)
}

func (f *filters) addPartial(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.partial, "partial", false, "do not search the whole history: show matches in the newest rows, and a cursor to continue")
}

func (f *filters) checkLimit() error {
	if f.limit < 1 || f.limit > 1_000_000 {
		return usagef("--limit: must be between 1 and 1000000, got %d", f.limit)
	}
	return nil
}

// sinceTime parses --since; "" when it is not set.
func (f *filters) sinceTime(now time.Time) (string, error) { return timeBound("--since", f.since, now) }

// oneOf is a flag that takes one of some words, or nothing.
type oneOf struct {
	into  *string
	words []string
}

func (f *oneOf) String() string {
	if f.into == nil {
		return ""
	}
	return *f.into
}

func (f *oneOf) Type() string { return "word" }

func (f *oneOf) Set(text string) error {
	if text != "" && !slices.Contains(f.words, text) {
		return fmt.Errorf("must be one of %s", strings.Join(f.words, ", "))
	}
	*f.into = text
	return nil
}

// jsonFlag is a flag whose value is JSON of one kind: '[' for a list, '{' for an object. Its tokens are passed on as given.
type jsonFlag struct {
	raw  json.RawMessage
	kind byte
}

func (j *jsonFlag) String() string { return string(j.raw) }

func (j *jsonFlag) Type() string {
	if j.kind == '[' {
		return "json-list"
	}
	return "json-object"
}

func (j *jsonFlag) Set(text string) error {
	want := `a JSON object, such as '{"name":1}'`
	if j.kind == '[' {
		want = "a JSON list, such as '[1,2]'"
	}
	data, err := input.JSON([]byte(text))
	if err != nil {
		return fmt.Errorf("must be %s; it %w", want, err)
	}
	if data = bytes.TrimSpace(data); data[0] != j.kind {
		return fmt.Errorf("must be %s", want)
	}
	j.raw = data
	return nil
}

// value is the JSON, or null when the flag was not set.
func (j *jsonFlag) value() json.RawMessage {
	if j.raw == nil {
		return json.RawMessage("null")
	}
	return j.raw
}

// confirmation guards a destructive verb: --yes, or an answer on the terminal.
type confirmation struct{ yes bool }

func (c *confirmation) add(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "do not ask for confirmation")
}

func (c *confirmation) ask(o *options, question string) error {
	if c.yes {
		return nil
	}
	question = oneLine(question)
	if !o.stdio.InIsTerminal || o.stdio.In == nil {
		return usagef("%s Confirm with --yes.", question)
	}
	return o.askOn(o.stdio.In, question)
}

// askIfAttended lets a script go on unasked. Where stdin held the command's input, the controlling terminal is asked instead.
func (c *confirmation) askIfAttended(o *options, stdinUsed bool, question string) error {
	if c.yes || o.stdio.InIsTerminal {
		return c.ask(o, question)
	}
	if stdinUsed && o.stdio.OpenTerminal != nil {
		if tty, err := o.stdio.OpenTerminal(); err == nil {
			defer tty.Close()
			return o.askOn(tty, oneLine(question))
		}
	}
	return nil
}

func (o *options) askOn(terminal io.Reader, question string) error {
	o.announceService()
	fmt.Fprintf(o.stdio.Err, "%s [y/N] ", question)
	line, err := input.NewLines(terminal, 1024).Next()
	if err != nil && err != io.EOF {
		return fmt.Errorf("read confirmation: %w", err)
	}
	switch strings.ToLower(strings.TrimSpace(line)) {
	case "y", "yes":
		return nil
	}
	return exitf(ExitFailed, "not confirmed, nothing changed")
}

// ifChanged is the value of a flag for an optional field: nil unless the user gave the flag.
func ifChanged[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}
