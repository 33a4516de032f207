package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func TestAnUpdateSaysWhatBecomesOfDueRuns(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(unlimited))
	in := func(d time.Duration) string { return s.Now().Add(d).Format(time.RFC3339) }
	var made shape.Schedule
	s.Do("POST", periodicAt, map[string]any{"name": "n", "engine": "celery", "kind": "clocked", "expression": in(time.Hour),
		"task_name": "a.b", "catch_up": "fire_one_missed"}, http.StatusCreated, &made)
	at := periodicAt + "/" + made.ID
	postpone := func(d time.Duration, parts ...string) {
		t.Helper()
		var written shape.WrittenSchedule
		s.Do("PATCH", at, map[string]any{"expression": in(d)}, http.StatusOK, &written)
		for _, part := range parts {
			if !strings.Contains(strings.Join(written.Warnings, " "), part) {
				t.Errorf("%q lacks %q", written.Warnings, part)
			}
		}
	}
	s.Do("POST", at+"/trigger", nil, http.StatusOK, nil)
	postpone(2*time.Hour, "1 run came due already", "schedules disable "+made.ID+" --withdraw")

	ws := dial(t, s.Mint("worker").Config)
	sent := command(t, ws)
	postpone(3*time.Hour, "1 run was sent to an agent already", "tasks cancel")

	answer(t, ws, agentwire.TypeCommandResult, sent.ID, agentclient.ResultPayload(true, `{"task_id":"t"}`, ""))
	postpone(4*time.Hour, "may be queued or under way", "tasks cancel")
}
