package commands

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

// beforeEachBulkStart returns a data directory whose socket leads to the server, and calls do before it passes on a start.
func beforeEachBulkStart(t *testing.T, s *appliancetest.Server, do func()) (dataDir string) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "localhost"})
	proxy.Transport = &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(s.Config.DataDir, "signalbox.sock"))
	}}
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if strings.HasSuffix(r.URL.Path, "/bulk-retry-requests") && !bytes.Contains(body, []byte(`"dry_run":true`)) {
			do()
		}
		proxy.ServeHTTP(w, r)
	}))
	dataDir = t.TempDir()
	front.Listener.Close()
	front.Listener = testkit.Must(net.Listen("unix", filepath.Join(dataDir, "signalbox.sock")))
	front.Start()
	t.Cleanup(front.Close)
	return dataDir
}

func TestBulkStartWhileTasksFail(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flags         string
		failed, later int // before the command, and one before each start
		code, retried int
	}{
		"one more":   {"--yes", 101, 1, cli.ExitOK, 102},
		"past 100":   {"--yes", 100, 1, cli.ExitOK, 101},
		"ever more":  {"--yes", 101, 9, cli.ExitOK, 103},
		"with a key": {"--yes --idempotency-key k", 101, 2, cli.ExitOK, 103},
		"a count":    {"--yes --count 101", 101, 1, cli.ExitConflict, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := appliancetest.Start(t)
			m := s.Mint("web")
			s.Stop()
			s.Write(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1 + ?2)
				INSERT INTO tasks (id, project_no, engine, task_id, name, priority, state, finished_at, created_at, updated_at)
				SELECT randomblob(16), 1, 'celery', 't' || i, 'pay', 'normal', iif(i <= ?1, 'failure', 'pending'), iif(i <= ?1, ?3, NULL), ?3, ?3 FROM n`,
				c.failed, c.later, s.Now().UnixMicro())
			s.Restart()
			s.CeleryWorker(m, "w@vm")
			broker := s.ListenToCelery()
			s.Eventually("the events", func() bool { return s.Count(`SELECT count(*) FROM event_streams WHERE state = 'listening'`) == 1 })
			failed := c.failed
			dataDir := beforeEachBulkStart(t, s, func() {
				if failed == c.failed+c.later {
					return
				}
				failed++
				broker.Publish("w@vm", "task-failed", map[string]any{"uuid": fmt.Sprint("t", failed), "exception": "OSError()"})
				s.Eventually("the failure", func() bool { return s.Count(`SELECT count(*) FROM tasks WHERE state = 'failure'`) == failed })
			})

			var out bytes.Buffer
			stdio := cli.Stdio{Out: &out, Err: &out, Env: []string{"SIGNALBOX_DATA_DIR=" + dataDir}}
			code := Execute(t.Context(), strings.Fields("bulk-retries start --name pay "+c.flags), stdio, cli.Assets{})
			if retried := s.Count(`SELECT coalesce(sum(total), 0) FROM bulk_retries`); code != c.code || retried != c.retried {
				t.Errorf("exit code %d with %d tasks, want %d with %d:\n%s", code, retried, c.code, c.retried, &out)
			}
		})
	}
}
