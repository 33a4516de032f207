package task_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

// deploy replaces the worker's process, and lets something happen between the two.
func (q *busyQueue) deploy(meanwhile func()) {
	q.run(12 * time.Second)
	q.w.shutsDown()
	meanwhile()
	q.run(4 * time.Second)
	q.w = q.worker("w")
}

// rest lets time go by without traffic.
func (q *busyQueue) rest(d time.Duration) {
	for ; d > 0; d -= 10 * time.Second {
		q.poll()
		q.run(10 * time.Second)
	}
}

// prefetch lets the worker receive a new task, which stays unacknowledged.
func (q *busyQueue) prefetch(taskID string) {
	q.sends(taskID, "celery")
	q.run(12 * time.Second)
	q.w.reports("received", taskID)
	q.unacked = append(q.unacked, taskID)
}

func (q *busyQueue) explanation(taskID string) string {
	e := testkit.Must(q.records.ExplainTask(q.t.Context(), 1, "celery", taskID))
	return strings.Join(append(e.Sentences, e.Advice), " ")
}

func TestATaskThatVanishesFromRedisWithoutAGap(t *testing.T) {
	t.Parallel()
	vanishes := func(q *busyQueue) { q.deploy(func() { q.sends("gone", "celery") }) }
	for name, c := range map[string]struct {
		play func(q *busyQueue)
		want string
	}{
		"from an empty queue":                    {vanishes, "1"},
		"beside a task that a dead worker holds": {func(q *busyQueue) { q.prefetch("stranded"); vanishes(q) }, "1"},
		"before a deep backlog": {func(q *busyQueue) {
			vanishes(q)
			q.run(20 * time.Second)
			q.send(&q.high, 50)
		}, "1"},
		"after its worker has returned it": {func(q *busyQueue) {
			q.prefetch("gone")
			q.deploy(func() { q.unacked = nil })
		}, "1"},
		"also with an agent, and other tasks held": {func(q *busyQueue) {
			q.prefetch("gone")
			q.dispatch(batch(q.t, event("task.received", "gone", q.clock.Now().Sub(ingestStart), `{"task_name":"job","queue":"celery"}`)))
			q.deploy(func() { q.unacked = nil })
			q.prefetch("other")
		}, "1"},
		"a deep backlog": {func(q *busyQueue) {
			for range 10 {
				q.send(&q.high, 5)
				q.send(&q.low, 5)
				q.rest(10 * time.Second)
			}
		}, "0"},
		"a countdown": {func(q *busyQueue) { q.sendsForLater("later", time.Hour) }, "0"},
		"a returned task waits": {func(q *busyQueue) {
			q.prefetch("returned")
			q.deploy(func() { q.low, q.unacked = q.unacked, nil })
		}, "0"},
		"a living worker holds what the broker has lost": {func(q *busyQueue) { q.prefetch("held"); q.loseData() }, "0"},
		"a solo pool runs it unannounced": {func(q *busyQueue) {
			q.sends("solo", "celery")
			q.unacked = []string{"solo"}
		}, "0"},
		"a worker without events has run it": {func(q *busyQueue) {
			q.prefetch("other")
			q.sends("ran", "celery")
			q.worker("silent").processed++
		}, "0"},
		"and was restarted": {func(q *busyQueue) {
			q.prefetch("other")
			q.sends("ran", "celery")
			silent := q.worker("silent")
			silent.processed++
			q.run(4 * time.Second)
			silent.shutsDown()
			q.worker("silent")
		}, "0"},
		"a user has purged it": {func(q *busyQueue) {
			q.prefetch("other")
			vanishes(q)
			q.exec(`INSERT INTO commands (id, project_no, agent_no, action, target_type, payload, status, issued_at, timeout_at, completed_at)
				SELECT randomblob(16), 1, min(agent_no), 'purge_queue', 'queue', '{"queue":"celery"}', 'completed', ?1, ?1, ?1 FROM agents`, q.clock.Now())
		}, "0"},
	} {
		for traffic, pass := range map[string]func(*busyQueue, time.Duration){"quiet": (*busyQueue).rest, "busy": (*busyQueue).work} {
			t.Run(name+"/"+traffic, func(t *testing.T) {
				q := newBusyQueue(t, true)
				q.rest(2 * time.Minute)
				c.play(q)
				if traffic == "busy" {
					q.send(&q.high, 1)
				}
				pass(q, 3*time.Minute)
				q.wantUnstarted("may not have run", c.want)
				if c.want == "0" {
					return
				}
				q.wantLosses("losses", 1)
				q.outage(func() {})
				if text := q.explanation("gone"); !strings.Contains(text, "as it stops") || strings.Contains(text, "not listening") {
					t.Errorf("explained with %q", text)
				}
			})
		}
	}
}

func TestAListingFromBeforeATaskSaysNothingOfIt(t *testing.T) {
	q := newBusyQueue(t, true)
	q.send(&q.low, 1)
	q.work(3 * time.Minute)
	q.take(&q.low, 1)
	q.work(time.Minute)
	q.send(&q.low, 1)
	for !q.router.WantsListing(1) && q.clock.Now().Sub(ingestStart) < time.Hour {
		q.poll()
		q.run(2 * time.Second)
	}
	q.router.Listed(1, &task.Listing{}) // on its way to a worker
	q.unacked, q.low = q.low, nil
	q.rest(2 * time.Minute)
	q.wantUnstarted("may not have run", "0")
}

func TestAPendingTaskIsNotBlamedOnEventsThatAreOn(t *testing.T) {
	q := newBusyQueue(t, true)
	q.sends("gone", "celery")
	q.rest(20 * time.Second)
	if text := q.explanation("gone"); strings.Contains(text, "worker_send_task_events") || !strings.Contains(text, "no longer waits") {
		t.Errorf("explained with %q", text)
	}
	q.worker("silent").processed++
	q.rest(30 * time.Second)
	if text := q.explanation("gone"); !strings.Contains(text, "worker_send_task_events") {
		t.Errorf("with a worker without events, explained with %q", text)
	}
}

func (q *busyQueue) wantListed(state, taskIDs string) {
	var where store.Where
	task.MatchTasks(&where, 1, task.Filter{State: state})
	testkit.NoError(q.t, q.db.View(q.t.Context(), func(tx store.Reader) error {
		var listed string
		err := tx.QueryRow(where.Text(`SELECT coalesce(group_concat(t.task_id), '') FROM tasks t`), where.Args...).Scan(&listed)
		q.want("listed as "+state, listed, taskIDs)
		return err
	}))
}

func TestARetryOfCelerysThatVanishes(t *testing.T) {
	t.Parallel()
	receives := func(q *busyQueue) {
		q.w.reports("received", "gone")
		q.unacked = append(q.unacked, "gone")
	}
	retries := func(q *busyQueue) {
		q.w.active--
		q.w.reports("retried", "gone")
	}
	waits := func(q *busyQueue) {
		retries(q)
		q.low = append(q.low, "gone")
	}
	for name, c := range map[string]struct {
		play   func(q *busyQueue)
		losses int
	}{
		"before a worker has received it": {retries, 1},
		"with the worker that held it": {func(q *busyQueue) {
			retries(q)
			receives(q)
			q.deploy(q.loseData)
		}, 1},
		"whose receipt was announced first": {func(q *busyQueue) {
			receives(q)
			retries(q)
			q.deploy(q.loseData)
		}, 1},
		"in a gap": {func(q *busyQueue) {
			waits(q)
			q.outage(q.loseData)
		}, 1},
		"it waits in the queue": {waits, 0},
		"it waits behind a deep backlog": {func(q *busyQueue) {
			q.send(&q.low, 50)
			waits(q)
		}, 0},
		"a dead worker holds it": {func(q *busyQueue) {
			retries(q)
			receives(q)
			q.deploy(func() {})
		}, 0},
		"a living worker holds what the broker has lost": {func(q *busyQueue) {
			receives(q)
			retries(q)
			q.loseData()
		}, 0},
		"its next attempt runs for long": {func(q *busyQueue) {
			retries(q)
			q.run(12 * time.Second)
			q.w.starts("gone")
		}, 0},
		"it ran in a gap": {func(q *busyQueue) {
			waits(q)
			q.outage(func() { q.take(&q.low, 1) })
		}, 0},
		"a worker without events has run it": {func(q *busyQueue) {
			retries(q)
			q.worker("silent").processed++
		}, 0},
	} {
		for traffic, pass := range map[string]func(*busyQueue, time.Duration){"quiet": (*busyQueue).rest, "busy": (*busyQueue).work} {
			t.Run(name+"/"+traffic, func(t *testing.T) {
				q := newBusyQueue(t, true)
				q.rest(2 * time.Minute)
				q.sends("gone", "celery")
				q.w.starts("gone")
				q.rest(30 * time.Second)
				c.play(q)
				if traffic == "busy" {
					q.send(&q.high, 1)
				}
				pass(q, 4*time.Minute)
				q.wantLosses("losses", c.losses)
				q.wantUnstarted("may not have run", fmt.Sprint(c.losses))
				q.wantAlerts("no rule is run", "")
				if c.losses == 0 {
					return
				}
				if text := q.explanation("gone"); !strings.Contains(text, "next attempt was never seen starting") {
					t.Errorf("explained with %q", text)
				}
				q.wantListed(task.MayNotHaveRun, "gone")
				q.w.runs("gone")
				q.wantLosses("it has turned up", 0)
			})
		}
	}
}

func TestAPurgeExplainsTheTasksThatWaitedThroughAGap(t *testing.T) {
	t.Parallel()
	for purged, want := range map[string]string{"celery": "0", "other": "3"} {
		t.Run(purged, func(t *testing.T) {
			q := newBusyQueue(t, true)
			q.send(&q.high, 3)
			q.outage(func() {})
			q.rest(3 * time.Minute)
			q.loseData()
			q.exec(`INSERT INTO commands (id, project_no, agent_no, action, target_type, payload, status, issued_at, timeout_at, completed_at)
				SELECT randomblob(16), 1, min(agent_no), 'purge_queue', 'queue', json_object('queue', ?2), 'completed', ?1, ?1, ?1 FROM agents`,
				q.clock.Now(), purged)
			q.rest(3 * time.Minute)
			q.wantUnstarted("may not have run", want)
			q.wantAlerts("throughout", "")
			text := q.explanation("t1")
			blamesPurge := strings.Contains(text, "purged at") && !strings.Contains(text, "not listening") && !strings.Contains(text, "send it again")
			if blamesPurge != (purged == "celery") {
				t.Errorf("explained with %q", text)
			}
		})
	}
}
