package job

import (
	"context"
	"math"
	"strconv"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Bounds of one page.
const (
	MaxPage     = 500
	defaultPage = 50
	pageOfStory = 200
)

// Filter selects jobs. Zero fields select all.
type Filter struct {
	States    []pb.JobState // WAITING also takes jobs at a Standstill
	Open      bool          // only jobs that have not ended; not together with States
	Daemon    uuid.UUID     // source or target
	Operation pb.JobOperation

	LowID, HighID uuid.UUID // the range of ids, if HighID is set

	DaemonNo int64 // set by List from Daemon
}

// openStates are the states of a job that has not ended.
var openStates = []pb.JobState{pb.JobState_JOB_STATE_PENDING, pb.JobState_JOB_STATE_PREFLIGHT,
	pb.JobState_JOB_STATE_ASSIGNING, pb.JobState_JOB_STATE_RUNNING, pb.JobState_JOB_STATE_STALLED,
	pb.JobState_JOB_STATE_WAITING, pb.JobState_JOB_STATE_CANCELLING, pb.JobState_JOB_STATE_MANUAL}

// Listed is one job of a list, with the names a person knows.
type Listed struct {
	Job
	Source, Target Peer      // zero where the job has none
	Parent         uuid.UUID // uuid.Nil: none
	Evict          uuid.UUID // that a move went on with; uuid.Nil: none
	Eviction       *Listed   // that job
	Step           pb.JobStep
	Steps          int
	Standstill     *Standstill // nil: none
	PurgeHold      Hold        // what its due purge waits for; zero: nothing that a person has to undo
}

// Page is one page of a list; Next is empty on the last.
type Page struct {
	Jobs []Listed
	Next string
}

// List returns jobs, newest first. The cursor is empty or the Next of the page before; limit 0 is 50, at most 500.
func (e *Engine) List(ctx context.Context, f Filter, cursor string, limit int) (p Page, err error) {
	before, err := pageCursor.Parse(cursor, math.MaxInt64)
	if err != nil {
		return p, err
	}
	if f.Open {
		f.States = openStates
	}
	limit = pageLimit(limit)
	err = e.o.Store.View(ctx, func(tx store.Reader) error {
		p = Page{}
		if f.Daemon != uuid.Nil {
			peer, ok, err := peerByID(tx, f.Daemon)
			if err != nil {
				return err
			}
			if !ok {
				return fault.New(fault.NotFound, "no daemon %s", f.Daemon)
			}
			f.DaemonNo = peer.No
		}
		standing, err := e.standing(tx, f, before)
		if err != nil {
			return err
		}
		jobs, err := listJobs(tx, f, standing, before, limit+1)
		if err != nil {
			return err
		}
		if len(jobs) > limit {
			jobs = jobs[:limit]
			p.Next = strconv.FormatInt(jobs[limit-1].No, 10)
		}
		for i := range jobs {
			l, err := e.listed(tx, jobs[i])
			if err != nil {
				return err
			}
			p.Jobs = append(p.Jobs, l)
		}
		return nil
	})
	return p, err
}

func pageLimit(n int) int {
	if n <= 0 {
		return defaultPage
	}
	return min(n, MaxPage)
}

var pageCursor = input.NumericCursor{Invalid: "not one that a page gave"}

func (e *Engine) listed(tx store.Reader, j Job) (l Listed, err error) {
	l.Job = j
	if j.SourceNo != 0 {
		if l.Source, err = peerByNo(tx, j.SourceNo); err != nil {
			return l, err
		}
	}
	if j.TargetNo != 0 {
		if l.Target, err = peerByNo(tx, j.TargetNo); err != nil {
			return l, err
		}
	}
	if j.ParentNo != 0 {
		parent, err := ByNo(tx, j.ParentNo)
		if err != nil {
			return l, err
		}
		l.Parent = parent.ID
	}
	if j.EvictNo != 0 {
		evict, err := ByNo(tx, j.EvictNo)
		if err != nil {
			return l, err
		}
		eviction, err := e.listed(tx, evict)
		if err != nil {
			return l, err
		}
		l.Evict, l.Eviction = evict.ID, &eviction
	}
	plan := archive.Plan(j.Operation)
	l.Steps = len(plan)
	if j.Position < len(plan) && j.Definition != nil {
		l.Step = j.Restore.Step(plan[j.Position].Step)
	}
	if l.PurgeHold, err = e.purgeHold(tx, &l); err != nil {
		return l, err
	}
	l.Standstill, err = e.standstill(tx, &l)
	return l, err
}

// Counts returns how many jobs are in each state that any is in.
func (e *Engine) Counts(ctx context.Context) (map[pb.JobState]int64, error) {
	return store.Get(ctx, e.o.Store, countJobs)
}

// Timeline returns a job's story, oldest first. The cursor is empty or the Next of the page before; Next is never empty,
// so that a reader can come back for what happens later.
func (e *Engine) Timeline(ctx context.Context, id uuid.UUID, cursor string, limit int) (entries []Entry, next string,
	err error) {
	after, err := pageCursor.Parse(cursor, 0)
	if err != nil {
		return nil, "", err
	}
	err = e.o.Store.View(ctx, func(tx store.Reader) error {
		j, err := find(tx, id)
		if err != nil {
			return err
		}
		entries, err = selectTimeline(tx, j.No, after, pageLimit(limit))
		return err
	})
	if n := len(entries); n > 0 {
		after = entries[n-1].No
	}
	return entries, strconv.FormatInt(after, 10), err
}

func find(tx store.Reader, id uuid.UUID) (Job, error) {
	j, ok, err := jobByID(tx, id)
	if err == nil && !ok {
		err = fault.New(fault.NotFound, "no job %s", id)
	}
	return j, err
}

// Watch follows the changes of one job. It must be stopped. Not safe for concurrent use.
type Watch struct {
	e     *Engine
	jobNo int64
	after int64
	hint  *wake.Watch
}

// Change is what a Watch gives: the entries since the last one, at most a page of them, and the job as it is now.
type Change struct {
	Entries []Entry
	Cursor  string
	Job     Listed
	More    bool // another page is there at once
}

// Watch begins to follow a job: after the entry that the cursor names, or without one from its first entry.
func (e *Engine) Watch(ctx context.Context, id uuid.UUID, cursor string) (*Watch, error) {
	after, err := pageCursor.Parse(cursor, 0)
	if err != nil {
		return nil, err
	}
	w := &Watch{e: e, after: after}
	err = e.o.Store.View(ctx, func(tx store.Reader) error {
		head, err := timelineHead(tx)
		if err != nil {
			return err
		}
		if after > head {
			return fault.New(fault.Stale, "cursor: %d is beyond the last entry; the database was restored, start over", after)
		}
		j, err := find(tx, id)
		w.jobNo = j.No
		return err
	})
	if err != nil {
		return nil, err
	}
	w.hint = e.o.Hub.Watch(archive.JobKey(w.jobNo))
	return w, nil
}

// C receives when there may be something new since the last Next: a hint, also for progress, which has no entry.
func (w *Watch) C() <-chan struct{} { return w.hint.C() }

// Stop ends the watch.
func (w *Watch) Stop() { w.hint.Stop() }

// Next reads what is new without waiting.
func (w *Watch) Next(ctx context.Context) (c Change, err error) {
	err = w.e.o.Store.View(ctx, func(tx store.Reader) error {
		c = Change{}
		if c.Entries, err = selectTimeline(tx, w.jobNo, w.after, pageOfStory); err != nil {
			return err
		}
		j, err := ByNo(tx, w.jobNo)
		if err != nil {
			return err
		}
		c.Job, err = w.e.listed(tx, j)
		return err
	})
	if err != nil {
		return c, err
	}
	if n := len(c.Entries); n > 0 {
		w.after = c.Entries[n-1].No
		c.More = n == pageOfStory
	}
	c.Cursor = strconv.FormatInt(w.after, 10)
	return c, nil
}
