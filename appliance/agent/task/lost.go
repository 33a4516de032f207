package task

import (
	"fmt"
	"time"

	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// A started task is lost when its worker's own reports show that it no longer runs there. A closed socket is no such report. The
// mark is made for one start, so any later event of the task ends it and ingest need not know of it.

// Lost selects lost tasks in place of a state. Their state stays Started.
const Lost = "lost"

// Why a task is lost.
const (
	WorkerRestarted = "worker_restarted" // the worker's present process is younger than the task's start
	NotActive       = "not_active"       // two lists of the worker's active tasks, both taken after the start, lack it
)

// LostRetryWarning goes with every way of retrying a lost task.
const LostRetryWarning = "A lost task may have done some or all of its work, and with acks_late the broker delivers it again by itself. " +
	"Retry it only if it is safe to run twice."

const (
	// snapshotLifetime is the minute for which an agent repeats a snapshot, and some seconds for the heartbeat's way to us.
	snapshotLifetime = 65 * time.Second
	// maxClockSkew is the protocol's bound: frames of an agent whose clock is further off are refused.
	maxClockSkew = time.Minute
)

// LostTask is a task that has just been found lost.
type LostTask struct {
	Engine, TaskID, Name, Queue, Worker string
	StartedAt, LostAt                   time.Time
}

// LostHook is called in the transaction that marks the tasks. It returns none but the store's errors.
type LostHook func(tx *store.Tx, projectNo, agentNo int64, lost []LostTask) error

// snapshot is what a Celery worker said of itself at one moment. The heartbeat does not say when that was.
type snapshot struct {
	id     string // pid and uptime, the same in every repeat
	uptime time.Duration
	active map[string]bool // task ids; nil: not reported, as by an agent outside the worker
}

// readSnapshot reads an entry of celery.worker_details; nil when it has no uptime.
func readSnapshot(details rawjson.Value) *snapshot {
	pid, _ := details.Get("stats").Get("pid").Int64()
	uptime, ok := details.Get("stats").Get("uptime").Int64()
	if !ok || uptime < 0 || uptime >= 1<<32 {
		return nil
	}
	s := &snapshot{id: fmt.Sprintf("%d/%d", pid, uptime), uptime: time.Duration(uptime) * time.Second}
	if active := details.Get("active"); active.Kind() == rawjson.Array {
		s.active = map[string]bool{}
		for _, entry := range active.Each() {
			id, ok := entry.Get("id").Str()
			if !ok { // an entry that cannot be read may be any task
				s.active = nil
				break
			}
			s.active[id] = true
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

// lossMark is the evidence about one start of a task.
type lossMark struct {
	missedBy string // id of the first snapshot that lacked it
	lostAt   time.Time
	reason   string
}

// startedTask is a task in the state started.
type startedTask struct {
	LostTask
	no        int64
	updatedAt time.Time
	mark      lossMark
}

// judge returns the task's mark after a snapshot of its worker.
func (t *startedTask) judge(s *snapshot, age heartbeatAge, now time.Time) lossMark {
	// The start was reported by some agent's clock, and stored by ours.
	startedBy := t.StartedAt.Add(maxClockSkew)
	if t.updatedAt.Before(startedBy) {
		startedBy = t.updatedAt
	}
	switch m := t.mark; {
	case s.active[t.TaskID] && !age.madeAfter.Before(m.lostAt):
		return lossMark{}
	case s.active[t.TaskID], !m.lostAt.IsZero(), !startedBy.Before(age.takenAfter):
	case startedBy.Before(age.takenAfter.Add(-s.uptime - time.Second/2)): // uptime is rounded; a pid proves less, as it repeats in containers
		return lossMark{lostAt: now, reason: WorkerRestarted}
	case s.active == nil:
	case startedBy.Before(age.connected) && startedBy.Before(now.Add(-s.uptime)):
		// An agent's first inspection often times out, and the next snapshot dates the process only roughly. But the task is older
		// than this process's connection too, so any end that the process knew of has come before this list.
		return lossMark{lostAt: now, reason: WorkerRestarted}
	case m.missedBy == "": // its end may be on the way
		return lossMark{missedBy: s.id}
	case m.missedBy != s.id:
		return lossMark{lostAt: now, reason: NotActive}
	}
	return t.mark
}

// findLost holds the started tasks of the heartbeat's workers against their snapshots. Repeats count too: each shows that its
// snapshot is younger than was known.
func (w *ingest) findLost(h *Heartbeat) error {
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
	tasks, err := startedOn(w.tx, peer.ProjectNo, snapshots)
	if err != nil || len(tasks) == 0 {
		return err
	}
	connected, err := firstConnect(w.tx, peer)
	if err != nil {
		return err
	}
	age := ageOf(w.now, h.frame.At, h.frame.Payload.Get("last_flush_at"), connected)
	var lost []LostTask
	for i := range tasks {
		t := &tasks[i]
		mark := t.judge(snapshots[t.Worker], age, w.now)
		if mark == t.mark {
			continue
		}
		if err := setLossMark(w.tx, t.no, mark); err != nil {
			return err
		}
		if t.LostAt = mark.lostAt; !t.LostAt.IsZero() {
			lost = append(lost, t.LostTask)
		}
	}
	if len(lost) == 0 || w.r.lost == nil {
		return nil
	}
	return w.r.lost(w.tx, peer.ProjectNo, peer.AgentNo, lost)
}

// lost explains a task that is lost.
func (e *explanation) lost() {
	why := "twice reported its running tasks without this one"
	if e.Task.LostReason == WorkerRestarted {
		why = "was restarted before it reported a result"
	}
	e.conclude(Lost, "It is lost: its worker %s %s.", *e.Task.WorkerName, why)
	e.say("If a result still arrives, the task gets that state.")
	e.Advice = LostRetryWarning
}
