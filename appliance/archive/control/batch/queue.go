package batch

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Previews makes previews; *preflight.Preflight is one.
type Previews interface {
	Try(ctx context.Context, req job.Request) (preflight.Preview, error)
	PreviewFiles(ctx context.Context, req job.Request, patterns []string, by string) (uuid.UUID, error)
	Wait(ctx context.Context, id uuid.UUID) (preflight.Preview, error)
}

// Jobs starts and stops jobs; *job.Engine is one.
type Jobs interface {
	RenewRetention(tx *store.Tx, policy uuid.UUID) error
	Start(ctx context.Context, previewID uuid.UUID, o job.StartOptions, by job.By) (uuid.UUID, error)
	StartEvict(ctx context.Context, jobNo int64) error
	KeepSource(tx *store.Tx, jobNo int64, why string) (bool, error)
}

// Inventory asks daemons what they hold; *inventory.Inventory is one.
type Inventory interface {
	inventory.Querier
	Resources(ctx context.Context, f inventory.Filter, token string, limit int) (inventory.Page, error)
}

// Routes lists routes; *route.Routes is one.
type Routes interface {
	List(ctx context.Context, removed bool) ([]route.View, error)
}

// Warden stands in for a person's consent to the items of policies. It is implemented above this package.
type Warden interface {
	// Prepare asks the daemons for what Admit will judge by. Its error puts the item off.
	Prepare(ctx context.Context, it *Item) error
	// Review reports whether it has taken the item out of the queue because of its preview.
	Review(ctx context.Context, it *Item, p *preflight.Preview) (dropped bool, err error)
	// Admit runs in the transaction that makes the item's job. An item that is not admitted is put off, until its policy drops it.
	// previewed is the source as the job takes it.
	Admit(tx *store.Tx, it *Item, jobNo int64, previewed *pb.ResourceIdentity) (bool, error)
}

// Options of a Queue; all are needed.
type Options struct {
	Store, Upkeep store.Lane
	Clock         clock.Clock
	Hub           *wake.Hub
	Inventory     Inventory
	Previews      Previews
	Jobs          Jobs
	Routes        Routes
	Trouble       func(error)
}

// Queue keeps batches and starts their jobs. Safe for concurrent use.
type Queue struct {
	o      Options
	warden Warden
	work   sync.WaitGroup

	mu         sync.Mutex
	checking   map[int64]lane               // items whose fresh preview is being made
	previewing map[int64]context.CancelFunc // by batch
}

// New makes a Queue. Run does its work.
func New(o Options) *Queue {
	return &Queue{o: o, checking: map[int64]lane{}, previewing: map[int64]context.CancelFunc{}}
}

// SetWarden must be called before Run.
func (q *Queue) SetWarden(w Warden) { q.warden = w }

// Changed has the queue and its watchers look again once the transaction has committed.
func (q *Queue) Changed(tx *store.Tx) { tx.Hint(func() { q.o.Hub.Wake(Key{}) }) }

func (q *Queue) update(ctx context.Context, op string, fn func(*store.Tx) error) error {
	return q.o.Store.Update(ctx, "archive.batch_"+op, func(tx *store.Tx) error {
		q.Changed(tx)
		return fn(tx)
	})
}

// troublePause is the wait after the database has failed.
const troublePause = 5 * time.Second

// Run makes previews and starts jobs until ctx ends.
func (q *Queue) Run(ctx context.Context) error {
	defer q.work.Wait()
	hint := make(chan struct{}, 1)
	for _, key := range []any{Key{}, archive.JobStatesKey{}, archive.DaemonsKey{}} {
		defer q.o.Hub.Notify(key, func() { wake.Hint(hint) }).Stop()
	}
	loop.Loop{Clock: q.o.Clock, Hint: hint, Trouble: q.o.Trouble, Pause: troublePause, MaxPause: time.Minute,
		Turn: func(ctx context.Context, _ bool) (time.Time, error) { return q.turn(ctx) }}.Run(ctx)
	return nil
}

func (q *Queue) turn(ctx context.Context) (next time.Time, err error) {
	if err := q.settle(ctx); err != nil {
		return next, err
	}
	if err := q.startEvicts(ctx); err != nil {
		return next, err
	}
	// Both are taken before the rows are read: work that ends in between counts twice for a moment, never not at all.
	checking, previewing := q.underWay()
	var started, unpreviewed []Batch
	if err := q.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if started, err = batchesIn(tx, Started); err == nil {
			unpreviewed, err = batchesIn(tx, Previewing)
		}
		return err
	}); err != nil {
		return next, err
	}
	for _, b := range unpreviewed {
		if _, begun := previewing[b.No]; !begun {
			q.beginPreview(ctx, b)
		}
	}
	if len(started) == 0 {
		return next, nil
	}
	routes, err := q.o.Routes.List(ctx, false)
	if err != nil {
		return next, err
	}
	err = q.o.Store.View(ctx, func(tx store.Reader) error {
		board, err := selectBoard(tx, routes, 0)
		if err != nil {
			return err
		}
		for _, l := range checking {
			board.count(l.sourceNo, l.targetNo, true)
		}
		for _, b := range started {
			items, due, err := candidates(tx, board, &b, len(checking))
			if err != nil {
				return err
			}
			next = clock.Sooner(next, due)
			for _, it := range items {
				if _, busy := checking[it.No]; !busy && board.waits(&b, &it).String() == "" {
					board.count(it.SourceNo, it.TargetNo, true)
					q.beginItem(ctx, b, it, board)
				}
			}
		}
		return nil
	})
	return next, err
}

// candidates reads the items of a batch that may be next, in their order, and when time alone brings more.
func candidates(tx store.Reader, board *board, b *Batch, checking int) (items []Item, due time.Time, err error) {
	if why, until := board.closed(b); why != "" {
		return nil, until, nil
	}
	lanes, err := selectLanes(tx, b.No)
	if err != nil {
		return nil, due, err
	}
	for _, l := range lanes {
		room := 1
		if m := board.machines[l.sourceNo]; m != nil {
			room = m.Limit - m.Working
		}
		if room <= 0 {
			continue
		}
		first, err := dueItems(tx, b.No, l, room+checking)
		if err != nil {
			return nil, due, err
		}
		items = append(items, first...)
		if len(first) < room+checking { // a lane with enough due items needs no more
			at, err := selectRetry(tx, b.No, l)
			if err != nil {
				return nil, due, err
			}
			due = clock.Sooner(due, at)
		}
	}
	slices.SortFunc(items, func(a, b Item) int { return int(a.Position - b.Position) })
	return items, due, nil
}

func (q *Queue) underWay() (checking map[int64]lane, previewing map[int64]context.CancelFunc) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return maps.Clone(q.checking), maps.Clone(q.previewing)
}

// background runs do, and then has the queue look again. After an error it waits first, or the same work would begin at once.
func (q *Queue) background(ctx context.Context, do func() error, forget func()) {
	q.work.Go(func() {
		if err := do(); err != nil && ctx.Err() == nil {
			q.o.Trouble(err)
			loop.Sleep(ctx, q.o.Clock, troublePause)
		}
		q.mu.Lock()
		forget()
		q.mu.Unlock()
		q.o.Hub.Wake(Key{})
	})
}

// settle notes what has become of jobs: in their items, in items that wait for them, and in batches that are through.
func (q *Queue) settle(ctx context.Context) error {
	var (
		moved    []Item
		released bool
		through  []Batch
	)
	if err := q.o.Store.View(ctx, func(tx store.Reader) error {
		running, err := runningItems(tx)
		for _, it := range running {
			j, err := job.ByNo(tx, it.JobNo)
			if err != nil {
				return err
			}
			if it.follow(j, tx.Now()) {
				moved = append(moved, it)
			}
		}
		if err == nil {
			released, err = anyHolderEnded(tx)
		}
		if err == nil {
			through, err = batchesThrough(tx)
		}
		return err
	}); err != nil || len(moved)+len(through) == 0 && !released {
		return err
	}
	return q.update(ctx, "settle", func(tx *store.Tx) error {
		for i := range moved {
			if _, err := updateItem(tx, &moved[i], Running); err != nil {
				return err
			}
		}
		if err := releaseHeld(tx); err != nil {
			return err
		}
		return q.finish(tx)
	})
}

// follow brings a running item up to its job, and reports whether that changed it.
func (it *Item) follow(j job.Job, now time.Time) bool {
	switch {
	case j.State == pb.JobState_JOB_STATE_FAILED:
		it.end(Failed, j.Why(), now)
		if it.Request.EvictAfter && j.Operation == evictJob {
			it.Detail = "copied, but the source was not evicted: " + j.Why()
		}
	case j.State == pb.JobState_JOB_STATE_CANCELLED:
		it.end(Cancelled, "a user cancelled its job", now)
	case j.State == pb.JobState_JOB_STATE_COMPLETED && it.Request.EvictAfter && j.Operation == transferJob:
		switch {
		case j.EvictNo != 0:
			it.JobNo = j.EvictNo
		case j.Intent == decide.Stopped:
			it.end(Cancelled, "it is copied; the move was cancelled, so the source was not evicted", now)
		default:
			it.end(Failed, "a user marked its transfer as completed, so the source was not evicted", now)
		}
	case j.State == pb.JobState_JOB_STATE_COMPLETED, j.Operation == evictJob && j.Committed && j.Wait == pb.WaitReason_WAIT_REASON_RETENTION:
		it.end(Done, "", now)
	default:
		return false
	}
	return true
}

func (it *Item) end(state ItemState, detail string, now time.Time) {
	it.State, it.Detail, it.EndedAt, it.RetryAt, it.Holder = state, detail, now, time.Time{}, uuid.Nil
}

func (q *Queue) finish(tx *store.Tx) error {
	through, err := batchesThrough(tx)
	if err != nil {
		return err
	}
	for _, b := range through {
		b.State, b.EndedAt = Finished, tx.Now()
		if err := updateBatch(tx, &b); err != nil {
			return err
		}
	}
	return nil
}

// Kept is how long a batch is kept that has ended or was never started. Its jobs stay.
const Kept = 30 * 24 * time.Hour

// Prune deletes old batches, and returns how many rows went.
func (q *Queue) Prune(ctx context.Context) (int, error) {
	return sliced.Update(ctx, q.o.Upkeep, "prune batches", 1, func(tx *store.Tx) (int, error) {
		n, err := pruneBatches(tx, tx.Now().Add(-Kept), 500)
		return int(n), err
	})
}
