package console

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func TestSentencesOfTheArchiveInThePagesTerms(t *testing.T) {
	t.Parallel()
	const id = "01a2b009-4743-70a0-857c-717cd48ef66e"
	for text, want := range map[string]string{
		`file "a --copy" has 2 names; copy the bytes (--copy)`: `file "a --copy" has 2 names; copy the bytes (“` + labelCopyBytes + `”)`,
		"Daemon nas accepted execute_step VERIFY 7s ago.":      "Daemon nas accepted “Verify the copy” 7 s ago.",
		"Step MATERIALIZE runs (3 of 5).":                      "Step “Put in place” runs (3 of 5).",
		"Command close_job waits to be sent.":                  "Command “Close the job” waits to be sent.",
		"Control does not know this job":                       "The server does not know this job",
		"version control/a is rotten at control":               "version control/a is rotten at control",
		"nas must have a copy":                                 "there must be a copy on nas",
		"Nothing has moved since 3m2s ago.":                    "Nothing has moved for 3 min.",
		"last seen 26h0m9s ago, asked 7s ago":                  "last seen 26 h ago, asked 7 s ago",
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

// A preview's sentences are read from their source, since most need a torrent client or an old daemon to be said.
func TestNoPreviewNamesAFlag(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob("../../appliance/archive/control/preflight/*.go")
	flag, seen := regexp.MustCompile(`[ (]--[a-z]`), 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, literal := range quotedName.FindAllString(string(source), -1) {
			text, _ := strconv.Unquote(literal)
			if strings.HasSuffix(file, "_test.go") || !flag.MatchString(" "+text) || strings.Contains(text, "`") {
				continue
			}
			if seen++; flag.MatchString(" " + inPageTerms(text)) {
				t.Errorf("%s: pageTerms lacks the flag in %q", filepath.Base(file), text)
			}
		}
	}
	if seen == 0 {
		t.Error("no sentence with a flag was found")
	}
}

// The sentences about jobs are read from their source too: most need a daemon and the server to disagree.
func TestNoJobSpeaksOfControl(t *testing.T) {
	t.Parallel()
	control, seen := regexp.MustCompile(`(^| )[Cc]ontrol\b`), 0
	for _, part := range []string{"job", "decide", "preflight", "inventory", "command"} {
		files, _ := filepath.Glob("../../appliance/archive/control/" + part + "/*.go")
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(source)) {
				for _, literal := range quotedName.FindAllString(line, -1) {
					text, _ := strconv.Unquote(literal)
					if strings.HasSuffix(file, "_test.go") || !strings.Contains(text, " ") || !control.MatchString(text) || strings.Contains(text, "control char") {
						continue
					}
					if seen++; control.MatchString(inPageTerms(text)) {
						t.Errorf("%s: namesControl does not find it in %q", filepath.Base(file), text)
					}
				}
			}
		}
	}
	if seen == 0 {
		t.Error("no sentence about control was found")
	}
}

func TestNowSaysServerForControl(t *testing.T) {
	t.Parallel()
	l := concernLine{Concern: shape.Concern{Of: new("job"), Detail: new("control and the daemons disagree")}}
	if l.sayServer(); *l.Detail != "the server and the daemons disagree" {
		t.Error(*l.Detail)
	}
}

func TestHeldDecisionsFitTheJob(t *testing.T) {
	t.Parallel()
	j := shape.JobDetail{Job: shape.Job{State: "manual", Operation: "transfer", EvictAfter: true}, Participants: []shape.Participant{{Daemon: "attic"}}}
	if resume := heldDecisions(j)[0]; resume.Barred != "" || !strings.Contains(resume.Files, "trash") {
		t.Errorf("resuming a move: %+v", resume)
	}
	j.Participants[0].Reported.Raw = json.RawMessage(`{"state":"failed"}`)
	if resume := heldDecisions(j)[0]; resume.Barred != "The job has ended on attic." {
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
