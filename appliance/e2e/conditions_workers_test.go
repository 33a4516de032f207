package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"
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

func TestEventsMissedWhileTheServerWasDownAreOneMessage(t *testing.T) {
	r := newCatchAllRig(t, agentsMayPause)
	b := r.ListenToCelery()
	stopFor := func(d time.Duration) {
		r.stopFor(d)
		r.awaitStream("listening")
	}
	wantMessages := func(want ...string) {
		t.Helper()
		got := slices.DeleteFunc(r.messages(), func(text string) bool { return !strings.Contains(text, "Celery's events") })
		if !slices.EqualFunc(got, want, hasParts) {
			t.Fatalf("the messages are %q, want %q", got, want)
		}
	}
	r.awaitStream("listening")
	stopFor(2 * time.Hour)
	wantMessages() // no worker was known
	r.passInSteps(61, time.Minute)

	r.always(func() { b.Publish("w@vm", "worker-heartbeat", map[string]any{"freq": 60, "active": 0, "processed": 0}) })
	r.until("the worker", func() bool { return r.Count(`SELECT count(*) FROM workers WHERE state = 'online'`) == 1 })
	stopFor(20 * time.Second)
	wantMessages()

	stopFor(3 * time.Hour)
	const missed = "Celery's events were missed for 3h…the server was not running…check your application's logs"
	wantMessages(missed)
	r.restart()
	r.passInSteps(70, time.Minute)
	wantMessages(missed)
}
