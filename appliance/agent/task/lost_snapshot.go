package task

import (
	"fmt"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/kit/rawjson"
)

const (
	// snapshotLifetime is the minute for which an agent repeats a snapshot, and some seconds for the heartbeat's way to us.
	snapshotLifetime = 65 * time.Second
	// maxClockSkew is the protocol's bound: frames of an agent whose clock is further off are refused.
	maxClockSkew = time.Minute
)

// snapshot is what a Celery worker said of itself at one moment. The heartbeat does not say when that was.
type snapshot struct {
	id     string // pid and uptime, the same in every repeat
	pid    int64
	uptime time.Duration
	active map[string]ackMode // by task id; nil: not reported, as by an agent outside the worker
}

// ackModes reads whether a running task is acknowledged, which also reveals an acks_late that is set on the task alone.
var ackModes = map[string]ackMode{"true": ackEarly, "false": ackLate}

// readSnapshot reads an entry of celery.worker_details; nil when it has no uptime.
func readSnapshot(details rawjson.Value) *snapshot {
	pid, _ := details.Get("stats").Get("pid").Int64()
	uptime, ok := details.Get("stats").Get("uptime").Int64()
	if !ok || uptime < 0 || uptime >= 1<<32 {
		return nil
	}
	s := &snapshot{id: fmt.Sprintf("%d/%d", pid, uptime), pid: pid, uptime: time.Duration(uptime) * time.Second}
	if active := details.Get("active"); active.Kind() == rawjson.Array {
		s.active = map[string]ackMode{}
		for _, entry := range active.Each() {
			id := celeryevent.Text(entry.Get("id"))
			if id == "" { // an entry that cannot be read may be any task
				s.active = nil
				break
			}
			s.active[id] = ackModes[string(entry.Get("acknowledged").Raw())]
		}
	}
	return s
}

// heartbeatAge bounds from below, by the server's clock, when a heartbeat was made and when its snapshots were taken. Zero is unknown.
type heartbeatAge struct {
	madeAfter, takenAfter time.Time
	connected             time.Time // when its sender first connected
}

// ageOf dates a heartbeat, which may have waited in a buffer, even in that of a dead process. sent is stamped when the frame leaves
// and flushed when it was made, both by the agent's clock. connected is when the sending process first connected; zero is unknown.
func ageOf(now, sent time.Time, flushed rawjson.Value, connected time.Time) heartbeatAge {
	made := now
	if at, ok := flushed.Time(); ok {
		made = now.Add(-max(0, sent.Sub(at)))
	} else if flushed.IsNull() { // the process had sent nothing yet
		made = connected
	}
	if made.IsZero() {
		return heartbeatAge{}
	}
	taken := made.Add(-snapshotLifetime)
	if !made.Before(connected) && taken.Before(connected) { // an agent takes no snapshot before it has connected
		taken = connected
	}
	return heartbeatAge{made, taken, connected}
}

// startedBy is the latest time at which the task can have started: the start was dated by some agent's clock, and stored by ours.
func (t *watchedTask) startedBy() time.Time {
	latest := t.StartedAt.Add(maxClockSkew)
	if t.updatedAt.Before(latest) {
		return t.updatedAt
	}
	return latest
}

// unlisted returns the task's mark after a snapshot that was taken after its start and lacks it. p is the process that ran the task,
// and sender the one that sent the snapshot.
func (t *watchedTask) unlisted(s *snapshot, age heartbeatAge, p process, sender uint32, now time.Time) lossMark {
	m, started := t.mark, t.startedBy()
	// Uptime is rounded. A pid proves less, because it repeats in containers.
	younger := started.Before(age.takenAfter.Add(-s.uptime - time.Second/2))
	own := p.hash == sender && p.pid == s.pid && !younger
	mayBeYounger := !own && started.Before(now.Add(-s.uptime))
	switch {
	case p.connected && !own: // a second worker of the same name, as in a rolling restart
	case younger:
		return m.departed(WorkerRestarted, p, now)
	case s.active == nil:
	case mayBeYounger && started.Before(age.connected):
		// An agent's first inspection often times out, and the next snapshot dates the process only roughly. But the task is older
		// than this process's connection too, so any end that the process knew of has come before this list.
		return m.departed(WorkerRestarted, p, now)
	case m.missedBy == "" && mayBeYounger:
		m.missedBy = s.id
	case m.missedBy == "": // its end may be on the way
		return lossMark{missedBy: s.id, reason: missedOnce, ack: m.ack}
	case m.missedBy == s.id:
	case mayBeYounger:
		return m.departed(WorkerRestarted, p, now)
	default:
		return m.missing(notActive, now)
	}
	return m
}

// findMissing compares the started tasks of the heartbeat's workers with their snapshots. Repeats count too: each shows that its
// snapshot is younger than was known.
func (w *ingest) findMissing(h *Heartbeat) error {
	snapshots := map[string]*snapshot{}
	for i := range h.Workers {
		if d := &h.Workers[i]; d.snapshot != nil {
			snapshots[d.Name] = d.snapshot
		}
	}
	if len(snapshots) == 0 || w.r.backlog.Pending() {
		return nil
	}
	if err := w.flushTasks(); err != nil { // ends that came just before the heartbeat
		return err
	}
	peer := w.g.peer
	tasks, err := startedOn(w.tx, peer.ProjectNo, keysOf(snapshots))
	if err != nil || len(tasks) == 0 {
		return err
	}
	connected, err := firstConnect(w.tx, peer)
	if err != nil {
		return err
	}
	age := ageOf(w.g.receivedAt, h.frame.At, h.frame.Payload.Get("last_flush_at"), connected)
	processes := processFinder{tx: w.tx}
	for i := range tasks {
		t := &tasks[i]
		s, mark := snapshots[t.Worker], t.mark
		ack, listed := s.active[t.TaskID]
		switch {
		case listed && !age.madeAfter.Before(mark.missingAt) && !age.madeAfter.Before(mark.lostAt):
			mark = lossMark{ack: ack}
		case !listed && !mark.isOver() && t.startedBy().Before(age.takenAfter):
			p, err := processes.of(t)
			if err != nil {
				return err
			}
			mark = t.unlisted(s, age, p, processOf(peer), w.g.receivedAt)
		}
		if mark == t.mark {
			continue
		}
		if err := setLossMark(w.tx, t.no, mark); err != nil {
			return err
		}
		if !mark.missingAt.IsZero() {
			w.tx.Hint(func() { w.r.hub.Wake(agent.MissingTasks{}) })
		}
	}
	return nil
}
