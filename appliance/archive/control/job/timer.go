package job

import (
	"cmp"
	"context"
	"sync"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

const (
	// putOff is when a job is looked at again whose wait could not be ended.
	putOff = time.Minute
	// longestAfterStart bounds the waits that a process finds in the database: no wait that time ends is meant to be longer,
	// except that for the end of a retention (archive 2.4, ErrorDetail).
	longestAfterStart = 24 * time.Hour
)

// wake has Run take a turn.
func (e *Engine) wake() { wake.Hint(e.poke) }

// Run does the background work of the engine until ctx ends: waits that time ends, tasks, and the repetition of go-aheads. It
// begins with what the database holds, and returns nil.
func (e *Engine) Run(ctx context.Context) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	loop.Loop{Clock: e.o.Clock, Hint: e.poke, Pause: 5 * time.Second, Trouble: func(err error) { e.o.Observer.Failed("timer", err) },
		Turn: func(ctx context.Context, _ bool) (time.Time, error) {
			next, err := e.turn(ctx)
			for t, ok := e.work.take(); ok; t, ok = e.work.take() {
				tasks.Go(func() { e.do(ctx, t) })
			}
			if err != nil {
				select { // or the work that has failed would be tried again at once
				case <-e.poke:
				default:
				}
			}
			return next, err
		}}.Run(ctx)
	return nil
}

// turn ends the waits that are due, and returns when the next one is.
func (e *Engine) turn(ctx context.Context) (next time.Time, err error) {
	now := e.o.Clock.Now().Round(0) // the date, not the time that passed
	var behind error                // it keeps no job waiting that is due
	switch {
	case e.looked.IsZero():
		behind = e.catchUp(ctx, longestAfterStart)
	case now.Before(e.looked):
		behind = e.catchUp(ctx, retryPause.Cap)
	}
	if behind == nil {
		e.looked = now
	}
	var due []int64
	if err := e.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if due, err = jobsDue(tx, now, 64); err == nil {
			next, err = nextRetryAt(tx)
		}
		return err
	}); err != nil {
		return next, err
	}
	for _, no := range due {
		if err := e.dueOrLater(ctx, no); err != nil {
			return next, err
		}
	}
	if len(due) > 0 {
		return e.turn(ctx)
	}
	again, daemons := e.acks.next(e.o.CommandRetry, now)
	for _, no := range daemons {
		e.o.Hub.Wake(archive.DaemonKey(no))
	}
	until := now.Add(time.Hour) // at the latest, to notice a clock that was set back
	return clock.Sooner(until, clock.Sooner(next, again)), behind
}

// catchUp is for a new process, and for a clock that was set back. It finds the preflights that were lost, and brings forward
// the waits that would otherwise last until the clock has caught up.
func (e *Engine) catchUp(ctx context.Context, longest time.Duration) error {
	return e.update(ctx, "job_waits", func(tx *store.Tx) error {
		checks, err := jobsInPreflight(tx)
		for _, no := range checks {
			e.ask(task{jobNo: no, kind: taskCheck})
		}
		return cmp.Or(err, boundRetries(tx, tx.Now().Add(longest)), e.withEach(tx, jobsWaiting, waitRetention, (*jobTx).boundRetention))
	})
}

// dueOrLater is due; a job that it fails for is put off, so that it keeps none of the others waiting.
func (e *Engine) dueOrLater(ctx context.Context, jobNo int64) error {
	err := e.change(ctx, "job_due", jobNo, (*jobTx).due)
	if err == nil || ctx.Err() != nil {
		return err
	}
	e.o.Observer.Failed("timer", err)
	return e.update(ctx, "job_due", func(tx *store.Tx) error { return putRetryAt(tx, jobNo, tx.Now().Add(putOff)) })
}

// due ends the wait of a job whose time has come, or puts the next look off.
func (jt *jobTx) due() error {
	j, tx := &jt.row, jt.tx
	switch {
	case j.RetryAt.IsZero() || j.RetryAt.After(tx.Now()):
		return nil
	case j.State == stateRunning: // the check of the target has not ended, or was lost
		return jt.move(decide.TimePassed{}, "its wait has ended")
	case j.State != stateWaiting:
		return putRetryAt(tx, j.No, time.Time{})
	case j.Wait == waitRoute && j.RouteNo != 0:
		if ready, _, err := jt.e.o.Routes.Ready(tx, j.RouteNo); err != nil || !ready { // OnRoute ends the wait
			return cmp.Or(err, putRetryAt(tx, j.No, time.Time{}))
		}
	case j.Wait == waitRetention:
		if extension := jt.retentionExtension(); extension != 0 {
			return putRetryAt(tx, j.No, tx.Now().Add(extension))
		}
	case j.Wait == waitReconcile:
		return jt.askAgain()
	}
	return jt.move(decide.Cleared{}, "its wait has ended")
}

// askAgain makes a new decision about a job whose snapshot was promised and did not come.
func (jt *jobTx) askAgain() error {
	now := jt.tx.Now()
	jt.row.RetryAt = time.Time{}
	for _, c := range jt.cmds {
		p := jt.at(c.Daemon.No)
		if c.Kind != archive.RequestJobSnapshot || c.State != command.Accepted || p == nil {
			continue
		}
		if late := c.AckedAt.Add(snapshotWait); late.After(now) && !c.AckedAt.After(now) {
			jt.row.RetryAt = clock.Sooner(jt.row.RetryAt, late)
			continue
		}
		if err := jt.current(); err != nil {
			return err
		}
		v := jt.view.Party(p.Role)
		if !v.Online {
			continue // its next registration decides
		}
		in := decide.Input{Job: &jt.view, Role: p.Role, K: v.Reported, Snapshot: c.ID}
		if err := jt.decided(decide.SnapshotLate(in), in, "the snapshot did not come"); err != nil {
			return err
		}
	}
	return updateJob(jt.tx, &jt.row)
}

// move gives a job an event that makes its time obsolete.
func (jt *jobTx) move(ev decide.Event, what string) error {
	jt.row.RetryAt = time.Time{}
	return jt.advance(ev, cause{what: what})
}

// OnRoute is told, in the transaction that changes whether a route is ready: jobs that wait for it go on when it is, and
// connections that hold a TRANSFER back look again.
func (e *Engine) OnRoute(tx *store.Tx, routeNo int64) error {
	return e.withEach(tx, jobsUsing, routeNo, func(jt *jobTx) error {
		j := &jt.row
		jt.wakes[j.SourceNo], jt.wakes[j.TargetNo] = true, true
		switch ready, _, err := e.o.Routes.Ready(tx, routeNo); {
		case err != nil:
			return err
		case ready && j.State == stateWaiting && j.Wait == waitRoute:
			return jt.move(decide.Cleared{}, "the route is ready")
		case j.State == stateRunning && jt.view.RouteDown:
			return jt.advance(decide.RouteLost{}, cause{what: "the route is not ready"})
		}
		return nil
	})
}
