package batch

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/hours"
	"signalbox/store"
)

const (
	// front is before every position.
	front = math.MinInt64

	atTarget = "the target has it already"
)

// previewer makes the preview of one batch. After a restart it goes on with the items that are not checked.
type previewer struct {
	*Queue
	batch          Batch
	wish           Wish
	source, target *Machine // target is nil for an eviction that names none
	board          *board
	commits        Commits
	items          map[string]*Item      // by resource
	resources      []*pb.ResourceSummary // of the source; read when a group needs them
}

func (q *Queue) beginPreview(ctx context.Context, b Batch) {
	ctx, cancel := context.WithCancel(ctx)
	q.mu.Lock()
	q.previewing[b.No] = cancel
	q.mu.Unlock()
	q.background(ctx, func() error {
		p := &previewer{Queue: q, batch: b}
		err := p.run(ctx)
		if ctx.Err() != nil {
			return nil
		}
		return p.conclude(ctx, err)
	}, func() { cancel(); delete(q.previewing, b.No) })
}

func (p *previewer) run(ctx context.Context) error {
	routes, err := p.o.Routes.List(ctx, false)
	if err != nil {
		return err
	}
	var items []Item
	if err := p.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if p.wish, err = selectWish(tx, p.batch.No); err != nil {
			return err
		}
		if p.board, err = selectBoard(tx, routes, 0); err != nil {
			return err
		}
		if p.wish.Operation == Evict || p.wish.Operation == Move {
			if p.commits, err = SelectCommits(tx); err != nil {
				return err
			}
		}
		items, err = selectItems(tx, p.batch.No, "", front, -1)
		return err
	}); err != nil {
		return err
	}
	if p.source, p.target, err = p.wish.machines(p.board.machines); err != nil {
		return err
	}
	if len(items) == 0 {
		if items, err = p.choose(ctx); err != nil {
			return err
		}
	}
	var due []*Item
	p.items = make(map[string]*Item, len(items))
	for i := range items {
		due, p.items[items[i].Request.ResourceID] = append(due, &items[i]), &items[i]
	}
	for i := 0; i < len(due); i++ {
		it := due[i]
		if it.State != Unchecked {
			continue
		}
		group, err := p.check(ctx, it)
		if err != nil {
			return err
		}
		more, err := p.restOfGroup(ctx, it, group)
		if err != nil {
			return err
		}
		if err := p.update(ctx, "check", func(tx *store.Tx) error {
			current, err := updateItem(tx, it, Unchecked)
			for i := 0; current && err == nil && i < len(more); i++ {
				err = insertItem(tx, more[i])
			}
			return err
		}); err != nil {
			return err
		}
		due = append(due, more...)
	}
	return nil
}

// selectedItems asks the source what it has now.
func (p *previewer) selectedItems(ctx context.Context) ([]Item, error) {
	chosen, err := p.awaitChosen(ctx)
	if err != nil {
		return nil, err
	}
	if len(chosen) > MaxItems {
		return nil, fault.New(fault.Invalid, "%d resources are chosen, and a batch has at most %d", len(chosen), MaxItems)
	}
	items, claims := make([]Item, len(chosen)), map[string]string{}
	for i, c := range chosen {
		items[i] = p.item(c, claims)
	}
	nameNamesakesByPath(items, chosen)
	return items, nil
}

// choose makes the items and stores them.
func (p *previewer) choose(ctx context.Context) (items []Item, err error) {
	if items, err = p.selectedItems(ctx); err != nil {
		return nil, err
	}
	return items, p.update(ctx, "choose", func(tx *store.Tx) error {
		if b, err := ByNo(tx, p.batch.No); err != nil || b.State != Previewing {
			return cmp.Or(err, error(errNotNow))
		}
		for i := range items {
			if err := insertItem(tx, &items[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

// item makes an item of a choice. claims has what earlier items take: no preflight sees the others.
func (p *previewer) item(c choice, claims map[string]string) Item {
	it := Item{BatchNo: p.batch.No, State: Unchecked, SourceNo: p.source.No, Name: archive.Clip(c.line, 512), Request: p.wish.Job}
	refuse := func(code, format string, args ...any) Item {
		it.end(Refused, fmt.Sprintf(format, args...), p.board.now)
		it.Agreed.Code = code
		return it
	}
	r, req := c.resource, &it.Request
	switch {
	case c.several != "":
		return refuse("ambiguous", "several resources have that name; give the path of one: %s", c.several)
	case r == nil:
		return refuse("not_found", "daemon %s lists no such resource", p.source.Name)
	}
	it.Name, it.Bytes, req.ResourceID = inventory.NameOf(r), r.GetSelectedBytes(), r.GetResource().GetResourceId()
	if c.unhashed() {
		it.Bytes = r.GetLogicalBytes()
		return refuse("unhashed", "daemon %s is still hashing it; run `signalbox batches retry BATCH` later", p.source.Name)
	}
	req.Origin = job.Origin{Batch: p.batch.ID, Reason: fmt.Sprintf("batch %s: %s", p.batch.ID.String()[:8], p.batch.Title)}
	if p.target != nil {
		it.TargetNo = p.target.No
	}
	keys := IdentityNames(r.GetResource().GetIdentity())
	switch p.wish.Operation {
	case Adopt:
		keys = nil
	case Evict, Move:
		basis := p.commits.Basis(p.source.No, r.GetResource(), it.TargetNo)
		if basis != nil && p.board.machines[basis.TargetNo] != nil {
			it.TargetNo, req.Target, req.Parent = basis.TargetNo, p.board.machines[basis.TargetNo].ID, basis.Job
		} else if p.wish.Operation == Evict {
			return refuse("unsafe_state", "no job has verified a copy that would stay; copy it first, or adopt the copy")
		}
	}
	if req.Operation == transferJob {
		req.Destination = Destination(r, req.Destination, p.wish.Dir)
		place := placeOf(&it)
		if other, taken := claims[place]; taken {
			// For a torrent its preflight decides: the other item may have the very same files.
			it.Detail = "another item of this batch goes to the same place: " + other
			if id := r.GetResource().GetIdentity(); id.GetInfohashV1()+id.GetInfohashV2() == "" {
				return refuse("path_conflict", "%s", it.Detail)
			}
		}
		keys = append(keys, place)
	}
	for _, key := range keys {
		if other, taken := claims[key]; taken && req.Operation == transferJob {
			return refuse("resource_conflict", "another item of this batch is the same content: %s", other)
		}
	}
	for _, key := range keys {
		claims[key] = PathOf(r)
	}
	return it
}

// Destination completes what was asked with what the resource has at its source.
func Destination(r *pb.ResourceSummary, asked *pb.Destination, dir *string) *pb.Destination {
	d := &pb.Destination{RelativeDir: r.GetRelativeDir(), PreserveLayout: true}
	proto.Merge(d, asked)
	if dir != nil {
		d.RelativeDir = *dir
	}
	return d
}

// check runs the preflight of an item, and returns the other members of its group. Its error ends the whole preview: with a daemon
// gone, the sums would be no sums.
func (p *previewer) check(ctx context.Context, it *Item) ([]preflight.GroupMember, error) {
	req := &it.Request
	basis := req.Parent
	if req.Operation == transferJob {
		req.Parent = uuid.Nil
	}
	if req.EvictAfter && basis != uuid.Nil { // if only the second half of a move is left, the copy need not be read twice
		asCopy := *it
		asCopy.Request.EvictAfter = false
		if v, _ := p.try(ctx, &asCopy); preflight.NothingToCarry(v.Error) { // the next try reports an error
			*req = req.Eviction(basis)
			req.LeaveOut = asCopy.Request.LeaveOut
		}
	}
	v, err := p.try(ctx, it)
	now, changes := p.o.Clock.Now(), v.Summary.Refresh
	switch {
	case err != nil:
		return nil, err
	case v.Error.GetDetails()["check"] == "1" && p.target != nil:
		return nil, fault.New(fault.Unavailable, "%s", v.Error.GetMessage())
	case it.Detail != "" && req.Operation == transferJob && !preflight.NothingToCarry(v.Error) && !p.sharesPlace(it, &v):
		it.end(Refused, it.Detail, now)
		it.Agreed.Code = "path_conflict"
	case preflight.NothingToCarry(v.Error):
		it.end(Skipped, atTarget, now)
	case v.Error != nil:
		it.end(Refused, v.Error.GetMessage(), now)
		it.Agreed.Code = archive.Word(v.Error.GetCode())
	case changes != nil && *changes == preflight.RefreshSummary{} && v.Summary.LeftOut == 0 && !req.EvictAfter:
		it.end(Skipped, "the copy is up to date", now)
	default:
		it.State, it.Detail, it.Agreed, it.Bytes = Queued, "", agreedOf(&v), v.Summary.RequestedBytes
		p.discount(&it.Agreed, &v)
		p.noteGroup(&it.Agreed, &v)
		for _, n := range it.Agreed.Needs {
			if root, stays, _ := lasting(n, it.Agreed.Carried); stays > 0 {
				it.Root, it.RootBytes = root, stays
			}
		}
	}
	return v.Summary.Group, nil
}

func (p *previewer) try(ctx context.Context, it *Item) (preflight.Preview, error) {
	req := it.Request
	if req.Operation == transferJob {
		var why string
		if req.Route, why = p.board.route(it.lane(), req.Route); req.Route == uuid.Nil {
			return preflight.Preview{}, fault.New(fault.NotFound, "%s", why)
		}
	}
	v, err := p.o.Previews.Try(ctx, req)
	if err != nil && !detailOf(err).GetRetryable() {
		return preflight.Preview{Error: detailOf(err)}, nil
	}
	return v, err
}

// conclude stores the sums, or why there are none.
func (p *previewer) conclude(ctx context.Context, failure error) error {
	var sums Sums
	if failure == nil {
		sums, failure = p.sumUp(ctx)
	}
	return p.update(ctx, "previewed", func(tx *store.Tx) error {
		b, err := ByNo(tx, p.batch.No)
		switch {
		case err != nil || b.State != Previewing:
			return err
		case failure != nil:
			b.State, b.Error, b.EndedAt = NoPreview, fault.Message(failure), tx.Now()
		default:
			b.State, b.Sums = Previewed, sums
		}
		return updateBatch(tx, &b)
	})
}

func (p *previewer) sumUp(ctx context.Context) (s Sums, err error) {
	listed, err := p.listed(ctx)
	if err != nil {
		return s, err
	}
	return store.Get(ctx, p.o.Store, func(tx store.Reader) (Sums, error) { return p.sums(tx, listed) })
}

func (p *previewer) sums(tx store.Reader, listed []*pb.ResourceSummary) (Sums, error) {
	items, err := selectItems(tx, p.batch.No, "", front, -1)
	if err != nil {
		return Sums{}, err
	}
	var promised map[string]uint64
	if p.target != nil {
		if promised, err = selectPromised(tx, p.target.No); err != nil {
			return Sums{}, err
		}
	}
	s := sum(items, promised)
	gaps, err := p.gaps(tx, listed)
	if err != nil {
		return Sums{}, err
	}
	s.Warnings = append(s.Warnings, gaps...)
	for _, text := range append(hours.Warnings(p.wish.Hours), archive.KeepFreeWarnings(p.wish.Job.Policies.GetKeepFreeBytes())...) {
		s.Warnings = append(s.Warnings, Remark{Text: text})
	}
	items = slices.DeleteFunc(items, func(it Item) bool { return it.State != Queued })
	retention := p.wish.Job.Policies.GetTrashRetention()
	if room := max(p.source.roomForTrash()-p.source.Open, 0); (p.wish.Operation == Evict || p.wish.Operation == Move) && p.source.Most > 0 &&
		len(items) > room && (retention == nil || retention.AsDuration() > 0) {
		s.Warnings = append(s.Warnings, Remark{Items: len(items) - room, First: items[room].Name, Text: fmt.Sprintf("an eviction stays open until its "+
			"trash is emptied, and daemon %s has room for %d more: the others wait that long. Shorten the retention, or raise archive.max_active_jobs",
			p.source.Name, room)})
	}
	return s, nil
}
