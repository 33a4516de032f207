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
	for warning, want := range map[string]string{ByDigests: CodeByDigests, "1 entry" + LeftOut + `nas: "pipe"`: CodeLeftOut,
		`the name "a` + LeftOut + `b" is taken`: "", `the name "` + ByDigests + `" is taken`: ""} {
		if got := WarningCode(warning); got != want {
			t.Errorf("%q has the code %q, want %q", warning, got, want)
		}
	}
}
