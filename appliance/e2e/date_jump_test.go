package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func TestAWrongDateDeletesNoHistory(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)))
	event := agentclient.Event{ID: uuid.New(), Kind: "task.succeeded", Engine: "celery", TaskID: "kept", OccurredAt: s.Now(), Data: "{}"}
	send(t, dial(t, s.Mint("web").Config), batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{event}))
	wantPaused := func(when string, want bool) {
		t.Helper()
		var state shape.Pruning
		s.Do(http.MethodGet, "/pruning", nil, http.StatusOK, &state)
		if state.Paused != want {
			t.Fatalf("%s: paused is %t", when, state.Paused)
		}
	}

	s.Stop()
	s.Clock.Step(6 * 24 * time.Hour)
	s.Restart()
	wantPaused("after six days off", false)
	s.Clock.Step(-year)
	wantPaused("with the clock behind", true)
	s.Clock.Step(2 * year)
	wantPaused("with the clock ahead", true)
	s.Clock.Step(-year)
	wantPaused("with the clock corrected", false)

	s.Clock.Step(year)
	s.Restart()
	wantPaused("after a restart", true)
	until := s.Now().Add(3 * time.Hour)
	s.Pump(10*time.Minute, "the pause is reported", func(wait <-chan time.Time) bool {
		<-wait
		_, body := s.Admin(http.MethodGet, "/attention", nil)
		return s.Now().After(until) && strings.Contains(string(body), "jumped ahead by 365 days")
	})
	const tasks = "SELECT count(*) FROM tasks"
	if s.Count(tasks) != 1 {
		t.Fatal("the task was deleted")
	}

	s.Do(http.MethodPost, "/pruning/resume", nil, http.StatusOK, nil)
	s.Restart()
	wantPaused("after the confirmation", false)
	s.Pump(10*time.Minute, "retention runs again", func(wait <-chan time.Time) bool {
		<-wait
		return s.Count(tasks) == 0
	})
}
