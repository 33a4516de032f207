package services

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
)

// coverage is the part of GET /attention that says what an empty list rests on.
type coverage struct {
	Watched    []struct{ Text string }
	NotWatched []struct {
		Kind     string
		Projects []string
	} `json:"not_watched"`
}

func (c coverage) watched() string {
	var parts []string
	for _, w := range c.Watched {
		parts = append(parts, w.Text)
	}
	return strings.Join(parts, ", ")
}

func (c coverage) gaps() (gaps []string) {
	for _, g := range c.NotWatched {
		gaps = append(gaps, strings.Join(append([]string{g.Kind}, g.Projects...), " "))
	}
	return gaps
}

func awaitGaps(t *testing.T, s *appliancetest.Server, want ...string) (c coverage) {
	t.Helper()
	defer func() { t.Logf("watched: %s; not watched: %q", c.watched(), c.gaps()) }()
	s.Eventually("not watched: "+strings.Join(want, "; "), func() bool {
		c = coverage{}
		s.Do("GET", "/attention", nil, 200, &c)
		return slices.Equal(c.gaps(), want)
	})
	return c
}

func TestAllClearSaysWhatIsWatched(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	awaitGaps(t, s, "alerts", "heartbeat") // nothing about task queues, which are not in use
	rule := addRule(t, s, "all", "needs_attention")
	awaitGaps(t, s, "heartbeat")

	s.NewProject("staging")
	s.CeleryWorker(s.MintIn("staging", "web"), "celery@one")
	c := awaitGaps(t, s, "beat staging", "broker staging", "heartbeat")
	if !strings.HasPrefix(c.watched(), "1 worker, ") || strings.Contains(c.watched(), "daemon") {
		t.Errorf("watched: %s", c.watched())
	}
	s.Do("POST", "/projects/staging/schedules",
		`{"name":"nightly","engine":"celery","task_name":"a","kind":"cron","expression":"0 4 * * *"}`, 201, nil)
	s.Do("PATCH", rule, `{"is_enabled":false}`, 200, nil)
	c = awaitGaps(t, s, "alerts", "beat staging", "broker staging", "heartbeat")
	if !strings.Contains(c.watched(), "1 schedule") {
		t.Errorf("watched: %s", c.watched())
	}

	status, body := callAs(t, s, keyOfDefault(s), "GET", "/attention", "")
	if status != 200 || strings.Contains(body, "staging") || strings.Contains(body, "worker") || strings.Contains(body, "heartbeat") {
		t.Errorf("a key of another project gets %d %s", status, body)
	}
}

func TestABrokerIsNotWatchedUntilItsFirstEvent(t *testing.T) {
	t.Parallel()
	s := newMonitor(t).start(t)
	addRule(t, s, "all", "needs_attention")
	broker := s.ListenToCelery()
	awaitGaps(t, s, "events default", "beat default")
	s.Eventually("the worker", func() bool {
		broker.Publish("celery@one", "worker-heartbeat", map[string]any{"freq": 2.0, "active": 0, "processed": 0})
		s.Clock.Advance(time.Second)
		return s.Count(`SELECT count(*) FROM workers`) > 0
	})
	awaitGaps(t, s, "beat default")

	broker.Publish("celery@one", "task-received", map[string]any{"uuid": "a", "name": "job"})
	s.Eventually("the task", func() bool {
		s.Clock.Advance(time.Second)
		return s.Count(`SELECT count(*) FROM tasks`) == 1
	})
	awaitGaps(t, s, "beat default", "sent default")
	broker.Publish("app", "task-sent", map[string]any{"uuid": "b", "name": "job"})
	s.Eventually("the task", func() bool {
		s.Clock.Advance(time.Second)
		return s.Count(`SELECT count(*) FROM tasks`) == 2
	})
	awaitGaps(t, s, "beat default")

	s.Restart()
	awaitGaps(t, s, "unheard default", "event_gap default", "beat default")

	s.CeleryWorker(s.Mint("web"), "celery@one")
	s.Do("POST", "/projects/default/brokers", `{"events":false}`, 200, nil)
	awaitGaps(t, s, "beat default", "sent default")

	broker.Info.Store("")
	var shown struct{ Warning string }
	s.Do("POST", "/projects/default/brokers", `{}`, 200, &shown)
	awaitGaps(t, s, "beat default", "sent default", "refusals default")
	if !strings.Contains(shown.Warning, "+info") {
		t.Errorf("the broker's warning is %q", shown.Warning)
	}
}
