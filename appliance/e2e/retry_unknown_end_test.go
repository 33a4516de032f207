package e2e

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestEveryRetryWarnsOfTasksWithoutAKnownEnd(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	s.Stop()
	db := plainSQLite(t, s.DatabasePath())
	_, err := db.Exec(`INSERT INTO tasks (id, project_no, engine, task_id, name, priority, state, started_at, created_at, updated_at)
		SELECT unhex('00' || hex(randomblob(15))), 1, 'celery', key, 'charge', 'normal', value ->> 0, (value ->> 1) * ?1, ?1, ?1
		FROM json_each('{"began": ["unknown", 1], "began-too": ["unknown", 1], "unseen": ["unknown", null], "waits": ["pending", null],
		"failed": ["failure", 1]}')`, s.Now().Add(-time.Minute).UnixMicro())
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	s.Restart()
	m := s.Mint("warned")
	settle(t, dial(t, s.With(m, retrier)))
	says := func(what, text, want string) {
		t.Helper()
		if !strings.Contains(text, want) || want == "" && text != "" {
			t.Errorf("%s: %.400q, want %q", what, text, want)
		}
	}
	const all = "3 tasks have no known end and may have run: 2 were seen to start, and 1 was never seen starting."
	for state, want := range map[string]string{
		"unknown": all,
		"pending": "1 task has no known end and may have run: 1 was never seen starting.",
		"failure": "",
	} {
		says("the preview of "+state, previewOfCharges(s, state).Warning, want)
	}

	a := newAccessRig(t, s)
	a.apiKey("root", "local", `"role":"admin"`)
	a.alsoInTheConsole("root")
	says("the dialog", a.want(http.StatusOK, "root", "GET /console/p/default/tasks/celery/began/retry"), "was seen to start")

	for id, want := range map[string]string{"began": "was seen to start", "unseen": "may not have run at all"} {
		_, body := s.Admin(http.MethodPost, "/projects/default/commands/retry-task", withAgent(m, map[string]any{"engine": "celery", "task_id": id}))
		says("the retry of "+id, string(body), want)
	}

	_, list := s.Admin(http.MethodGet, "/projects/default/tasks?state=may_not_have_run", nil)
	if !strings.Contains(string(list), `"unseen"`) || strings.Contains(string(list), `"began`) {
		t.Errorf("tasks that may not have run: %.400s", list)
	}
}

func previewOfCharges(s *appliancetest.Server, state string) (plan shape.BulkPlan) {
	body := map[string]any{"dry_run": true, "filter": map[string]any{"state": state, "name": "charge"}}
	s.Do(http.MethodPost, "/projects/default/bulk-retry-requests", body, http.StatusOK, &plan)
	return plan
}
