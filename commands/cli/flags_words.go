package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// OneOf is a flag that takes one of some words, or nothing.
type OneOf struct {
	Into  *string
	Words []string
	// Unlisted are further words that it takes, but does not offer.
	Unlisted []string
	// IsState also takes a state as a table shows it, with its reason, and by its name in another list.
	IsState bool
}

// OneOfVar adds such a flag, and completes its words.
func OneOfVar(cmd *cobra.Command, into *string, name string, words []string, usage string) {
	cmd.Flags().Var(&OneOf{Into: into, Words: words}, name, usage)
	_ = cmd.RegisterFlagCompletionFunc(name, Words(words...)) // it exists
}

func (f *OneOf) String() string {
	if f.Into == nil {
		return ""
	}
	return *f.Into
}

func (f *OneOf) Type() string { return "word" }

func (f *OneOf) Set(text string) error {
	word := f.Match(text)
	if text != "" && word == "" {
		return fmt.Errorf("must be one of %s", strings.Join(f.Words, ", "))
	}
	*f.Into = word
	return nil
}

// Match returns the word that the text stands for, or "".
func (f *OneOf) Match(text string) string {
	words := slices.Concat(f.Words, f.Unlisted)
	if !f.IsState {
		return spelledAs(words, text)
	}
	if word := MatchState(words, text); word != "" {
		return word
	}
	if end := strings.IndexAny(text, "(:,"); end > 0 {
		return MatchState(words, text[:end])
	}
	return ""
}

// sameStates are the names that one state has in different lists.
var sameStates = [][]string{
	{"failed", "failure"},
	{"succeeded", "success", "completed"},
	{"running", "started"},
	{"cancelled", "canceled"},
	{"timeout", "timed_out"},
}

// MatchState returns the one of the states that selects exactly what the text says, or "". Of "started (lost)" that is lost.
func MatchState(states []string, text string) string {
	if _, reason, ok := strings.Cut(text, "("); ok {
		text = strings.TrimSuffix(reason, ")")
	}
	if state := spelledAs(states, text); state != "" {
		return state
	}
	for _, names := range sameStates {
		i := slices.IndexFunc(states, func(state string) bool { return slices.Contains(names, state) })
		if i >= 0 && spelledAs(names, text) != "" {
			return states[i]
		}
	}
	return ""
}

// spelledAs finds the text among the words, whatever its case and whether spaces, hyphens or underscores part it.
func spelledAs(words []string, text string) string {
	plain := strings.NewReplacer("-", "_", " ", "_").Replace
	for _, word := range words {
		if strings.EqualFold(plain(word), plain(strings.TrimSpace(text))) {
			return word
		}
	}
	return ""
}
