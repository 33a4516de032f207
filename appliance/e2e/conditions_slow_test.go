package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/notify"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// busyQueue is the queue "mail" with one worker, which finishes five tasks a minute.
type busyQueue struct {
	*conditionRig
	report func(...agentclient.Event)
	depth  int
}

func newBusyQueue(t *testing.T) *busyQueue {
	q := &busyQueue{conditionRig: &conditionRig{t: t, row: condition.QueueStalled, ends: notify.Recovered}}
	q.start(func(c *config.Config) {
		c.Agent.OfflineTimeout = config.Duration(time.Hour)
		c.Agent.ReconcileAfter = config.Duration(time.Hour)
	})
	m := q.Mint("web")
	q.report = func(events ...agentclient.Event) {
		send(t, dial(t, q.With(m, nil)), batchID(), agentclient.AppendEventBatch(nil, events))
	}
	q.repeat = func() {
		ws := dial(t, q.With(m, nil))
		health := fmt.Sprintf(`{"adapter_health":{"celery.queue_depths":%q,"celery.worker_details":%q}}`,
			fmt.Sprintf(`{"mail":%d}`, q.depth), `{"w":{"active_queues":["mail"]}}`)
		must(t, ws.SendJSON(agentwire.TypeHeartbeat, batchID(), health))
		settle(t, ws)
	}
	return q
}

func (q *busyQueue) run(minutes, growth int) {
	for range minutes {
		q.depth += growth
		var events []agentclient.Event
		for range 5 {
			events = append(events, q.event("celery", "task.succeeded", uuid.NewString(), `{"task_name":"mail.send","worker":"w"}`))
		}
		q.report(events...)
		q.pass(time.Minute)
	}
}

// startsNightly starts a task whose only earlier run took that long.
func (q *busyQueue) startsNightly(took time.Duration) {
	data := fmt.Sprintf(`{"runtime_ms":%d,"task_name":"nightly","worker":"w"}`, took.Milliseconds())
	q.report(q.event("celery", "task.succeeded", "before", data))
	q.run(1, 0)
	q.report(q.event("celery", "task.started", "tonight", `{"task_name":"nightly","worker":"w"}`))
}

func TestAQueueThatFallsBehindIsOneIncident(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	q := newBusyQueue(t)
	q.startsNightly(3 * time.Second)
	q.run(19, 30)
	q.wantMessages("queue mail is falling behind…nightly has been running for…seems to hang…tasks explain celery:tonight")
	q.restart()
	q.run(7, -5)
	q.wantMessages("falling behind")
	if c := q.entry(); c == nil || !strings.Contains(c.Title, "still behind") || c.Reason != "falling_behind" {
		t.Errorf("while it has not drained, the list has %+v", c)
	}
	q.depth = 10
	q.run(1, 0)
	if c := q.entry(); c != nil {
		t.Errorf("after it has drained, the list has %+v", c)
	}
	q.awaitEnd()
	q.wantMessages("falling behind", "Resolved: queue mail is no longer behind")
}

func TestAQueueOfLongTasksCanFallBehind(t *testing.T) {
	t.Parallel()
	q := newBusyQueue(t)
	for i := range 3 {
		q.report(q.event("celery", "task.succeeded", fmt.Sprint(i), `{"runtime_ms":720000,"task_name":"render","worker":"w"}`),
			q.event("celery", "task.started", fmt.Sprint(i+1), `{"task_name":"render","worker":"w"}`))
		for range 6 {
			q.depth += 6
			q.pass(2 * time.Minute)
		}
	}
	q.wantMessages("queue mail is falling behind")
}

func TestALongJobAndItsBacklogAreNoIncident(t *testing.T) {
	t.Parallel()
	q := newBusyQueue(t)
	q.startsNightly(20 * time.Minute)
	q.run(19, 30)
	q.report(q.event("celery", "task.succeeded", "tonight", `{}`))
	q.run(8, -1)
	q.wantMessages()
}

// retryFor reports three retries a minute, and as many of a task that polls and has no history.
func (r *conditionRig) retryFor(minutes int, name string, report func(...agentclient.Event)) {
	for range minutes {
		var events []agentclient.Event
		for range 3 {
			events = append(events, r.event("celery", "task.retried", uuid.NewString(), `{"reason":"OSError('gateway down')","task_name":"`+name+`"}`),
				r.event("celery", "task.retried", uuid.NewString(), `{"reason":"Retry(Retry(...), None, 20)","task_name":"polls"}`))
		}
		report(events...)
		r.pass(time.Minute)
	}
}

func TestRetriesWithoutASuccessAreOneIncident(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := &conditionRig{t: t, row: condition.FailureSurge, ends: notify.Recovered}
	r.start(agentsMayPause)
	report := r.reporter()
	for range 2 {
		r.retryFor(8, "capture", report)
		report(r.ended("capture", "task.succeeded", 50)...)
	}
	r.wantMessages()

	r.retryFor(13, "capture", report)
	r.wantMessages("times without a success: OSError('gateway down')")
	a := newAccessRig(t, r.Server)
	a.apiKey("root", "local", `"role":"admin"`)
	a.alsoInTheConsole("root")
	a.want(http.StatusOK, "root", "GET /console/p/default/tasks/"+r.entry().ID.String())
	r.awaitOpen(r.all, 1)
	data := r.all.accepted()[0]["data"].(map[string]any)
	links := map[string]string{}
	for key, value := range data {
		links[key] = fmt.Sprint(value)
	}
	a.want(http.StatusOK, "root", "GET /console"+notify.Page(notify.Trigger(r.row.Trigger), "default", links))

	r.restart()
	for _, failures := range []int{0, 2, 25} {
		if failures > 0 {
			report(r.ended("capture", "task.failed", failures)...)
		}
		for range 4 {
			r.pass(2 * time.Minute)
		}
		r.wantMessages("without a success")
	}
	report(r.ended("capture", "task.succeeded", 3)...)
	r.awaitEnd()
	r.wantMessages("without a success", "Resolved: task capture succeeds again; 27 tasks are not done")
}
