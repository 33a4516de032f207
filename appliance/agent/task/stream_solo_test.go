package task_test

import (
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// runReading is run while the broker is read every ten seconds.
func (r *streamRig) runReading(d time.Duration, read func() task.Consumption) {
	for ; d > 0; d -= 10 * time.Second {
		r.run(8 * time.Second)
		r.router.Consumed(1, read())
		r.run(2 * time.Second)
	}
}

func TestRedisShowsTheDeathOfASoloWorker(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		closed []string // nil: the list cannot be read any more
		want   string
	}{
		"it is killed":                           {[]string{"taker", "subscriber"}, "solo connection_lost"},
		"Redis closes its idle connection":       {[]string{"taker"}, ""},
		"another worker leaves":                  {[]string{"other taker", "other subscriber"}, ""},
		"the permission is taken from Signalbox": {nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTrendRig(t, nil)
			w := r.worker("solo")
			var reserved []task.ReservedTask
			var tookAt time.Time
			open := map[string]task.ConnectionRole{"taker": task.Taker, "subscriber": task.Subscriber, "other taker": task.Taker, "other subscriber": task.Subscriber}
			read := func() (c task.Consumption) {
				c.Reserved = reserved
				for id, role := range open {
					conn := task.BrokerConnection{ID: id, Role: role}
					if id == "taker" && reserved != nil {
						conn.Idle = r.clock.Now().Sub(tookAt)
					}
					c.Connections = append(c.Connections, conn)
				}
				return c
			}
			r.runReading(time.Minute, read)
			w.dies()
			reserved, tookAt = []task.ReservedTask{{TaskID: "long", Name: "job", Queue: "mail"}}, r.clock.Now()
			r.runReading(90*time.Second, read)
			r.wantAlerts("during its task", "")
			if c.closed == nil {
				clear(open)
			}
			for _, id := range c.closed {
				delete(open, id)
			}
			r.runReading(30*time.Second, read)
			r.wantAlerts("afterwards", c.want)
		})
	}
}

func TestRabbitMQShowsThatASoloWorkerIsBusy(t *testing.T) {
	t.Parallel()
	for name, hasTask := range map[string]bool{"it has taken a task": true, "it is frozen while idle": false} {
		t.Run(name, func(t *testing.T) {
			r := newTrendRig(t, nil)
			w := r.worker("solo")
			consumers := int64(2)
			read := func() task.Consumption {
				r.counted("mail", 0, 0)
				r.exec(`UPDATE queues SET reserved_count = NULL`)
				return task.Consumption{Consumers: map[string]int64{"mail": consumers}}
			}
			r.runReading(70*time.Second, read)
			w.dies()
			if hasTask {
				r.sends("long", "mail")
				r.runReading(150*time.Second, read)
				r.wantAlerts("during its task", "")
				r.wantTasks("which is not lost", "long pending")
				consumers--
			}
			r.runReading(70*time.Second, read)
			r.wantAlerts("afterwards", "solo missed_heartbeats")
		})
	}
}

func TestPlainRetriesAreToldFromErrors(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]bool{
		"None":                                  true,
		"Retry(Retry(...), None, 1)":            true,
		"Retry in 10s":                          true,
		"Retry at 2026-06-01 12:00:00.5+00:00":  true,
		"":                                      false,
		"OSError('down')":                       false,
		"Retry in 10s: OSError('down')":         false,
		"Retry(Retry(...), OSError('down'), 1)": false,
		"Retry at 2026-06-01 12:00:00+00:00: KeyError(1)": false,
	} {
		if task.IsPlainRetry(reason) != want {
			t.Errorf("%q: want %t", reason, want)
		}
	}
}

func TestAStallNamesTheSoloWorkerThatFellSilentBeforeIt(t *testing.T) {
	r := newTrendRig(t, nil)
	r.worker("web")
	gpu := r.worker("gpu")
	r.runReserving(12 * time.Minute)
	gpu.dies()
	long := task.ReservedTask{TaskID: "long", Name: "job", Queue: "render"}
	r.runReserving(9*time.Minute, long)
	r.counted("render", 1, 1)
	r.runReserving(7*time.Minute, long)
	r.view(func(tx store.Reader) error {
		stalled, err := task.StalledQueues(tx, 1, nil)
		if len(stalled) != 1 || stalled[0].Silent == nil || stalled[0].Silent.Name != "gpu" {
			t.Errorf("stalled: %+v", stalled)
		}
		return err
	})
}
