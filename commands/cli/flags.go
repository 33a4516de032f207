package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/appliance/kit/input"
)

// Filters are the flags that list commands share. Each command registers the ones its route knows.
type Filters struct {
	State  string
	Agent  string
	Action string
	Since  string
	Limit  int
	Cursor string

	partial bool
	table   any // the *growingTable of an incremental Listing
}

// AddState adds --state, which takes one of states.
func (f *Filters) AddState(cmd *cobra.Command, states ...string) { f.AddStateOr(cmd, states, nil) }

// AddStateOr is AddState for a list that also takes the values of its JSON, which help does not name.
func (f *Filters) AddStateOr(cmd *cobra.Command, states, values []string) {
	cmd.Flags().Var(&OneOf{Into: &f.State, Words: states, Unlisted: values, IsState: true}, "state", "only this state: "+strings.Join(states, ", "))
	_ = cmd.RegisterFlagCompletionFunc("state", Words(states...))
}

// AddSince adds --since.
func (f *Filters) AddSince(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Since, "since", "", "only newer than this: an age (90s, 15m, 2h, 7d) or an ISO 8601 time (UTC without an offset)")
}

// AddLimit adds --limit.
func (f *Filters) AddLimit(cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.Limit, "limit", 50, "maximum number of rows; pages are fetched as needed")
}

// AddCursor adds --cursor.
func (f *Filters) AddCursor(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&f.Cursor, "cursor", "", usage)
}

// AddPartial adds --partial, which SearchPages reads.
func (f *Filters) AddPartial(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.partial, "partial", false, "do not search the whole history: show matches in the newest rows, and a cursor to continue")
}

// CheckLimit refuses a --limit that is out of range.
func (f *Filters) CheckLimit() error {
	if f.Limit < 1 || f.Limit > 1_000_000 {
		return Usagef("--limit: must be between 1 and 1000000, got %d", f.Limit)
	}
	return nil
}

// SinceTime parses --since; "" when it is not set.
func (f *Filters) SinceTime(now time.Time) (string, error) { return TimeBound("--since", f.Since, now) }

// rareFlag is the annotation of MarkRare.
const rareFlag = "rare"

// MarkRare leaves a flag to `help --all`, completion and the man pages.
func MarkRare(f *pflag.Flag) { f.Annotations = map[string][]string{rareFlag: nil} }

// IsRare reports whether MarkRare was called for the flag.
func IsRare(f *pflag.Flag) bool {
	_, rare := f.Annotations[rareFlag]
	return rare
}

// JSONFlag is a flag whose value is JSON of one kind: '[' for a list, '{' for an object. Its tokens are passed on as given.
type JSONFlag struct {
	Raw  json.RawMessage
	Kind byte
}

func (j *JSONFlag) String() string { return string(j.Raw) }

func (j *JSONFlag) Type() string {
	if j.Kind == '[' {
		return "json-list"
	}
	return "json-object"
}

func (j *JSONFlag) Set(text string) error {
	want := `a JSON object, such as '{"name":1}'`
	if j.Kind == '[' {
		want = "a JSON list, such as '[1,2]'"
	}
	data, err := input.JSON([]byte(text))
	if err != nil {
		return fmt.Errorf("must be %s; it %w", want, err)
	}
	if data = bytes.TrimSpace(data); data[0] != j.Kind {
		return fmt.Errorf("must be %s", want)
	}
	j.Raw = data
	return nil
}

// Value is the JSON, or null when the flag was not set.
func (j *JSONFlag) Value() json.RawMessage {
	if j.Raw == nil {
		return json.RawMessage("null")
	}
	return j.Raw
}

// Confirmation guards a destructive verb: --yes, or an answer on the terminal.
type Confirmation struct{ Yes bool }

// Add adds --yes.
func (c *Confirmation) Add(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&c.Yes, "yes", "y", false, "do not ask for confirmation")
}

// Ask returns nil if the user agrees. Without a terminal it requires --yes.
func (c *Confirmation) Ask(o *Options, question string) error {
	if c.Yes {
		return nil
	}
	question = OneLine(question)
	if !o.Stdio.InIsTerminal || o.Stdio.In == nil {
		return Usagef("%s Confirm with --yes.", question)
	}
	return o.askOn(o.Stdio.In, question)
}

// AskIfAttended lets a script go on unasked. Where stdin held the command's input, the controlling terminal is asked instead.
func (c *Confirmation) AskIfAttended(o *Options, stdinUsed bool, question string) error {
	if c.Yes || o.Stdio.InIsTerminal {
		return c.Ask(o, question)
	}
	if stdinUsed && o.Stdio.OpenTerminal != nil {
		if tty, err := o.Stdio.OpenTerminal(); err == nil {
			defer tty.Close()
			return o.askOn(tty, OneLine(question))
		}
	}
	return nil
}

func (o *Options) askOn(terminal io.Reader, question string) error {
	o.announceService()
	fmt.Fprintf(o.Stdio.Err, "%s [y/N] ", question)
	line, err := input.NewLines(terminal, 1024).Next()
	if err != nil && err != io.EOF {
		return fmt.Errorf("read confirmation: %w", err)
	}
	switch strings.ToLower(strings.TrimSpace(line)) {
	case "y", "yes":
		return nil
	}
	return Exitf(ExitFailed, "not confirmed, nothing changed")
}

// IfChanged is the value of a flag for an optional field: nil unless the user gave the flag.
func IfChanged[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}
