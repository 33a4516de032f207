package commands

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// upTo begins a statement that has the numbers 1 to n in n(i).
func upTo(n int) string {
	return fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) `, n)
}

func TestNoListIsCutInSilence(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Mint("web-1")
	s.Mint("web-2")
	s.Do(http.MethodPost, "/projects/default/schedules", map[string]any{"name": "nightly", "engine": "celery", "task_name": "job",
		"kind": "cron", "expression": "0 3 1 1 *"}, http.StatusCreated, nil)
	s.Stop()
	now := s.Now().UnixMicro()
	s.Write(upTo(600)+`INSERT INTO archive_alerts (kind, detail, raised_at, last_at, cleared_at) SELECT 'placeholder', '', ?1, ?1, ?1 FROM n`, now)
	s.Write(upTo(1001)+`INSERT INTO sign_in_sessions (id, kind, source_ip, user_agent, created_at, last_seen_at, expires_at)
		SELECT randomblob(16), 'local', '', '', ?1, ?1, ?1 + 3600000000 FROM n`, now)
	s.Write(upTo(5001)+`INSERT INTO archive_jobs (id, operation, title, request, state, created_at, ended_at)
		SELECT unhex(printf('%08x%024x', i, 0)), 1, 'job ' || i, '{}', 90, ?1, ?1 FROM n`, now)
	s.Write(upTo(21)+`INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, status, scheduled_for, fired_at)
		SELECT randomblob(16), randomblob(16), schedule_no, project_no, 'trigger', 'delivered', ?1, ?1 FROM n, schedules`, now)
	s.Write(upTo(1000)+`INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, status, scheduled_for, fired_at, acked_at, finished_at)
		SELECT randomblob(16), randomblob(16), schedule_no, project_no, 'trigger', 'acked_success', ?1, ?1, ?1, ?1 FROM n, schedules`, now+1)
	s.Restart()

	for _, c := range []struct {
		line  string
		lines int // of the output; 0: any
		says  string
	}{
		{"agents list --limit 1", 2, "there are more"},
		{"agents list --limit 1 --json", 0, "there are more"},
		{"audit list --limit 1", 2, "there are more; raise --limit, or continue with --cursor "},
		{"jobs list", 51, "there are more"},
		{"daemons alerts list --all --limit 550", 551, "there are more"},
		{"daemons alerts list --all --limit 600", 601, ""},
		{"sessions list", 1002, ""},
		{"schedules show nightly", 0, "and more: signalbox fires list"},
	} {
		var out, talk bytes.Buffer
		stdio := cli.Stdio{Out: &out, Err: &talk, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
		code := Execute(t.Context(), strings.Fields(c.line), stdio, cli.Assets{})
		lines := strings.Count(out.String(), "\n")
		if code != 0 || lines != cmp.Or(c.lines, lines) || !strings.Contains(out.String()+talk.String(), c.says) || c.says == "" && talk.Len() > 0 {
			t.Errorf("%s: exit code %d, %d lines, stderr %q", c.line, code, lines, &talk)
		}
	}
	var oldest shape.Matches
	if s.Do(http.MethodGet, "/archive/resolve?kind=job&text=00000001", nil, http.StatusOK, &oldest); len(oldest.Matches) != 1 {
		t.Errorf("the oldest job by the start of its id: %+v", oldest)
	}
}
