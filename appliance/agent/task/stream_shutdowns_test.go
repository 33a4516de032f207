package task_test

import (
	"testing"
	"time"

	"signalbox/appliance/agent/task"
)

// redisClients are the connections of workers as Redis lists them.
type redisClients struct {
	r       *streamRig
	since   time.Time
	usedAt  map[string]time.Time // by worker; zero while it sends heartbeats
	timeout time.Duration        // Redis's own; 0: none
}

func (c *redisClients) read() task.Consumption {
	now := c.r.clock.Now()
	all := []task.BrokerConnection{}
	add := func(id string, role task.ConnectionRole, usedAt time.Time) {
		if idle := now.Sub(usedAt); c.timeout == 0 || idle < c.timeout {
			all = append(all, task.BrokerConnection{ID: id, Role: role, Age: now.Sub(c.since), Idle: idle})
		}
	}
	for worker, usedAt := range c.usedAt {
		if usedAt.IsZero() {
			usedAt = now
		}
		add(worker+" events", task.Publisher, usedAt)
		add(worker+" greeting", task.Publisher, c.since)
	}
	return task.Consumption{Connections: all}
}

func TestRedisShowsThatAWorkerWasKilledInItsShutdown(t *testing.T) {
	t.Parallel()
	const lost = "long was lost on worker w (outcome unknown)"
	for name, c := range map[string]struct {
		exit       []string
		timeout    time.Duration
		endsShort  bool // half a minute into the shutdown
		wantAlerts string
	}{
		"it is killed":                             {exit: []string{"w", "idle"}, wantAlerts: lost},
		"it is killed, and Redis has a timeout":    {exit: []string{"w", "idle"}, timeout: 100 * time.Second, wantAlerts: lost},
		"it is killed after another task's end":    {exit: []string{"w"}, endsShort: true, wantAlerts: lost},
		"only the other worker of a deploy exits":  {exit: []string{"idle"}},
		"that, after another task's end":           {exit: []string{"idle"}, endsShort: true},
		"that, and Redis closes idle connections":  {exit: []string{"idle"}, timeout: 100 * time.Second},
		"nobody exits, and Redis closes idle ones": {timeout: 100 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			r := newStreamRig(t)
			w, idle := r.worker("w"), r.worker("idle")
			r.worker("stays")
			redis := &redisClients{r: r, since: r.clock.Now(), timeout: c.timeout, usedAt: map[string]time.Time{"w": {}, "idle": {}, "stays": {}}}
			w.starts("long")
			w.starts("short")
			if !c.endsShort {
				w.finishes("short")
			}
			r.runReading(time.Minute, redis.read)
			w.shutsDown()
			idle.shutsDown()
			redis.usedAt["w"], redis.usedAt["idle"] = r.clock.Now(), r.clock.Now()
			if c.endsShort {
				r.runReading(30*time.Second, redis.read)
				w.finishes("short")
				redis.usedAt["w"] = r.clock.Now()
			}
			r.runReading(10*time.Second, redis.read)
			for _, worker := range c.exit {
				delete(redis.usedAt, worker)
			}
			r.runReading(2*time.Minute, redis.read)
			r.wantAlerts("soon", c.wantAlerts)
			r.runReading(10*time.Minute, redis.read)
			r.wantAlerts("later", "")
		})
	}
}
