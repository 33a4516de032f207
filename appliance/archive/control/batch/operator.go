package batch

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/hours"
	"signalbox/store"
)

// maxPreviewing is how many batches may be previewed at a time.
const maxPreviewing = 8

// complete fills in what follows from the operation, and checks what needs no look at anything else.
func (w *Wish) complete() error {
	r := &w.Job
	switch w.Operation {
	case Transfer, Move, Refresh:
		r.Operation, r.EvictAfter, r.Refresh = transferJob, w.Operation == Move, w.Operation == Refresh
	case Adopt:
		r.Operation, r.Target = adoptJob, cmp.Or(r.Target, r.Source)
	case Evict:
		r.Operation = evictJob
	default:
		return fault.Field("operation", "must be transfer, move, refresh, adopt or evict")
	}
	if err := w.Selection.Validate(); err != nil {
		return err
	}
	if _, err := hours.Parse(w.Hours); err != nil {
		return fault.Field("hours", "%v", err)
	}
	if r.Operation != transferJob && (r.Destination != nil || w.Dir != nil) {
		return fault.Field("destination", "applies only to transfer, move and refresh")
	}
	if w.Dir != nil {
		if err := pathrule.CheckDir(*w.Dir); err != nil {
			return fault.Field("destination.dir", "%s", err)
		}
	}
	// What each item has of its own is filled with something, so that the rest is checked as for one job.
	one := *r
	one.ResourceID = "any"
	switch r.Operation {
	case transferJob:
		one.Route = uuid.Max
	case evictJob:
		one.Target, one.Parent = cmp.Or(one.Target, uuid.Max), uuid.Max
	}
	return one.Validate()
}

// machines finds the daemons; target is nil when none is named.
func (w *Wish) machines(all map[int64]*Machine) (source, target *Machine, err error) {
	source = MachineOf(all, w.Job.Source)
	if w.Job.Target != uuid.Nil {
		target = MachineOf(all, w.Job.Target)
	}
	switch {
	case source.No == 0:
		err = fault.New(fault.NotFound, "there is no daemon %s", w.Job.Source).At("source")
	case target != nil && target.No == 0:
		err = fault.New(fault.NotFound, "there is no daemon %s", w.Job.Target).At("target")
	}
	return source, target, err
}

// Preview stores a batch and has its preview made; nothing else happens until it is started. Invalid names the field that breaks
// a rule; NotFound: a daemon or a route is not there; Unavailable: a daemon is offline, or too many previews are being made.
func (q *Queue) Preview(ctx context.Context, w Wish, by string) (uuid.UUID, error) {
	if err := w.complete(); err != nil {
		return uuid.Nil, err
	}
	routes, err := q.o.Routes.List(ctx, false)
	if err != nil {
		return uuid.Nil, err
	}
	b := Batch{ID: uuid.New(), Operation: w.Operation, State: Previewing, Hours: w.Hours, CreatedBy: by}
	return b.ID, q.update(ctx, "preview", func(tx *store.Tx) error {
		board, err := selectBoard(tx, routes, 0)
		if err != nil {
			return err
		}
		source, target, err := w.machines(board.machines)
		if err != nil {
			return err
		}
		if err := board.mayPreview(&w, source, target); err != nil {
			return err
		}
		if err := checkPreviewing(tx); err != nil {
			return err
		}
		where := "at " + source.Name
		if w.Job.Operation == transferJob {
			where = fmt.Sprintf("from %s to %s", source.Name, target.Name)
		}
		b.Title, b.CreatedAt = archive.Clip(fmt.Sprintf("%s %s (%s)", w.Operation, where, w.Selection), 512), tx.Now()
		if err := insertBatch(tx, &b, w); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, b.ID.String())
	})
}

func checkPreviewing(tx store.Reader) error {
	others, err := batchesIn(tx, Previewing)
	if err == nil && len(others) >= maxPreviewing {
		err = fault.New(fault.Unavailable, "%d batches are being previewed; try again later, or cancel one", len(others))
	}
	return err
}

// errUnavailable says why a machine does not count as online.
func (m *Machine) errUnavailable() error {
	if m.Away.Disk {
		return fault.New(fault.Unavailable, "a root of daemon %s is missing or not mounted; `signalbox daemons show %[1]s` says what to do", m.Name)
	}
	return fault.New(fault.Unavailable, "daemon %s is offline", m.Name)
}

// mayPreview refuses at once what every item would be refused for.
func (b *board) mayPreview(w *Wish, source, target *Machine) error {
	for _, m := range []*Machine{source, target} {
		if m != nil && !m.Online {
			return m.errUnavailable()
		}
	}
	if w.Job.Operation != pb.JobOperation_JOB_OPERATION_TRANSFER {
		return nil
	}
	switch id, why := b.route(lane{sourceNo: source.No, targetNo: target.No}, w.Job.Route); {
	case id == uuid.Nil:
		return fault.New(fault.NotFound, "%s", why)
	case why != "":
		return fault.New(fault.Unavailable, "%s", why)
	}
	return nil
}

// Retry previews, as a new batch, the items that were refused, have failed or were cancelled.
func (q *Queue) Retry(ctx context.Context, ref, by string) (uuid.UUID, error) {
	var w Wish
	if err := q.o.Store.View(ctx, func(tx store.Reader) error {
		b, err := find(tx, ref)
		if err != nil {
			return err
		}
		if b.Operation == OfPolicy {
			return fault.New(fault.Conflict, "the batch belongs to a policy: retry the policy")
		}
		if w, err = selectWish(tx, b.No); err != nil || b.State == NoPreview {
			return err
		}
		items, err := selectItems(tx, b.No, "", front, -1)
		w.Selection.All, w.Selection.Names = false, nil
		for _, it := range items {
			if it.State == Refused || it.State == Failed || it.State == Cancelled {
				w.Selection.Names = append(w.Selection.Names, cmp.Or(it.Request.ResourceID, it.Name))
			}
		}
		if err == nil && len(w.Selection.Names) == 0 {
			err = fault.New(fault.Conflict, "no item of the batch was refused, has failed or was cancelled")
		}
		return err
	}); err != nil {
		return uuid.Nil, err
	}
	return q.Preview(ctx, w, by)
}

// change carries out a person's decision about a batch that is in one of the states.
func (q *Queue) change(ctx context.Context, ref string, states []State, fn func(*store.Tx, *Batch) error) error {
	return q.update(ctx, "change", func(tx *store.Tx) error {
		b, err := find(tx, ref)
		if err != nil {
			return err
		}
		if !slices.Contains(states, b.State) {
			return fault.New(fault.Conflict, "the batch is in state %s", b.State)
		}
		if err := fn(tx, &b); err != nil {
			return err
		}
		if err := updateBatch(tx, &b); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, b.ID.String())
	})
}

// Start is the consent to a preview: the batch goes to the end of the queue.
func (q *Queue) Start(ctx context.Context, ref, by string) error {
	return q.change(ctx, ref, []State{Previewed}, func(tx *store.Tx, b *Batch) error {
		if first, err := selectItems(tx, b.No, Queued, front, 1); err != nil || len(first) == 0 {
			return cmp.Or(err, error(fault.New(fault.Conflict, "no item of the batch can be done")))
		}
		b.State, b.StartedBy, b.StartedAt = Started, by, tx.Now()
		return place(tx, b, Place{})
	})
}

// Pause has no more items of the batch start, or lets them again, those that were put off at once. Jobs that run go on,
// but no move starts its evict and no trash is purged.
func (q *Queue) Pause(ctx context.Context, ref string, paused bool) error {
	return q.change(ctx, ref, []State{Previewed, Started}, func(tx *store.Tx, b *Batch) error {
		if b.Paused = paused; paused {
			return nil
		}
		return Hurry(tx, b.No)
	})
}

// Cancel takes items out of the queue; without any, all that have no job, which ends the batch. Copies under way
// finish then, and no source is evicted that is not in the trash yet.
func (q *Queue) Cancel(ctx context.Context, ref string, items []int64) error {
	return q.change(ctx, ref, []State{Previewing, Previewed, Started}, func(tx *store.Tx, b *Batch) error {
		if len(items) > 0 {
			return eachQueued(tx, b, items, func(it *Item) error { return cancelItems(tx, b.No, it.No) })
		}
		if b.Operation == OfPolicy {
			return fault.New(fault.Conflict, "the batch belongs to a policy: pause it, or disable the policy")
		}
		b.State, b.EndedAt = Withdrawn, tx.Now()
		no := b.No
		tx.AfterCommit(func() { q.stopPreview(no) })
		if _, err := q.keepSources(tx, b.No, "its batch was cancelled"); err != nil {
			return err
		}
		return cancelItems(tx, b.No, 0)
	})
}

func (q *Queue) stopPreview(batchNo int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if cancel := q.previewing[batchNo]; cancel != nil {
		cancel()
	}
}

func eachQueued(tx *store.Tx, b *Batch, items []int64, fn func(*Item) error) error {
	for _, no := range items {
		it, ok, err := itemByNo(tx, no)
		switch {
		case err != nil:
			return err
		case !ok || it.BatchNo != b.No:
			return fault.New(fault.NotFound, "the batch has no item %d", no)
		case it.State != Queued:
			return fault.New(fault.Conflict, "item %d is not queued: it is %s", no, it.State)
		}
		if err := fn(&it); err != nil {
			return err
		}
	}
	return nil
}

// Place is a place in the queue; zero is the last.
type Place struct {
	First  bool
	Before string // a batch
}

// Move gives a batch another place in the queue, or items the first or last place in their batch, in the order given.
func (q *Queue) Move(ctx context.Context, ref string, items []int64, to Place) error {
	if len(items) == 0 {
		return q.change(ctx, ref, []State{Started}, func(tx *store.Tx, b *Batch) error { return place(tx, b, to) })
	}
	if to.Before != "" {
		return fault.Field("before", "is for a whole batch; items go first or last")
	}
	if items = slices.Clone(items); to.First {
		slices.Reverse(items)
	}
	return q.change(ctx, ref, []State{Previewed, Started}, func(tx *store.Tx, b *Batch) error {
		return eachQueued(tx, b, items, func(it *Item) error { return moveItem(tx, it, to.First) })
	})
}

func place(tx *store.Tx, b *Batch, to Place) error {
	list, err := batchesIn(tx, Started)
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(other Batch) bool { return other.No == b.No })
	at := len(list)
	switch {
	case to.First:
		at = 0
	case to.Before != "":
		before, err := find(tx, to.Before)
		if err != nil {
			return err
		}
		if at = slices.IndexFunc(list, func(other Batch) bool { return other.No == before.No }); at < 0 {
			return fault.Field("before", "must be another batch that is in the queue")
		}
	}
	return putInOrder(tx, slices.Insert(list, at, *b))
}

// PauseAll has no item of any batch or policy start, or lets them again.
func (q *Queue) PauseAll(ctx context.Context, paused bool) error {
	return q.update(ctx, "pause_all", func(tx *store.Tx) error {
		n := int64(0)
		if paused {
			n = 1
		}
		if err := store.SetMetaNumber(tx, pausedKey, n); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, "queue")
	})
}

// SetLimit says how many jobs a daemon may be at work on before the queue waits.
func (q *Queue) SetLimit(ctx context.Context, daemon uuid.UUID, jobs int) error {
	if jobs < 0 || jobs > MaxLimit {
		return fault.Field("jobs", "must be 0 to %d", MaxLimit)
	}
	return q.update(ctx, "limit", func(tx *store.Tx) error {
		if found, err := putLimit(tx, daemon, jobs); err != nil || !found {
			return cmp.Or(err, error(fault.New(fault.NotFound, "there is no daemon %s", daemon)))
		}
		return audit.RecordAct(ctx, tx, daemon.String())
	})
}
