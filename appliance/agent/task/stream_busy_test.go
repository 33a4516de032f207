package task_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
)

// busyQueue is the queue celery, to which a producer sends a task whenever the worker takes one.
type busyQueue struct {
	*streamRig
	w         *heardWorker
	isRedis   bool
	high, low []string // the next task first
	unacked   []string
	sent      int
}

// listed is how many messages of a list are read.
const listed = 8

func newBusyQueue(t *testing.T, isRedis bool) *busyQueue {
	q := &busyQueue{streamRig: newStreamRig(t), isRedis: isRedis}
	q.w = q.worker("w")
	q.w.runs("earlier")
	return q
}

func (q *busyQueue) send(list *[]string, n int) {
	for range n {
		q.sent++
		id := fmt.Sprint("t", q.sent)
		q.sends(id, "celery")
		*list = append(*list, id)
	}
}

func (q *busyQueue) take(list *[]string, n int) {
	q.w.runs((*list)[:n]...)
	*list = (*list)[n:]
}

// outage lets something happen in a gap.
func (q *busyQueue) outage(meanwhile func()) {
	q.run(2 * time.Second)
	q.interrupt()
	meanwhile()
	q.run(4 * time.Second)
	q.resume()
}

func (q *busyQueue) loseData() { q.high, q.low, q.unacked = nil, nil, nil }

func (q *busyQueue) work(d time.Duration) {
	for ; d > 0; d -= 10 * time.Second {
		q.send(&q.high, 1)
		q.take(&q.high, 1)
		q.run(4 * time.Second)
		q.poll()
		q.run(6 * time.Second)
	}
}

func (q *busyQueue) poll() {
	q.counted("celery", len(q.high)+len(q.low), len(q.unacked))
	if !q.isRedis {
		q.exec(`UPDATE queues SET reserved_count = NULL`)
		return
	}
	if !q.router.WantsListing(1) {
		return
	}
	l := &task.Listing{TaskIDs: slices.Clone(q.unacked)}
	for _, list := range [][]string{q.high, q.low} {
		l.TaskIDs = append(l.TaskIDs, list[:min(len(list), listed)]...)
		if len(list) > listed {
			l.Cuts = append(l.Cuts, task.Cut{Queue: "celery", TaskID: list[listed-1]})
		}
	}
	q.router.Listed(1, l)
}

func TestLossesOnAQueueThatIsNeverEmpty(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		play           func(q *busyQueue)
		marked, losses int
	}{
		"the broker loses its data": {func(q *busyQueue) {
			q.send(&q.high, 4)
			q.send(&q.low, 1)
			q.outage(q.loseData)
			q.send(&q.high, 3)
		}, 5, 1},
		"and a deep backlog follows": {func(q *busyQueue) {
			q.send(&q.high, 2)
			q.outage(q.loseData)
			q.send(&q.high, 50)
		}, 2, 1},
		"a deep backlog survives and drains slowly": {func(q *busyQueue) {
			q.send(&q.high, 100)
			q.outage(func() {})
		}, 0, 0},
		"tasks of low priority are overtaken": {func(q *busyQueue) {
			q.send(&q.low, 20)
			q.outage(func() {})
			q.send(&q.high, 3)
		}, 0, 0},
		"some ran in the gap": {func(q *busyQueue) {
			q.send(&q.high, 5)
			q.outage(func() { q.take(&q.high, 3) })
		}, 3, 0},
		"some ran in the gap, and many of low priority wait": {func(q *busyQueue) {
			q.send(&q.high, 5)
			q.send(&q.low, 20)
			q.outage(func() { q.take(&q.high, 3) })
		}, 0, 0},
		"a worker without events takes the later ones": {func(q *busyQueue) {
			q.send(&q.low, 2)
			q.outage(func() {})
			silent := q.worker("silent")
			q.send(&q.high, 2)
			q.high, silent.processed = nil, 2
		}, 0, 0},
	} {
		for broker, isRedis := range map[string]bool{"Redis": true, "RabbitMQ": false} {
			t.Run(name+"/"+broker, func(t *testing.T) {
				q := newBusyQueue(t, isRedis)
				c.play(q)
				q.send(&q.high, 1)
				q.work(5 * time.Minute)
				q.wantUnstarted("may not have run", fmt.Sprint(c.marked))
				q.wantLosses("losses", c.losses)
				q.wantAlerts("no rule is run", "")
			})
		}
	}
}

func TestHeldTasksOnABusyRedisQueue(t *testing.T) {
	t.Parallel()
	for want, name := range []string{"it stays unacknowledged", "it is lost"} {
		t.Run(name, func(t *testing.T) {
			q := newBusyQueue(t, true)
			q.w.reports("received", "held") // without task-sent, its queue is not known
			q.unacked = []string{"held"}    // until the visibility timeout
			q.outage(func() {
				if want == 1 {
					q.loseData()
				}
			})
			q.send(&q.high, 20)
			q.work(5 * time.Minute)
			q.wantUnstarted("may not have run", fmt.Sprint(want))
			q.wantLosses("losses", want)

			q.w.reports("received", "held")
			q.wantUnstarted("it has turned up", "0")
			q.wantLosses("losses after that", 0)
		})
	}
}

func TestOneListingMayMissATaskOnItsWayToAWorker(t *testing.T) {
	q := newBusyQueue(t, true)
	q.send(&q.low, 1)
	q.outage(func() {})
	q.send(&q.high, 3)
	q.work(2 * time.Minute)
	for !q.router.WantsListing(1) && q.clock.Now().Sub(ingestStart) < time.Hour {
		q.run(2 * time.Second)
	}
	q.unacked, q.low = q.low, nil
	q.router.Listed(1, &task.Listing{TaskIDs: q.high})
	q.work(3 * time.Minute)
	q.wantUnstarted("may not have run", "0")
}
