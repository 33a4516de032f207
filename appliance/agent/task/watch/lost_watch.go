package watch

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

const (
	// missingGrace is how long a worker has to come back, or an agent to become available, before a task is judged without them.
	missingGrace = time.Minute
	// StoppingGrace is how long a worker without an agent has to finish its tasks. It answers no question meanwhile, and its exit is silent.
	StoppingGrace = 30 * time.Minute
	// followMissingFor bounds the questions about one task, and how old an outage may be when it is noticed.
	followMissingFor = 24 * time.Hour
	// probeBackoff spaces those questions: at once, then after 1, 5, 25, 125 and 625 minutes.
	probeBackoff = 4
	// maxLossChanges bounds the tasks that one transaction changes or asks about.
	maxLossChanges = 100
)

// Probe is a question to a task's result backend.
type Probe struct {
	ProjectNo      int64
	Engine, TaskID string
}

// Prober sends probes through agents. It stores each response as the task's backend_state, or ends the task.
type Prober interface {
	// OpenProbes returns those that have no response yet.
	OpenProbes(tx store.Reader) (map[Probe]bool, error)
	// ProbeAgent chooses the agent to ask, if possible the preferred one; uuid.Nil if none can be asked now.
	ProbeAgent(tx store.Reader, p Probe, preferred int64) (uuid.UUID, error)
	SendProbe(tx *store.Tx, p Probe, agentID uuid.UUID) error
}

// LossWatch asks the result backend about missing tasks, and judges those that have no result.
type LossWatch struct {
	st      store.Lane
	clock   clock.Clock
	prober  Prober
	backlog *task.Backlog
	onLost  LostHook
	start   time.Duration
}

// NewLossWatch makes a LossWatch, at the server's start.
func NewLossWatch(st store.Lane, c clock.Clock, p Prober, b *task.Backlog, onLost LostHook) *LossWatch {
	return &LossWatch{st: st, clock: c, prober: p, backlog: b, onLost: onLost, start: c.Elapsed()}
}

// lossChange is the next step for one task, which has its new mark.
type lossChange struct {
	MarkedTask
	ask    uuid.UUID // the agent to probe it through
	judged bool
	worker string // its name, which has become known since the task started
}

func (t *MarkedTask) probe() Probe { return Probe{t.projectNo, t.Engine, t.TaskID} }

// Check takes all steps that are due. It writes nothing when there are none.
func (w *LossWatch) Check(ctx context.Context) error {
	for !w.backlog.Pending() {
		changes, err := store.Get(ctx, w.st, w.plan)
		if err != nil || len(changes) == 0 {
			return err
		}
		if err := w.st.Update(ctx, "follow missing tasks", w.apply); err != nil {
			return err
		}
	}
	return nil
}

func (w *LossWatch) plan(tx store.Reader) ([]lossChange, error) {
	tasks, err := tasksToFollow(tx)
	if err != nil || len(tasks) == 0 {
		return nil, err
	}
	open, err := w.prober.OpenProbes(tx)
	if err != nil {
		return nil, err
	}
	var changes, verdicts []lossChange
	asking := map[string]bool{} // by worker, whose tasks are judged together so that they make one notification
	processes, now := processFinder{tx: tx}, tx.Now()
	for _, t := range tasks {
		p, err := processes.of(&t)
		if err != nil {
			return nil, err
		}
		c := lossChange{MarkedTask: t}
		switch {
		case t.Worker == "" && p.worker != "":
			c.worker = p.worker
		case t.Worker != "", t.followed, p.hasEndedSince(now.Add(-followMissingFor)):
			c.Mark = t.review(p, now)
		}
		following := !c.Mark.missingAt.IsZero()
		if following && !open[t.probe()] && c.Mark.probeDue(now) {
			if c.ask, err = w.agentFor(tx, &t); err != nil {
				return nil, err
			}
		}
		switch {
		case c.ask != uuid.Nil, c.worker != "", c.Mark != t.Mark, t.followed != following:
			changes = append(changes, c)
		case !following:
		case open[t.probe()]:
			asking[t.Worker] = true
		case w.verdictDue(&t, now):
			c.judged = true
			verdicts = append(verdicts, c)
		}
		if len(changes) == maxLossChanges {
			break
		}
	}
	if len(changes) > 0 {
		return changes, nil
	}
	for _, c := range verdicts {
		if len(changes) < maxLossChanges && (!asking[c.Worker] || c.endedWithoutResult()) {
			changes = append(changes, c)
		}
	}
	return changes, nil
}

// review brings the mark up to date with the task's state, its process and the clock.
func (t *MarkedTask) review(p process, now time.Time) Mark {
	m := t.Mark
	switch {
	case t.state != task.Started && t.state != task.Unknown:
		m.missingAt = time.Time{}
	case !t.followed && t.workerHasExited && engine.Of(t.Engine).FinishesAtExit:
		return m.Missing(workerShutDown, now)
	case !t.followed && !p.connected:
		return m.departed(WorkerGone, p, now)
	case m.missingAt.IsZero():
	case t.state == task.Started && m.Reason != NotActive && m.Reason != Aborted && (p.connected || m.Reason == WorkerGone && t.workerIsBack):
		return Mark{Ack: m.Ack}
	case m.missingAt.After(now) || m.probedAt.After(now): // the clock was set back
		m.missingAt, m.probedAt = now, time.Time{}
	case m.LostAt.IsZero():
	case m.Reason == NotActive && (m.backend != "" || t.Steps().RestsOnStream()), now.Sub(m.missingAt) >= followMissingFor:
		m.missingAt = time.Time{}
	}
	return m
}

// reasonAfterGap tells a task that has most likely ended in the gap from one that may have died with its process.
func (m Mark) reasonAfterGap() string {
	if m.Reason == NotActive {
		return inGap
	}
	return cutOffInGap
}

func (m Mark) probeDue(now time.Time) bool {
	if m.probedAt.IsZero() {
		return true
	}
	askedAfter := m.probedAt.Sub(m.missingAt)
	if askedAfter < missingGrace {
		return now.Sub(m.missingAt) >= missingGrace
	}
	return now.Sub(m.probedAt) >= probeBackoff*askedAfter
}

// verdictDue is for a task whose backend has been asked as far as is possible now.
func (w *LossWatch) verdictDue(t *MarkedTask, now time.Time) bool {
	m := t.Mark
	switch {
	case !m.LostAt.IsZero():
		return t.state == task.Started && t.endedWithoutResult() // the response came after the verdict
	case m.backend != "" && !m.probedAt.IsZero() && (m.Reason == WorkerRestarted || m.Reason == NotActive):
		return true
	case m.Reason == WorkerStopping && now.Sub(m.missingAt) < StoppingGrace:
		return false
	}
	return now.Sub(m.missingAt) >= missingGrace && w.clock.Elapsed()-w.start >= missingGrace
}

func (w *LossWatch) agentFor(tx store.Reader, t *MarkedTask) (uuid.UUID, error) {
	preferred, err := agentOf(tx, t)
	if err != nil {
		return uuid.Nil, err
	}
	return w.prober.ProbeAgent(tx, t.probe(), preferred)
}

// gapHidingEnd returns a gap in which the task may have had an ordinary end; nil if there is none.
func (t *MarkedTask) gapHidingEnd(tx store.Reader) (*task.Gap, error) {
	gap, err := history.GapOf(tx, t.projectNo, t.Steps())
	hasDied := t.Mark.Reason == WorkerGone || t.Mark.Reason == WorkerRestarted
	if gap == nil || t.Mark.Reason == Aborted || hasDied && t.Mark.missingAt.Before(gap.Since) {
		return nil, err
	}
	return gap, err
}

func (w *LossWatch) apply(tx *store.Tx) error {
	changes, err := w.plan(tx) // a task may have ended since the snapshot
	if err != nil {
		return err
	}
	lost := map[int64][]MarkedTask{}
	for _, c := range changes {
		var gap *task.Gap
		if c.judged {
			if gap, err = c.gapHidingEnd(tx); err != nil {
				return err
			}
		}
		switch {
		case c.worker != "":
			err = setWorkerOfTask(tx, c.No, c.worker)
		case c.ask != uuid.Nil:
			c.Mark.probedAt = tx.Now()
			err = w.prober.SendProbe(tx, c.probe(), c.ask)
		case gap != nil: // an agent that comes within a day may still find its result
			c.Mark.Reason, c.Mark.LostAt = c.Mark.reasonAfterGap(), tx.Now()
			err = endWithoutResult(tx, c.No)
		case c.judged && c.endedWithoutResult():
			c.Mark.LostAt = tx.Now()
			err = endWithoutResult(tx, c.No)
		case c.judged:
			c.Mark.LostAt = tx.Now()
			lost[c.projectNo] = append(lost[c.projectNo], c.MarkedTask)
		}
		if err != nil {
			return err
		}
		if err := SetLossMark(tx, c.No, c.Mark); err != nil {
			return err
		}
	}
	for projectNo, tasks := range lost {
		described, err := withEvidence(tx, tasks)
		if err != nil {
			return err
		}
		if err := w.onLost(tx, projectNo, described); err != nil {
			return err
		}
	}
	return nil
}
