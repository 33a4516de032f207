package term

import (
	"slices"
	"testing"
)

func TestSayKeepsPartsApart(t *testing.T) {
	step := Part{Text: "VERIFY", Kind: KindStep, Value: "verify"}
	s := Say("%s: step %s has failed %d times.", "100%s", step, 2).As("failed").Then(Say(" %s", step))
	want := []Part{{Text: "100%s: step "}, step, {Text: " has failed 2 times."}, {Text: " "}, step}
	if s.Code != "failed" || !slices.Equal(s.Parts, want) || s.String() != "100%s: step VERIFY has failed 2 times. VERIFY" {
		t.Errorf("%#v", s)
	}
}

func TestTheNameOfAFileGivesAWarningNoCode(t *testing.T) {
	for warning, want := range map[string]string{byDigests: CodeByDigests, "1 entry" + leftOut + `nas: "pipe"`: CodeLeftOut,
		`the name "a` + leftOut + `b" is taken`: "", `the name "` + byDigests + `" is taken`: ""} {
		if got := WarningCodes([]string{warning}, nil)[0]; got != want {
			t.Errorf("%q has the code %q, want %q", warning, got, want)
		}
	}
}

func TestStoredCodesDoNotDependOnWording(t *testing.T) {
	var l Sentences
	l.AddAs(CodeLeftOut, "1 entry is skipped")
	l.Add(byDigests)
	if got := WarningCodes(l.Texts(), l.Codes()); !slices.Equal(got, []string{CodeLeftOut, ""}) {
		t.Errorf("codes %q", got)
	}
}

func TestBriefOmitsAsides(t *testing.T) {
	s := Say("no room%s", Aside("; it is tried again in 5s"))
	if s.Brief() != "no room" || s.String() != "no room; it is tried again in 5s" || WaitReason(s.String()) != s.Brief() {
		t.Errorf("%q is shortened to %q", s, s.Brief())
	}
}

func TestRewordedHintsKeepTheirValue(t *testing.T) {
	for text, want := range map[string]string{
		"(signalbox copies mend)":           Mend,
		"(signalbox copies repair)":         Mend,
		"`signalbox copies mend CONTENT`":   MendContent,
		"`signalbox copies repair CONTENT`": MendContent,
	} {
		if parts := ParseStored("first " + text); len(parts) != 3 || parts[1] != (Part{Text: text, Kind: KindHint, Value: want}) {
			t.Errorf("%s: %+v", text, parts)
		}
	}
}
