package preflight

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

var _ job.Preflight = (*Preflight)(nil)

// Routes is what a preflight needs of package route.
type Routes interface {
	Ready(tx store.Reader, routeNo int64) (ready bool, why string, err error)
}

// Options of a Preflight.
type Options struct {
	Inventory *inventory.Inventory
	Routes    Routes
	Hub       *wake.Hub
	Clock     clock.Clock // nil: the system's
	// Upkeep runs retention in small slices beside other writes; nil: the ordinary store.
	Upkeep store.Lane
	// Trouble is told of a preview that could not be stored. May be nil.
	Trouble func(error)
}

const (
	// atOnce is how many previews are made at a time: each may hold two trees in memory.
	atOnce = 2
	// maxResting is how many more may wait for daemons that read content first, which takes up to ten minutes.
	maxResting = 8
	// maxQueued is how many more may wait.
	maxQueued = 64
	// fileSlice is how many planned files one transaction stores.
	fileSlice = 1000
)

// PreviewKey is the key under which those who wait for a preview are woken.
type PreviewKey struct{ ID uuid.UUID }

// Preflight makes previews and checks jobs before they are assigned. Safe for concurrent use.
type Preflight struct {
	store store.Lane
	o     Options

	mu    sync.Mutex
	queue []task
	more  chan struct{}

	slots   chan struct{} // of previews at work
	resting chan struct{} // of those that have given their slot away for a while
}

type task struct {
	no int64
	id uuid.UUID
	o  order
}

// New makes a Preflight. Start must be called before the first Preview, and Run runs beside it.
func New(store store.Lane, o Options) *Preflight {
	if o.Upkeep == nil {
		o.Upkeep = store
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Trouble == nil {
		o.Trouble = func(error) {}
	}
	return &Preflight{store: store, o: o, more: make(chan struct{}, 1), slots: make(chan struct{}, atOnce), resting: make(chan struct{}, maxResting)}
}

// Start fails the previews that the process before did not finish.
func (p *Preflight) Start(ctx context.Context) error {
	return p.store.Update(ctx, "fail interrupted previews", func(tx *store.Tx) error {
		list, err := previewsRunning(tx)
		if err != nil {
			return err
		}
		for _, v := range list {
			if err := dropFiles(tx, v.No); err != nil {
				return err
			}
			v.State, v.FinishedAt = Failed, tx.Now()
			v.Error = failure(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "make it again", "the server was restarted before the preview was finished")
			if err := updatePreview(tx, &v); err != nil {
				return err
			}
		}
		return nil
	})
}

// PreviewFiles stores a new preview in state running, starts its checks on goroutines of its own, and returns its id at
// once. The preview ends in state passed, with a draft of the definition, or in state failed, with the error. Patterns
// choose the files: those of path.Match over the path of a file in its tree, or over what follows the resource's own
// directory; "**" stands for any number of directories. No patterns, and no Requested: every selected file. Invalid names the field that breaks a rule; NotFound: a daemon, route or parent job that
// is not there; Unavailable: too many previews wait.
func (p *Preflight) PreviewFiles(ctx context.Context, req job.Request, patterns []string, by string) (uuid.UUID, error) {
	if req.Requested != nil && len(patterns) > 0 {
		return uuid.Nil, fault.Field("files", "choose files by index or by pattern, not by both")
	}
	if err := cmp.Or(req.Validate(), validPatterns(patterns)); err != nil {
		return uuid.Nil, err
	}
	t := task{id: uuid.New(), o: order{request: req, patterns: patterns}}
	p.mu.Lock()
	full := len(p.queue) >= maxQueued
	p.mu.Unlock()
	if full {
		return uuid.Nil, fault.New(fault.Unavailable, "%d previews are queued; try again later", maxQueued)
	}
	err := p.store.Update(ctx, "preview", func(tx *store.Tx) error {
		if err := p.known(tx, &t.o); err != nil {
			return err
		}
		v := Preview{ID: t.id, Operation: req.Operation, Request: req, State: Running, By: by, Warnings: []string{},
			Summary: Summary{Patterns: patterns}, CreatedAt: tx.Now()}
		if err := insertPreview(tx, &v); err != nil {
			return err
		}
		if err := audit.RecordAct(ctx, tx, t.id.String()); err != nil {
			return err
		}
		t.no = v.No
		tx.AfterCommit(func() { p.push(t) })
		return nil
	})
	if err != nil {
		return uuid.Nil, err
	}
	return t.id, nil
}

func (p *Preflight) push(t task) {
	p.mu.Lock()
	p.queue = append(p.queue, t)
	p.mu.Unlock()
	wake.Hint(p.more)
}

func (p *Preflight) pop() (task, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		return task{}, false
	}
	t := p.queue[0]
	p.queue = p.queue[1:]
	return t, true
}

// known checks that everything the request names is there, and reads the job that an eviction rests on.
func (p *Preflight) known(tx store.Reader, o *order) error {
	for _, d := range []struct {
		field string
		id    uuid.UUID
	}{{"source", o.request.Source}, {"target", o.request.Target}} {
		if _, ok, err := selectPeer(tx, d.id, 0); err != nil {
			return err
		} else if !ok {
			return fault.New(fault.NotFound, "there is no daemon %s", d.id).At(d.field)
		}
	}
	switch o.request.Operation {
	case transfer:
		row, ok, err := route.ByID(tx, o.request.Route)
		if err == nil && (!ok || !row.RemovedAt.IsZero()) {
			err = fault.New(fault.NotFound, "there is no route %s", o.request.Route).At("route")
		}
		return err
	case evict:
		def, commit, ok, err := selectParent(tx, o.request.Parent)
		if err == nil && !ok {
			err = fault.New(fault.NotFound, "job %s is not a completed transfer or adoption whose target has reported its commit, which "+
				"an eviction requires", o.request.Parent).At("parent")
		}
		o.parent, o.commit = def, commit
		return err
	}
	return nil
}

// Run makes the previews, a few at a time, until ctx ends; then it waits for those at work. What it did not finish is
// failed by the next Start.
func (p *Preflight) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		select {
		case p.slots <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
		t, ok := p.pop()
		for !ok {
			select {
			case <-p.more:
				t, ok = p.pop()
			case <-ctx.Done():
				return nil
			}
		}
		wg.Go(func() {
			defer func() { <-p.slots }()
			if err := p.make(ctx, t); err != nil && ctx.Err() == nil {
				p.o.Trouble(fmt.Errorf("preview %s: %w", t.id, err))
			}
		})
	}
}

// make makes one preview and stores how it ended.
func (p *Preflight) make(ctx context.Context, t task) error {
	collector := &collector{Preflight: p, patient: true}
	defer collector.close()
	f, detail, err := collector.collect(ctx, t.o)
	if err != nil && ctx.Err() != nil {
		return err
	}
	if err != nil {
		p.o.Trouble(fmt.Errorf("preview %s: %w", t.id, err))
		detail = failure(pb.ErrorCode_ERROR_CODE_INTERNAL, "try again", "the preview could not be made: "+fault.Message(err))
	}
	var stated Preview
	if hasPlan(detail) {
		if err := p.storeFiles(ctx, t.no, f); err != nil {
			return err
		}
		stated.describe(f)
		stated.PlanSHA256 = planDigest(f)
	}
	stated.Summary.Patterns = t.o.patterns
	stated.SourceRev, stated.TargetRev = f.revisions()
	return p.finish(ctx, t, &stated, f.draft, detail)
}

// hasPlan reports whether a preview has a plan to show: it passed, or lacks only consent.
func hasPlan(d *pb.ErrorDetail) bool { return d == nil || d.GetDetails()[consentKey] != "" }

// storeFiles stores the plan in slices, so that a plan of 200,000 files keeps nobody waiting.
func (p *Preflight) storeFiles(ctx context.Context, no int64, f *Facts) (err error) {
	slice := make([]PlannedFile, 0, fileSlice)
	flush := func() bool {
		err = p.store.Update(ctx, "preview files", func(tx *store.Tx) error { return insertFiles(tx, no, slice) })
		slice = slice[:0]
		return err == nil
	}
	plan(f, func(file PlannedFile) bool {
		if f.live() && file.Change == "" && file.Action != pb.DeltaAction_DELTA_ACTION_TRANSFER {
			return true // a daily job would store the whole folder each time
		}
		slice = append(slice, file)
		return len(slice) < fileSlice || flush()
	})
	if err == nil && len(slice) > 0 {
		flush()
	}
	return err
}

func (p *Preflight) finish(ctx context.Context, t task, stated *Preview, def *pb.JobDefinition, detail *pb.ErrorDetail) error {
	return p.store.Update(ctx, "preview ends", func(tx *store.Tx) error {
		v, ok, err := PreviewByNo(tx, t.no)
		if err != nil || !ok || v.State != Running {
			return err
		}
		v.FinishedAt = tx.Now()
		v.SourceRev, v.TargetRev, v.PlanSHA256 = stated.SourceRev, stated.TargetRev, stated.PlanSHA256
		v.Summary, v.Warnings, v.WarningCodes = stated.Summary, stated.Warnings, stated.WarningCodes
		if detail != nil {
			v.State, v.Error = Failed, detail
		} else {
			v.State, v.Draft = Passed, def
			v.Request.Destination = def.GetDestination()
			if !v.Summary.ChangesOnly {
				v.Request.Requested = def.GetRequested()
			}
		}
		tx.Hint(func() { p.o.Hub.Wake(PreviewKey{t.id}) })
		return updatePreview(tx, &v)
	})
}

// Check implements job.Preflight.
func (p *Preflight) Check(ctx context.Context, c job.Check) (job.Outcome, error) {
	o := order{jobNo: c.JobNo, request: c.Request, parent: c.Parent, commit: c.Commit}
	if c.PreviewNo != 0 {
		var v Preview
		err := p.store.View(ctx, func(tx store.Reader) (err error) {
			ok := false
			if v, ok, err = PreviewByNo(tx, c.PreviewNo); err == nil && (!ok || v.Draft == nil) {
				err = fault.New(fault.NotFound, "the preview of the job is no longer kept")
			}
			return err
		})
		if err != nil {
			return outcome(asDetail(err)), notOfJob(err)
		}
		o.previewed = &v
	}
	collector := &collector{Preflight: p}
	defer collector.close()
	f, detail, err := collector.collect(ctx, o)
	if err != nil {
		return job.Outcome{}, err
	}
	if detail != nil {
		return outcome(detail), nil
	}
	if err := cmp.Or(p.rememberEvicted(ctx, f, c.JobNo), p.rememberRestored(ctx, f, c.JobNo)); err != nil {
		return job.Outcome{}, err
	}
	return job.Outcome{Definition: f.draft}, nil
}

// outcome tells what a job waits for that did not pass.
func outcome(d *pb.ErrorDetail) job.Outcome {
	o := job.Outcome{Error: d}
	if !d.GetRetryable() {
		return o
	}
	o.Wait = archive.WaitFor(d.GetCode())
	switch check := d.GetDetails()["check"]; {
	case check == "1" && d.GetCode() == pb.ErrorCode_ERROR_CODE_UNAVAILABLE:
		o.Wait = pb.WaitReason_WAIT_REASON_CLIENT_OFFLINE
	case check == "4":
		o.Wait = pb.WaitReason_WAIT_REASON_RESOURCE_RESERVED
	}
	return o
}
