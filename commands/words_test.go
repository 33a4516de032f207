package commands

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/archive"
	"signalbox/commands/cli"
)

// onScreen runs a command and returns all that it printed, with single spaces.
func onScreen(t *testing.T, s *appliancetest.Server, args ...string) string {
	t.Helper()
	var said bytes.Buffer
	stdio := cli.Stdio{Out: &said, Err: &said, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
	if code := Execute(t.Context(), args, stdio, cli.Assets{}); code != cli.ExitOK {
		t.Fatalf("%q: exit code %d: %s", args, code, &said)
	}
	return strings.Join(strings.Fields(said.String()), " ")
}

func TestBothKindsOfLostTasksAreShownAsLost(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Stop()
	s.Write(`INSERT INTO tasks (id, project_no, engine, task_id, name, priority, state, started_at, lost_run, lost_at, lost_reason, created_at, updated_at)
		SELECT randomblob(16), 1, 'celery', key, 'job', 'normal', 'started', ?1, ?1, iif(value IS NULL, NULL, ?1), value, ?1, ?1
		FROM json_each('{"t-died":"worker_restarted","t-away":"worker_gone","t-runs":null}')`, s.Now().UnixMicro())
	s.Restart()

	taken := func(out string) string {
		return strings.Join(slices.DeleteFunc([]string{"t-died", "t-away", "t-runs"}, func(id string) bool { return !strings.Contains(out, id) }), " ")
	}
	for state, want := range map[string]struct{ listed, retried string }{
		"lost":                   {"t-died t-away", "t-died"}, // a task whose outcome is unknown may still run
		"all_lost":               {"t-died t-away", "t-died t-away"},
		"lost (worker died)":     {"t-died", "t-died"},
		"lost (outcome unknown)": {"t-away", "t-away"},
		"orphaned":               {"t-away", "t-away"},
	} {
		if got := taken(onScreen(t, s, "tasks", "list", "--state", state)); got != want.listed {
			t.Errorf("--state %q lists %q, want %q", state, got, want.listed)
		}
		if got := taken(onScreen(t, s, "bulk-retries", "start", "--dry-run", "--state", state)); got != want.retried {
			t.Errorf("--state %q retries %q, want %q", state, got, want.retried)
		}
	}
	for line, want := range map[string]string{
		"tasks list":               "t-died job lost (worker died)",
		"tasks show t-away":        "lost (outcome unknown)",
		"tasks show t-runs":        "priority: unknown",
		"tasks count":              "started 1 lost 2 total 3",
		"tasks count --state lost": "lost 2 total 2",
	} {
		if got := onScreen(t, s, strings.Fields(line)...); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in %q", line, want, got)
		}
	}
	onScreen(t, s, "tasks", "settle", "t-died")
	if got := onScreen(t, s, "tasks", "show", "t-died"); !strings.Contains(got, "lost (worker died) (settled)") {
		t.Errorf("a settled task: %q", got)
	}
}

func TestAPolicysItemsAreDoneOrBlocked(t *testing.T) {
	r := newPolicyRig(t, "app/a")
	r.policies(createPolicy, "", false)
	r.Eventually("the copy", func() bool {
		return strings.Contains(onScreen(t, r.Server, "policies", "show", "p", "--rescan"), "0 blocked, 0 due, 0 waiting, 1 done")
	})
	for verdict, listed := range map[string]bool{"done": true, "blocked": false} {
		if got := onScreen(t, r.Server, "policies", "show", "p", "--verdict", verdict); strings.Contains(got, "NEXT STEP") != listed {
			t.Errorf("--verdict %s: %s", verdict, got)
		}
	}
}

func TestAShownVerdictSelectsAllThatItStandsFor(t *testing.T) {
	for word, want := range map[string]string{"unverified": "unproven unread", "unread": "unread", "corrupt": "rotten", "rotten": "rotten"} {
		if got, err := archive.ChosenVerdicts([]string{word}, false); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s selects %q, want %q: %v", word, got, want, err)
		}
	}
}
