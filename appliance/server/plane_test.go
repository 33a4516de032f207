package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/config"
	"signalbox/store/storetest"
	"signalbox/transport"
)

func planeOptions(t *testing.T) Options {
	t.Helper()
	dir, err := os.MkdirTemp("", "sb") // short: the path of a socket is limited
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	c := config.Default()
	c.DataDir, c.Server.Listen, c.Metrics.Listen = dir, "127.0.0.1:0", "127.0.0.1:0"
	return Options{Config: c, Schema: storetest.Schema(t)}
}

// runWith runs an appliance that has more planes, calls use when it is ready, and stops it.
func runWith(t *testing.T, use func(*Appliance), more ...builder) {
	t.Helper()
	a, err := newWith(t.Context(), planeOptions(t), append(planes(), more...))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	if err := a.Run(ctx, func() { use(a); stop() }); err != nil {
		t.Fatal(err)
	}
}

// buildOverview is a whole plane: a page for people over the services of two others, and a metric.
func buildOverview(_ context.Context, b *base, s *services) (plane, error) {
	views := counter("signalbox_overview_views_total", "Views of the overview.")
	page := func(w http.ResponseWriter, r *http.Request) {
		agents, err := s.agents.directory.CountAgents(r.Context())
		if err != nil {
			transport.WriteError(w, r, err)
			return
		}
		views.WithLabelValues().Inc()
		fmt.Fprintf(w, "%d agents online, %d in rooms", agents.Online, s.rooms.connections.Counts().Agents)
	}
	return plane{
		routes:  func(r router) { r.behind(b.doors.people, transport.WriteError).HandleFunc("GET /overview", page) },
		metrics: []prometheus.Collector{views},
	}, nil
}

func TestAPlaneIsAddedByOneLine(t *testing.T) {
	t.Parallel()
	runWith(t, func(a *Appliance) {
		get := func(listener, path string, status int, want string) {
			t.Helper()
			resp, err := http.Get("http://" + a.Addresses()[listener] + path)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if err != nil || resp.StatusCode != status || !strings.Contains(string(body), want) {
				t.Errorf("%s: %d %s, %v; want %d with %q", path, resp.StatusCode, body, err, status, want)
			}
		}
		get(transport.ListenerMain, "/overview", http.StatusOK, "0 agents online, 0 in rooms")
		get(transport.ListenerMetrics, "/metrics", http.StatusOK, "signalbox_overview_views_total 1")
	}, buildOverview)
}

// lifeSteps notes the steps of planes, each with the state that the appliance was in.
type lifeSteps struct {
	mu   sync.Mutex
	list []string
}

func (l *lifeSteps) note(step string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, step)
	return nil
}

// builder makes a plane that has every step. Steps that planes take side by side are noted without the name.
func (l *lifeSteps) builder(name string, worked func(), buildErr error) builder {
	return func(_ context.Context, b *base, _ *services) (plane, error) {
		l.note("build " + name)
		ready := func() string { return fmt.Sprint(", ready ", b.readiness.Reason(context.Background()) == "") }
		return plane{
			runners:         []runner{{name, func(ctx context.Context) error { <-ctx.Done(); return l.note("work ends") }}},
			workers:         []worker{{name, time.Millisecond, func(context.Context) (int, error) { worked(); return 0, nil }}},
			prepare:         func(context.Context) error { return l.note("prepare " + name) },
			start:           func() { l.note("start " + name + ready()) },
			halt:            func() { l.note("halt " + name + ready()) },
			quiesce:         func(context.Context) { l.note("quiesce " + name + ready()) },
			drain:           func(context.Context) error { return l.note("drain") },
			closeTransports: func(context.Context) error { return l.note("close transports " + name) },
			close: func(ctx context.Context) {
				l.note(fmt.Sprint("close ", name, ", database ", b.checkDatabase(ctx) == nil))
			},
		}, buildErr
	}
}

func (l *lifeSteps) want(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(l.list, want) {
		t.Errorf("steps\n%q, want\n%q", l.list, want)
	}
}

func TestStepsOfPlanes(t *testing.T) {
	t.Parallel()
	var steps lifeSteps
	var worked sync.WaitGroup
	worked.Add(2)
	runWith(t, func(*Appliance) { worked.Wait() },
		steps.builder("a", sync.OnceFunc(worked.Done), nil), steps.builder("b", sync.OnceFunc(worked.Done), nil))
	steps.want(t,
		"build a", "build b",
		"prepare b", "prepare a",
		"start a, ready false", "start b, ready false",
		"halt a, ready true", "halt b, ready true",
		"quiesce a, ready false", "quiesce b, ready false",
		"drain", "drain",
		"close transports a", "close transports b",
		"work ends", "work ends",
		"close a, database true", "close b, database true",
	)
}

func TestAFailedBuildClosesWhatWasBuilt(t *testing.T) {
	t.Parallel()
	var steps lifeSteps
	o, broken := planeOptions(t), errors.New("broken")
	all := append(planes(), steps.builder("a", nil, nil), steps.builder("b", nil, broken), steps.builder("c", nil, nil))
	if _, err := newWith(t.Context(), o, all); !errors.Is(err, broken) {
		t.Fatalf("got %v", err)
	}
	steps.want(t, "build a", "build b", "close transports a", "close transports b", "close a, database true", "close b, database true")
	a, err := New(t.Context(), o)
	if err != nil {
		t.Fatalf("the next start: %v", err)
	}
	if err := a.Close(); err != nil {
		t.Error(err)
	}
}
