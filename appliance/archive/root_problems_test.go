package archive

import (
	"errors"
	"strings"
	"testing"
)

func TestEachRootSurvivesTheLimitOfAHeartbeat(t *testing.T) {
	text := JoinRootProblems([]error{errors.New("root photos (/mnt/a): " + strings.Repeat("x", 500)),
		errors.New("root docs: there is no directory /mnt/b; mount its disk")}, 200)
	got := SplitRootProblems(text)
	if len(text) > 200 || len(got) != 2 || got[0].ID != "photos" || got[1].ID != "docs" || !strings.HasSuffix(got[1].Text, "mount its disk") {
		t.Errorf("%q gives %+v", text, got)
	}
}
