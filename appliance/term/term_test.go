package term

import (
	"slices"
	"testing"
	"time"
)

func TestSayKeepsPartsApart(t *testing.T) {
	step := Part{Text: "VERIFY", Kind: KindStep, Value: "verify"}
	s := Say("%s: step %s has failed %d times.", "100%s", step, 2).As("failed").Then(Say(" %s", step))
	want := []Part{{Text: "100%s: step "}, step, {Text: " has failed 2 times."}, {Text: " "}, step}
	if s.Code != "failed" || !slices.Equal(s.Parts, want) || s.String() != "100%s: step VERIFY has failed 2 times. VERIFY" {
		t.Errorf("%#v", s)
	}
}

func TestBriefOmitsAsides(t *testing.T) {
	s := Say("no room%s", Aside("; it is tried again in 5s"))
	if s.Brief() != "no room" || s.String() != "no room; it is tried again in 5s" {
		t.Errorf("%q is shortened to %q", s, s.Brief())
	}
}

func TestHintsAreFoundOutsideQuotes(t *testing.T) {
	with := map[string]string{}
	for _, hint := range Hints {
		with[hint] = "!"
	}
	for _, text := range Hints {
		if got, want := ReplaceHints(`"`+text+`" `+text, with), `"`+text+`" !`; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTimeIsReadBack(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, d := range []time.Duration{0, time.Minute, -time.Millisecond, -time.Hour, 72 * time.Hour} {
		text := Time(now.Add(d), now)
		if parts := ParseMarkup(text); len(parts) != 3 || parts[1].Kind != KindTime || parts[1].Text != text {
			t.Errorf("%s: %+v", text, parts)
		}
	}
}

func TestAHintThatNamesItsPolicyStaysAHint(t *testing.T) {
	named := NamePolicy(`"NAME": use `+RefreshPolicy, "fotos.2")
	if want := "\"NAME\": use `signalbox policies update fotos.2 --refresh --enable`"; named != want {
		t.Errorf("got %s, want %s", named, want)
	}
	if got := ReplaceHints(named, map[string]string{RefreshPolicy: "the button"}); got != `"NAME": use the button` {
		t.Errorf("got %s", got)
	}
}

func TestAHintThatNamesItsContentStaysAHint(t *testing.T) {
	named := NameContent("try "+RepairContent, "tree:9d717a7867cb")
	if want := "try `signalbox copies repair tree:9d717a7867cb`"; named != want {
		t.Errorf("got %s, want %s", named, want)
	}
	if got := ReplaceHints(named, map[string]string{RepairContent: "the button"}); got != "try the button" {
		t.Errorf("got %s", got)
	}
}
