package console

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/term"
	"signalbox/transport/api/shape"
)

func TestSentencesOfTheArchiveInThePagesTerms(t *testing.T) {
	t.Parallel()
	const id = "01a2b009-4743-70a0-857c-717cd48ef66e"
	for text, want := range map[string]string{
		`file "a --copy" has 2 names; copy the bytes (--copy)`: `file "a --copy" has 2 names; copy the bytes (“` + labelCopyBytes + `”)`,
		"job " + id + " has it; `signalbox x job " + id + "`":  "job [" + id + "] has it; {signalbox x job " + id + "}",
	} {
		got := ""
		for _, p := range archiveProse(inPageTerms(text)) {
			if got += p.Text; p.Code != "" {
				got += "{" + p.Code + "}"
			} else if p.Job != "" {
				got += "[" + p.Job + "]"
			}
		}
		if got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}

var stringLiteral = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// literalsIn are the quoted texts of the product's files that match.
func literalsIn(t *testing.T, pattern string) (texts []string) {
	t.Helper()
	files, _ := filepath.Glob("../../appliance/archive/" + pattern)
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(source)) {
			for _, literal := range stringLiteral.FindAllString(line, -1) {
				text, _ := strconv.Unquote(literal)
				texts = append(texts, text)
			}
		}
	}
	if len(texts) == 0 {
		t.Fatalf("no text was found in %s", pattern)
	}
	return texts
}

// A preview's sentences are read from their source, since most need a torrent client or an old daemon to be said.
func TestNoPreviewNamesAFlagOrACommand(t *testing.T) {
	t.Parallel()
	forTerminal := regexp.MustCompile(`(^|[ (])--[a-z]|signalbox [a-z]`)
	for _, text := range literalsIn(t, "control/preflight/*.go") {
		if forTerminal.MatchString(text) {
			t.Errorf("%q must take its flag or command from package term", text)
		}
	}
	for _, text := range term.Hints {
		if _, ok := pageTerms[text]; !ok {
			t.Errorf("pageTerms lacks %q", text)
		}
	}
}

func TestHeldDecisionsFitTheJob(t *testing.T) {
	t.Parallel()
	j := shape.JobDetail{Job: shape.Job{State: "manual", Operation: "transfer", EvictAfter: true}, Decisions: []shape.JobDecision{{Name: "resume"}}}
	if all := jobDecisions(j); len(all) != 1 || all[0].Barred != "" || !strings.Contains(all[0].Files, "trash") {
		t.Errorf("resuming a move: %+v", all)
	}
	j.Decisions[0].Barred, j.Decisions[0].Daemon = new("ended"), new("attic")
	if resume := jobDecisions(j)[0]; resume.Barred != "The job has ended on attic." {
		t.Errorf("resuming what has ended: %+v", resume)
	}
}

func TestANewJobBeginsWithACopyThatHasARoute(t *testing.T) {
	t.Parallel()
	routes := []shape.Route{{ID: "up"}, {ID: "out"}}
	routes[0].Source.DaemonID, routes[0].Target.DaemonID = "nas", "attic"
	routes[1].Source.DaemonID, routes[1].Target.DaemonID = "nas", "offsite"
	if what, route := firstTrip(options("attic/1", "nas/2"), routes, true); what != "nas/2" || route != "out" {
		t.Errorf("%s by %s", what, route)
	}
}
