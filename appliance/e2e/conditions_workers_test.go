package e2e

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

func TestAWorkerThatEndsInAShutdownDoesNotHideItsQueue(t *testing.T) {
	r := newCatchAllRig(t)
	m := r.Mint("web")
	r.Abort(r.CeleryWorker(m, "w@vm"))
	r.wantMessages("worker w@vm is offline; queue mail has no worker")

	r.Disconnect(r.CeleryWorker(m, "w@vm"))
	got := r.messages()[1:]
	for _, want := range []string{"Closed: worker w@vm is still offline: it was shut down", "queue mail has no worker"} {
		isInTitle := func(text string) bool {
			title, _, _ := strings.Cut(text, "\n")
			return strings.Contains(title, want)
		}
		if !slices.ContainsFunc(got, isInTitle) {
			t.Errorf("no first line has %q: %q", want, got)
		}
	}
}

// gapRig is a server that listens to Celery's events.
type gapRig struct {
	*conditionRig
	heartbeat func() // of the worker w@vm
}

func newGapRig(t *testing.T) gapRig {
	r := newCatchAllRig(t, agentsMayPause)
	b := r.ListenToCelery()
	r.awaitStream("listening")
	return gapRig{r, func() { heartbeatOn(b) }}
}

func heartbeatOn(b *appliancetest.CeleryBroker) {
	b.Publish("w@vm", "worker-heartbeat", map[string]any{"freq": 60, "active": 0, "processed": 0})
}

func (r gapRig) missEventsFor(d time.Duration) {
	r.stopFor(d)
	r.awaitStream("listening")
}

func (r gapRig) awaitWorkerWithoutAgent() {
	r.until("the worker", func() bool { return r.Count(`SELECT count(*) FROM workers WHERE state = 'online' AND by_stream`) == 1 })
}

// wantGapMessages lets two minutes pass, and looks only at the messages about Celery's events.
func (r gapRig) wantGapMessages(want ...string) {
	r.t.Helper()
	r.passInSteps(6, 15*time.Second)
	got := slices.DeleteFunc(r.messages(), func(text string) bool { return !strings.Contains(text, "Celery's events") })
	if !slices.EqualFunc(got, want, hasParts) {
		r.t.Fatalf("the messages are %q, want %q", got, want)
	}
}

const missedThreeHours = "Celery's events were missed for 3h…the server was not running…check your application's logs"

func TestEventsMissedWhileTheServerWasDownAreOneMessage(t *testing.T) {
	needs.WholeSuite(t)
	r := newGapRig(t)
	r.missEventsFor(2 * time.Hour)
	r.wantGapMessages() // no worker was known
	r.passInSteps(61, time.Minute)

	r.always(r.heartbeat)
	r.awaitWorkerWithoutAgent()
	r.missEventsFor(20 * time.Second)
	r.wantGapMessages()

	r.missEventsFor(3 * time.Hour)
	r.wantGapMessages(missedThreeHours)
	r.restart()
	r.passInSteps(70, time.Minute)
	r.wantGapMessages(missedThreeHours)
	if r.Count(`SELECT count(*) FROM notification_cases WHERE is_open AND condition = 'events_interrupted'`) > 0 {
		t.Error("the case has not expired")
	}
}

func TestAGapIsNotReportedAgainWhateverChangesAfterIt(t *testing.T) {
	needs.WholeSuite(t)
	for name, change := range map[string]func(gapRig){
		"an agent comes and goes": func(r gapRig) {
			ws := r.CeleryWorker(r.Mint("web"), "w@vm")
			r.wantGapMessages(missedThreeHours)
			r.Disconnect(ws)
		},
		"the server restarts under an agent": func(r gapRig) {
			r.CeleryWorker(r.Mint("web"), "w@vm")
			r.wantGapMessages(missedThreeHours)
			r.missEventsFor(20 * time.Second)
		},
		"the events are turned off and on": func(r gapRig) {
			r.Do("POST", "/projects/default/brokers", `{"events":false}`, http.StatusOK, nil)
			r.awaitStream("off")
			r.wantGapMessages(missedThreeHours)
			r.Do("POST", "/projects/default/brokers", `{"events":true}`, http.StatusOK, nil)
		},
		"the broker is removed and added": func(r gapRig) {
			id := uuid.MustParse(r.Text(`SELECT hex(id) FROM brokers`))
			r.Do("DELETE", "/projects/default/brokers/"+id.String(), nil, http.StatusNoContent, nil)
			r.awaitStream("off")
			b := r.ListenToCelery()
			r.always(func() { heartbeatOn(b) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newGapRig(t)
			r.always(r.heartbeat)
			r.awaitWorkerWithoutAgent()
			r.missEventsFor(3 * time.Hour)
			r.wantGapMessages(missedThreeHours)

			change(r)
			r.awaitWorkerWithoutAgent()
			r.wantGapMessages(missedThreeHours)
		})
	}
}

func TestAGapIsNotReportedForAWorkerWhoseAgentIsStillConnecting(t *testing.T) {
	r := newGapRig(t)
	m := r.Mint("web")
	r.CeleryWorker(m, "w@vm")
	r.always(r.heartbeat)
	r.missEventsFor(3 * time.Hour)
	r.awaitWorkerWithoutAgent()
	r.passInSteps(6, 5*time.Second)

	r.CeleryWorker(m, "w@vm")
	r.wantGapMessages()
}
