package task_test

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
)

func TestATaskThatASoloWorkerTookWithoutAnnouncingIt(t *testing.T) {
	t.Parallel()
	restarts := func(w *heardWorker) { w.restarts() }
	for name, c := range map[string]struct {
		then        func(w *heardWorker)
		isUnsent    bool          // no task-sent event
		closesAfter time.Duration // the worker's connections; 0: Redis does not list them
		overdue     int
		isInDoubt   bool
	}{
		"killed and restarted":        {then: restarts, overdue: 1},
		"Redis shows the kill":        {then: restarts, closesAfter: 10 * time.Second, overdue: 1},
		"killed for good":             {then: func(*heardWorker) {}, closesAfter: 30 * time.Second, overdue: 1},
		"its successor is silent too": {then: func(w *heardWorker) { w.restarts().dies() }, overdue: 1},
		"it still runs":               {then: func(*heardWorker) {}},
		"it runs beside a successor":  {then: restarts, closesAfter: time.Hour, isInDoubt: true},
		"its sending is not reported": {then: restarts, isUnsent: true, isInDoubt: true},
		"restarted in a gap":          {then: func(w *heardWorker) { w.r.interrupt(); w.restarts(); w.r.resume() }, isInDoubt: true},
		"an unheard worker has it":    {then: func(w *heardWorker) { w.r.alive = append(w.r.alive, w) }, isInDoubt: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTrendRig(t, nil)
			w := r.worker("solo")
			var reserved []task.ReservedTask
			var tookAt time.Time
			read := func() task.Consumption {
				r.counted("gpu", 0, len(reserved))
				reading := task.Consumption{Reserved: reserved}
				var idle time.Duration
				if reserved != nil {
					idle = r.clock.Now().Sub(tookAt)
				}
				if c.closesAfter > 0 {
					reading.Connections = []task.BrokerConnection{{ID: "server"}}
				}
				if idle < c.closesAfter {
					reading.Connections = append(reading.Connections, task.BrokerConnection{ID: "subscriber", Role: task.Subscriber},
						task.BrokerConnection{ID: "taker", Role: task.Taker, Age: r.clock.Now().Sub(ingestStart), Idle: idle})
				}
				return reading
			}
			r.runReading(2*time.Minute, read)
			if !c.isUnsent {
				r.sends("held", "gpu")
			}
			w.dies()
			reserved, tookAt = []task.ReservedTask{{TaskID: "held", Name: "job", Queue: "gpu"}}, r.clock.Now()
			r.runReading(10*time.Second, read)
			c.then(w)
			r.runReading(4*time.Minute, read)
			if !c.isUnsent {
				r.wantOverdue("after four minutes", c.overdue)
			}
			r.want("in doubt", fmt.Sprint(r.router.HasUnexplainedReservation(1)), fmt.Sprint(c.isInDoubt))

			r.worker("later").runs("held")
			reserved = nil
			r.runReading(time.Minute, read)
			r.wantOverdue("after its run", 0)
			r.want("in doubt after its run", fmt.Sprint(r.router.HasUnexplainedReservation(1)), "false")
		})
	}
}
