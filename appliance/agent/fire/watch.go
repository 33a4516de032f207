package fire

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// WatchOptions are the settings of a Watch.
type WatchOptions struct {
	// Grace is how long a run may be late before its schedule is overdue.
	Grace time.Duration
	// Backlog keeps the grace from beginning while runs may be held back. It may be nil.
	Backlog *task.Backlog
	// Refresh asks an agent to report its schedules again. It must not block.
	Refresh func(agentID uuid.UUID)
	// Overdue is called in the transaction that makes a schedule overdue. It returns the store's errors only.
	Overdue func(tx *store.Tx, s schedule.Schedule) error
}

// Watch finds schedules whose runs have stopped coming, whichever scheduler sends them. A run has come when a worker has
// reported its task. Before its first such run nothing shows that a schedule's workers report at all, so until then one of ours is
// judged by whether its task was submitted, a Celery beat entry once any worker of the project reports, and another scheduler's not at all.
type Watch struct {
	fires *Fires
	opts  WatchOptions

	date    time.Time // at the last check
	elapsed time.Duration
	tail    taskTail
	search  taskSearch
	late    map[int64]*lateness // by schedule
}

// lateness is kept in memory and counted by Clock.Elapsed. So a restart gives agents the whole grace to deliver what they have
// buffered, and setting the clock does not shorten it.
type lateness struct {
	dueAt time.Time
	since time.Duration
	asked bool // its agent, for a fresh report
}

// NewWatch returns a Watch. It starts nothing.
func (f *Fires) NewWatch(opts WatchOptions) *Watch {
	return &Watch{fires: f, opts: opts, date: f.opts.Clock.Now(), elapsed: f.opts.Clock.Elapsed()}
}

// Interval is how often Check is to be called.
func (w *Watch) Interval() time.Duration { return min(10*time.Second, w.opts.Grace/4) }

// Check records the runs that have come, raises and clears alerts, and returns how many schedules it changed. It writes
// nothing while nothing changes. One caller at a time.
func (w *Watch) Check(ctx context.Context) (changed int, err error) {
	if err := w.followClock(ctx); err != nil {
		return 0, err
	}
	if err := w.findUnconfirmedTasks(ctx); err != nil {
		return 0, err
	}
	var watched []schedule.Watched
	read := func(tx store.Reader) (err error) {
		watched, err = schedule.ListWatched(tx)
		return err
	}
	if err := w.fires.st.View(ctx, read); err != nil || len(watched) == 0 {
		w.late, w.tail = nil, taskTail{}
		return 0, err
	}
	if err := w.recordForeignRuns(ctx, watched); err != nil {
		return 0, err
	}
	w.refresh(watched)
	// The same step runs twice: on a snapshot, to find whether anything changes, and then in the transaction that stores it.
	step := func(tx store.Reader, keep func(before, after *schedule.Schedule) error) error {
		if err := read(tx); err != nil {
			return err
		}
		changed = 0
		late := map[int64]*lateness{}
		for i := range watched {
			after := watched[i].Schedule
			moved, err := w.expect(tx, &after, watched[i].Excused)
			if err != nil {
				return err
			}
			judged, err := w.judge(tx, &after, late)
			if err != nil {
				return err
			}
			if moved || judged {
				changed++
				if err := keep(&watched[i].Schedule, &after); err != nil {
					return err
				}
			}
		}
		w.late = late
		return nil
	}
	err = w.fires.st.View(ctx, func(tx store.Reader) error { return step(tx, func(_, _ *schedule.Schedule) error { return nil }) })
	if err != nil || changed == 0 {
		return 0, err
	}
	err = w.fires.st.Update(ctx, "watch schedules", func(tx *store.Tx) error {
		return step(tx, func(before, after *schedule.Schedule) error {
			if err := schedule.SetExpectation(tx, after.No, after.Expectation); err != nil || before.OverdueAt != nil || after.OverdueAt == nil {
				return err
			}
			if after.FirstRunDue { // only needs_attention rules report that, so that no existing automation rule acts on it
				return nil
			}
			return w.opts.Overdue(tx, *after)
		})
	})
	return changed, err
}

// followClock starts afresh when the clock was set forward, over slots that never came. A clock that was set back only delays
// alerts, which is put up with for a day: Celery beat also waits until the clock has caught up.
func (w *Watch) followClock(ctx context.Context) error {
	date, elapsed := w.fires.opts.Clock.Now(), w.fires.opts.Clock.Elapsed()
	if step := date.Sub(w.date) - (elapsed - w.elapsed); step > w.opts.Grace/2 || step < -24*time.Hour {
		if err := w.fires.st.Update(ctx, "follow the clock", schedule.ResetAfterClockStep); err != nil {
			return err
		}
	}
	w.date, w.elapsed = date, elapsed
	return nil
}

// expect updates what is expected of a schedule, and reports whether that changed.
func (w *Watch) expect(tx store.Reader, s *schedule.Schedule, excused bool) (moved bool, err error) {
	switch {
	case excused:
		moved, s.DueAt, s.OverdueAt = s.DueAt != nil, nil, nil
	case s.Ours():
		came, next, err := newestRunThatCame(tx, s)
		if err != nil || came.IsZero() {
			return false, err
		}
		// Later runs must not hide a missing one, so they count only once its alert is raised.
		if s.OverdueAt == nil {
			if awaits, err := awaitsMissingRun(tx, s); err != nil || awaits {
				return false, err
			}
		}
		moved, s.SeenAt, s.DueAt, s.OverdueAt = true, &came, store.TimeOrNil(next), nil
	case s.DueAt == nil && s.SeenAt != nil:
		s.DueAt = s.ExpectedAfter(tx.Now())
		moved = s.DueAt != nil
	case s.DueAt == nil && s.AwaitsFirstRun():
		if reports, err := anyWorkerReports(tx, s); err != nil || !reports {
			return false, err
		}
		s.DueAt, s.FirstRunDue = s.ExpectedAfter(tx.Now()), true
		moved = s.DueAt != nil
	}
	return moved, nil
}

// judge raises or clears the alert of a schedule whose run should have come, and reports whether it did.
func (w *Watch) judge(tx store.Reader, s *schedule.Schedule, late map[int64]*lateness) (changed bool, err error) {
	now := tx.Now()
	if s.DueAt == nil || now.Before(*s.DueAt) {
		return false, nil
	}
	if s.Ours() && s.SeenAt == nil {
		last, err := lastSubmission(tx, s)
		if err != nil {
			return false, err
		}
		if last.succeeded && s.OverdueAt != nil {
			s.DueAt, s.OverdueAt = &last.firedAt, nil
			return true, nil
		}
		if !last.failed() || now.Sub(last.endedAt) > alertWithin {
			if awaits, err := awaitsMissingRun(tx, s); err != nil || !awaits {
				return false, err
			}
		}
	}
	return s.OverdueAt == nil && w.raiseAfterGrace(now, s, late), nil
}

// raiseAfterGrace notes a schedule in late, and makes it overdue when the grace is over.
func (w *Watch) raiseAfterGrace(now time.Time, s *schedule.Schedule, late map[int64]*lateness) (raised bool) {
	l := w.late[s.No]
	if l == nil || !l.dueAt.Equal(*s.DueAt) || w.opts.Backlog.Pending() {
		l = &lateness{dueAt: *s.DueAt, since: w.elapsed}
	}
	late[s.No] = l
	if w.elapsed-l.since >= w.opts.Grace {
		s.OverdueAt = &now
	}
	return s.OverdueAt != nil
}

// refresh asks for fresh reports halfway through the grace. Agents report every 15 minutes by themselves, so a late schedule may
// have been disabled or removed since.
func (w *Watch) refresh(watched []schedule.Watched) {
	asked := map[uuid.UUID]bool{}
	for i := range watched {
		s := &watched[i]
		if l := w.late[s.No]; l != nil && !l.asked && s.Reported() && w.elapsed-l.since >= w.opts.Grace/2 {
			l.asked, asked[*s.ReportedBy] = true, true
		}
	}
	for agentID := range asked {
		w.opts.Refresh(agentID)
	}
}
