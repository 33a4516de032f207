package console

import (
	"slices"
	"testing"

	"signalbox/appliance/term"
)

// The sentences are none that the server says: only their codes and parts may count.
func TestAJobIsToldByCodesAndParts(t *testing.T) {
	t.Parallel()
	server, step := term.Part{Text: "x", Kind: term.KindServer}, term.Part{Text: "x", Kind: term.KindStep, Value: "verify"}
	closing := term.Part{Text: "x", Kind: term.KindDaemonCommand, Value: "close_job"}
	age := term.Part{Text: "x", Kind: term.KindAge, Value: "3m2s"}
	waits, attic := term.Say("Waits.").As("client_offline"), term.Say("No attic.").As(term.CodeOffline)
	detail := term.Say("gone").As(term.CodeWaitDetail)
	for _, c := range []struct {
		summary term.Sentence
		story   []term.Sentence
		want    []string
	}{
		{waits, []term.Sentence{detail, term.Say("Other."), attic, term.Say("No nas.").As(term.CodeOffline)}, []string{"No attic. No nas.", "Other."}},
		{waits, []term.Sentence{detail, term.Say("Then.").As(term.CodeReturnsTo)}, []string{"Waits.", "Gone."}},
		{term.Say("Held by %s.", server).As("manual"), []term.Sentence{term.Say("Side.").As(term.CodeSide), attic}, []string{"Held by the server.", "No attic."}},
		{term.Say("Kept.").As("retention"), []term.Sentence{term.Say("%s sent %s, %s %s.", server, step, closing, age)},
			[]string{jobSummaries["retention"], "The server sent “Verify the copy”, “Close the job” 3 min ago."}},
	} {
		w := tellJob(c.summary, c.story)
		if got := append([]string{w.Summary}, w.Story...); !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
