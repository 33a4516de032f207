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
	if s.Brief() != "no room" || s.String() != "no room; it is tried again in 5s" || WaitReason(s.String()) != s.Brief() {
		t.Errorf("%q is shortened to %q", s, s.Brief())
	}
}

func TestWarningsWithoutACodeGetThatOfTheirWording(t *testing.T) {
	const leftOut = "1 entry will be left out and will stay at daemon nas"
	warnings := []string{leftOut + `: "pipe"`, `the name "` + leftOut + `" is odd`, leftOut, "3 symbolic links are left out"}
	if got := WarningCodes(warnings, []string{"", "", "other"}); !slices.Equal(got, []string{CodeLeftOut, "", "other", "symlinks_left_out"}) {
		t.Errorf("codes %q", got)
	}
}

// These texts are in users' databases. If one fails, add it to releasedHints.
func TestStoredHintsAreStillFound(t *testing.T) {
	with := map[string]string{}
	for _, hint := range Hints {
		with[hint] = "!"
	}
	for _, text := range []string{" (--leave-out, leave_out)", "--copy", "--copy (policies.stage_methods: copy_sparse)", "--allow-library-links",
		"--allow-unchecked", "DROP: --accept-drop --leave-stopped", "--leave-stopped", "--leave-stopped, activation LEAVE_STOPPED",
		"--start starts it", "copy without --evict-after", "use signalbox jobs refresh with --evict-after", "with signalbox jobs evict",
		" (signalbox jobs refresh)", "(signalbox jobs restore)", "(signalbox copies mend)", "(signalbox copies repair)", "(signalbox copies scrub)",
		"`signalbox policies retry NAME`", "`signalbox copies mend CONTENT`", "`signalbox copies repair CONTENT`"} {
		if got, want := ReplaceHints(UpdateWording(`"`+text+`" `+text), with), `"`+text+`" !`; got != want {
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
