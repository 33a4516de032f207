package services

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/store"
	"signalbox/transport/s3/s3test"
)

const heartbeatToken = "s3cr3t-of-the-monitor"

// monitor receives heartbeats.
type monitor struct {
	*httptest.Server
	requests atomic.Int64
	refuses  atomic.Bool
}

func newMonitor(t *testing.T) *monitor {
	m := &monitor{}
	m.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.RequestURI() == "/api/push/"+heartbeatToken+"?status=up" {
			m.requests.Add(1)
		}
		if m.refuses.Load() {
			http.Error(w, r.URL.String(), http.StatusNotFound)
		}
	}))
	t.Cleanup(m.Close)
	return m
}

func (m *monitor) start(t *testing.T, opts ...appliancetest.Option) *appliancetest.Server {
	return appliancetest.Start(t, append(opts, appliancetest.WithFakeClock(noon), appliancetest.WithConfig(func(c *config.Config) {
		c.Server.HeartbeatURL = config.NewSecret(m.URL + "/api/push/" + heartbeatToken + "?status=up")
	}))...)
}

// passMinutes returns when the background work has seen the new time.
func passMinutes(s *appliancetest.Server, n int) {
	for range n {
		s.Clock.Advance(time.Minute)
	}
	s.Clock.Advance(0)
}

func (m *monitor) wantInThreeMinutes(t *testing.T, s *appliancetest.Server, want int64, when string) {
	t.Helper()
	before := m.requests.Load()
	passMinutes(s, 3)
	if got := m.requests.Load() - before; got != want {
		t.Errorf("%s: %d heartbeats in three minutes, want %d", when, got, want)
	}
}

// addRule makes a rule with a channel of the same name, and returns the rule's path.
func addRule(t *testing.T, s *appliancetest.Server, name, trigger string) string {
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	var channel, rule struct{ ID string }
	s.Do("POST", project+"/notifications/channels", map[string]any{"name": name, "kind": "webhook",
		"settings": map[string]any{"url": receiver.URL}}, 201, &channel)
	s.Do("POST", project+"/notifications/rules", map[string]any{"name": name, "trigger": trigger, "group_seconds": 10,
		"channels": []string{channel.ID}}, 201, &rule)
	return project + "/notifications/rules/" + rule.ID
}

func TestAHeartbeatNeedsACommitAndWorkingChecks(t *testing.T) {
	t.Parallel()
	m := newMonitor(t)
	s := m.start(t)
	m.wantInThreeMinutes(t, s, 3, "all is well")

	s.Faults.FailCommits(appliancetest.ErrDatabase)
	m.wantInThreeMinutes(t, s, 0, "commits fail")
	s.Faults.FailCommits(nil)
	m.wantInThreeMinutes(t, s, 3, "commits work again")

	unreadable := s.DatabasePath() + string(store.AuditBroken)
	testkit.NoError(t, os.Symlink(unreadable, unreadable))
	m.wantInThreeMinutes(t, s, 0, "a check fails")
	testkit.NoError(t, os.Remove(unreadable))
	m.wantInThreeMinutes(t, s, 3, "the check works again")
}

func TestARehearsalSendsNoHeartbeat(t *testing.T) {
	t.Parallel()
	m := newMonitor(t)
	s := m.start(t)
	s.Stop()
	testkit.NoError(t, os.WriteFile(filepath.Join(s.Config.DataDir, config.RehearsalFile), nil, 0o600))
	s.Restart()
	m.wantInThreeMinutes(t, s, 0, "in a rehearsal")
}

func TestAReplacedServerSendsNoHeartbeat(t *testing.T) {
	t.Parallel()
	m, mock := newMonitor(t), s3test.Mock(t)
	s := m.start(t, appliancetest.WithConfig(func(c *config.Config) { c.Offsite = mock.Config() }))
	s.Stop()
	key := testkit.Must(os.ReadFile(filepath.Join(s.Config.DataDir, offsite.KeyFile)))
	bucket := testkit.Must(offsite.Open(s.Config.Offsite, secret.NewText(strings.TrimSpace(string(key)))))
	defer bucket.Close()
	testkit.Must(bucket.Claim(t.Context(), t.TempDir(), s.Now()))
	s.Restart()
	m.wantInThreeMinutes(t, s, 0, "replaced")
	s.Do("POST", "/backups/offsite/take-over", nil, 200, nil)
	s.Eventually("a heartbeat after the take-over", func() bool {
		passMinutes(s, 1)
		return m.requests.Load() > 0
	})
}

func TestFailingHeartbeatsAreListedWithoutTheURL(t *testing.T) {
	t.Parallel()
	m := newMonitor(t)
	log := testkit.Must(os.Create(filepath.Join(t.TempDir(), "log")))
	defer log.Close()
	s := m.start(t, appliancetest.WithLog(log))
	addRule(t, s, "all", "needs_attention")
	m.refuses.Store(true)
	passMinutes(s, 2)
	awaitTitles(t, s)
	passMinutes(s, 3)
	m.Close() // Go's own error for this quotes the URL
	passMinutes(s, 1)
	_, status := s.Admin("GET", "/status", nil)
	if !bytes.Contains(status, []byte("the monitor does not accept connections")) {
		t.Errorf("the status is %s", status)
	}
	_, report := s.Admin("GET", "/doctor/machine", nil)
	s.Stop()
	for _, text := range [][]byte{status, report, testkit.Must(os.ReadFile(log.Name())), testkit.Must(os.ReadFile(s.DatabasePath()))} {
		if bytes.Contains(text, []byte(heartbeatToken)) {
			t.Errorf("the URL is in %.200q", text)
		}
	}
}

// crash ends a server so that it records nothing of its stop, and starts it again after the time.
func crash(s *appliancetest.Server, away time.Duration) {
	s.Faults.FailCommits(appliancetest.ErrDatabase)
	s.Signal()
	_ = s.Ended()
	s.Faults.FailCommits(nil)
	s.Clock.Advance(away)
	s.Restart()
}

func TestAnUncleanStopAndACrashLoopAreReportedAtOnceAndEndWithTheTotal(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(noon))
	addRule(t, s, "all", "needs_attention")
	addRule(t, s, "trouble", "system_trouble")
	s.Do("POST", project+"/rules", `{"name":"trouble","trigger":"system_trouble","action":"notify","channels":["trouble"]}`, 201, nil)
	want := func(subjects ...string) {
		t.Helper()
		passMinutes(s, 2)
		got := s.Text(`SELECT coalesce(group_concat(subject, '; '), '') FROM notifications WHERE body ->> '$.data.condition' = 'unclean_stop'`)
		if got != strings.Join(subjects, "; ") {
			t.Fatalf("sent %q, want %q", got, subjects)
		}
	}
	s.Restart()
	want()

	s.NewProject("last-write")
	crash(s, 40*time.Minute)
	const first = "[default] Signalbox stopped unexpectedly and was down for up to 40m"
	want(first)
	text := s.Text(`SELECT body ->> '$.text' FROM notifications WHERE body ->> '$.data.condition' = 'unclean_stop'`)
	if !strings.HasSuffix(text, "in its log and the system's.\n") {
		t.Errorf("the text ends with fields: %q", text)
	}
	if n := s.Count(`SELECT count(*) FROM automation_runs`); n > 0 {
		t.Errorf("an automation rule acted %d times", n)
	}

	wantLast := func(messages int, text string) {
		t.Helper()
		passMinutes(s, 2)
		got := s.Text(`SELECT group_concat(subject, '; ') FROM notifications WHERE body ->> '$.data.condition' = 'unclean_stop'`)
		if strings.Count(got, "Signalbox") != messages || !strings.Contains(got, text) {
			t.Fatalf("sent %q, want %d messages and %q", got, messages, text)
		}
	}
	crash(s, time.Minute)
	want(first)
	crash(s, time.Minute)
	wantLast(2, "keeps crashing: it has stopped unexpectedly 3 times so far")

	for range 5 {
		crash(s, time.Minute)
	}
	s.Restart()
	wantLast(2, "3 times")
	passMinutes(s, 9)
	wantLast(3, "Resolved: Signalbox has run for 10m after it stopped unexpectedly 8 times")
	if n := s.Count(`SELECT count(*) FROM notifications WHERE trigger = 'resolved'`); n != 1 {
		t.Errorf("%d all-clears", n)
	}
	crash(s, time.Minute)
	wantLast(4, "in all; [default] Signalbox stopped unexpectedly")
}
