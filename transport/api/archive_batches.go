package api

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func batchRoutes() []route {
	return archiveSection("Archive batches").of(
		route{at: "POST /batches", id: "previewBatch", op: withBody[deferred[shape.NewBatch], shape.Batch]((*API).previewBatch),
			status: 202, bodyOptional: true, minBodyLimit: 4 << 20,
			about: "Create a batch and start its preview. The options are those of a single job. 503 while a daemon is offline."},
		route{at: "GET /batches", id: "listBatches", op: withQuery[shape.ArchivePageQuery, shape.Page[shape.Batch]]((*API).listBatches),
			about: "List batches, newest first."},
		route{at: "GET /batches/{id}", id: "getBatch", op: withQuery[shape.WaitQuery, shape.Batch]((*API).getBatch),
			about: "Get a batch by its id or a prefix of it. `wait` waits while it is previewing or started."},
		route{at: "GET /batches/{id}/items", id: "listBatchItems",
			op:    withQuery[shape.BatchItemsQuery, shape.Page[shape.BatchItem]]((*API).listBatchItems),
			about: "List the items of a batch in order."},
		route{at: "POST /batches/{id}/start", id: "startBatch", op: withBody[shape.NoFields, shape.Batch]((*API).startBatch),
			bodyOptional: true,
			about:        "Add a batch to the end of the queue. 409 unless it is previewed and has an item that can run."},
		route{at: "POST /batches/{id}/pause", id: "pauseBatch", op: withBody[shape.NoFields, shape.Batch]((*API).pauseBatch),
			bodyOptional: true,
			about:        "Pause a batch. Running jobs continue, but no move starts its eviction and no trash is purged."},
		route{at: "POST /batches/{id}/resume", id: "resumeBatch", op: withBody[shape.NoFields, shape.Batch]((*API).resumeBatch),
			bodyOptional: true,
			about:        "Resume a batch. Postponed items are retried immediately."},
		route{at: "POST /batches/{id}/move", id: "moveBatch", op: withBody[deferred[shape.BatchMove], shape.Batch]((*API).moveBatch),
			bodyOptional: true,
			about:        "Move a batch within the queue, or items within their batch."},
		route{at: "POST /batches/{id}/cancel", id: "cancelBatch", op: withBody[shape.BatchItemNumbers, shape.Batch]((*API).cancelBatch),
			bodyOptional: true,
			about: "Cancel a batch or some of its items. Without `items`, all that have no job are cancelled; running copies finish, and " +
				"no more sources move to the trash."},
		route{at: "POST /batches/{id}/retry", id: "retryBatch", op: withBody[shape.NoFields, shape.Batch]((*API).retryBatch),
			status: 202, bodyOptional: true,
			about: "Preview a new batch of the refused, failed and cancelled items."},
		route{at: "GET /archive/queue", id: "getArchiveQueue", op: noInput[shape.ArchiveQueue]((*API).getArchiveQueue),
			about: "Get the started batches in order, and the limits of the daemons."},
		route{at: "PATCH /archive/queue", id: "updateArchiveQueue",
			op: withBody[shape.ArchiveQueueChange, shape.ArchiveQueue]((*API).pauseArchiveQueue), bodyOptional: true,
			about: "Pause or resume the queue."},
		route{at: "PUT /daemons/{id:uuid}/limit", id: "setDaemonLimit",
			op: withBody[shape.DaemonLimit, shape.ArchiveQueue]((*API).limitDaemon), bodyOptional: true,
			about: "Set how many jobs a daemon may run before the queue waits."},
	)
}

// selection converts the field of a request that has this name.
func selection(in shape.BatchSelection, name string, checks *checks) batch.Selection {
	s := batch.Selection{All: in.All, Labels: in.Labels, Categories: in.Categories, Paths: in.Paths, Names: optional.Value(in.Names.Value)}
	s.Exclude = in.Exclude
	for _, t := range in.Trackers { // before the audit log or the database sees a passkey
		if len(t) > 1024 {
			checks.Bad(name+".trackers", "each has at most 1024 bytes")
		}
		s.Trackers = append(s.Trackers, archive.TrackerHost(t))
	}
	if in.Names.Set && len(s.Names) == 0 && !hasProblemAt(checks, name+".") {
		checks.Bad(name+".names", "must not be empty")
	}
	return s
}

func (a *API) previewBatch(c *call, body deferred[shape.NewBatch]) (out shape.Batch, err error) {
	in, checks := body.decode()
	wish := batch.Wish{Operation: batch.Operation(in.Operation), Selection: selection(in.Select, "select", checks), Hours: in.Hours,
		Job: job.Request{Source: in.Source.ID(), Target: in.Target.ID(), Route: in.Route.ID(), Policies: jobPolicies(in.Policies),
			AllowLibraryLinks: in.AllowLibraryLinks, AllowAttributeLoss: in.AllowAttributeLoss,
			LeaveOut: in.LeaveOut, AcceptDrop: in.AcceptDrop,
			MaxVerifyAge: time.Duration(in.MaxVerifyAgeSeconds) * time.Second}}
	if d := in.Destination; d != nil {
		wish.Dir, wish.Job.Destination = d.Dir, &pb.Destination{ContentRootId: d.Root, Category: d.Category, Labels: d.Labels}
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	id, err := a.Archive.Batches.Preview(a.auditedBatch(c, "preview", map[string]any{"operation": wish.Operation}), wish, c.who.ID)
	if err != nil {
		return out, inOurWords(err, "max_verify_age", "max_verify_age_seconds")
	}
	return a.readBatch(c, id.String())
}

func (a *API) retryBatch(c *call, _ shape.NoFields) (out shape.Batch, err error) {
	ref := c.PathValue("id")
	id, err := a.Archive.Batches.Retry(a.auditedBatch(c, "preview", map[string]any{"retry_of": ref}), ref, c.who.ID)
	if err != nil {
		return out, err
	}
	return a.readBatch(c, id.String())
}

func (a *API) auditedBatch(c *call, verb string, meta map[string]any) context.Context {
	return a.audited(c, "archive.batch."+verb, "archive_batch", meta)
}

func (a *API) readBatch(c *call, ref string) (out shape.Batch, err error) {
	v, err := a.Archive.Batches.Show(c.Context(), ref)
	if err != nil {
		return out, err
	}
	return showBatch(&v), nil
}

func (a *API) getBatch(c *call, q shape.WaitQuery) (shape.Batch, error) {
	if q.Wait > 0 {
		ctx, cancel := context.WithTimeout(c.Context(), q.Wait.Duration())
		defer cancel()
		_ = a.Archive.Batches.Wait(ctx, c.PathValue("id")) // any error but the timeout recurs below
	}
	return a.readBatch(c, c.PathValue("id"))
}

func (a *API) listBatches(c *call, q shape.ArchivePageQuery) (shape.Page[shape.Batch], error) {
	list, next, err := a.Archive.Batches.List(c.Context(), q.Cursor, a.pageLimit(q.Limit))
	return shape.Page[shape.Batch]{Items: each(list, showBatch), NextCursor: optional.Of(next)}, err
}

func (a *API) listBatchItems(c *call, q shape.BatchItemsQuery) (shape.Page[shape.BatchItem], error) {
	list, next, err := a.Archive.Batches.Items(c.Context(), c.PathValue("id"), batch.ItemState(q.State), q.Cursor, a.pageLimit(q.Limit))
	return shape.Page[shape.BatchItem]{Items: each(list, showBatchItem), NextCursor: optional.Of(next)}, err
}

// changedBatch returns the batch of the path, unless changing it failed.
func (a *API) changedBatch(c *call, err error) (shape.Batch, error) {
	if err != nil {
		return shape.Batch{}, err
	}
	return a.readBatch(c, c.PathValue("id"))
}

func (a *API) startBatch(c *call, _ shape.NoFields) (shape.Batch, error) {
	return a.changedBatch(c, a.Archive.Batches.Start(a.auditedBatch(c, "start", map[string]any{}), c.PathValue("id"), c.who.ID))
}

func (a *API) pauseBatch(c *call, _ shape.NoFields) (shape.Batch, error) {
	return a.changedBatch(c, a.Archive.Batches.Pause(a.auditedBatch(c, "pause", map[string]any{}), c.PathValue("id"), true))
}

func (a *API) resumeBatch(c *call, _ shape.NoFields) (shape.Batch, error) {
	return a.changedBatch(c, a.Archive.Batches.Pause(a.auditedBatch(c, "resume", map[string]any{}), c.PathValue("id"), false))
}

// itemNumbers returns the items, which are nil for the whole batch, and the audit metadata that names them.
func itemNumbers(in shape.BatchItemNumbers) ([]int64, map[string]any) {
	if in.Items == nil {
		return nil, map[string]any{}
	}
	items := each(in.Items, func(n *shape.ItemNumber) int64 { return int64(*n) })
	return items, map[string]any{"items": items}
}

func (a *API) cancelBatch(c *call, in shape.BatchItemNumbers) (shape.Batch, error) {
	items, meta := itemNumbers(in)
	return a.changedBatch(c, a.Archive.Batches.Cancel(a.auditedBatch(c, "cancel", meta), c.PathValue("id"), items))
}

func (a *API) moveBatch(c *call, body deferred[shape.BatchMove]) (out shape.Batch, err error) {
	in, checks := body.decode()
	items, meta := itemNumbers(in.BatchItemNumbers)
	switch {
	case in.Before != "" && checks.Has("place"):
		checks.Bad("before", "excludes place")
	case in.Before != "":
		meta["before"] = in.Before
	case in.Place != nil:
		meta["place"] = string(*in.Place)
	case !hasProblemAt(checks, "place"):
		checks.Bad("place", "is required")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	to := batch.Place{Before: in.Before, First: optional.Value(in.Place) == "first"}
	return a.changedBatch(c, a.Archive.Batches.Move(a.auditedBatch(c, "move", meta), c.PathValue("id"), items, to))
}

func (a *API) getArchiveQueue(c *call) (out shape.ArchiveQueue, err error) {
	o, err := a.Archive.Batches.Overview(c.Context())
	if err != nil {
		return out, err
	}
	return shape.ArchiveQueue{Paused: o.Paused, Batches: each(o.Batches, showBatch),
		Machines: each(o.Machines, func(m *batch.Machine) shape.QueueMachine {
			return shape.QueueMachine{JobPeer: *showMachine(m), Limit: m.Limit, Working: m.Working}
		})}, nil
}

func (a *API) pauseArchiveQueue(c *call, in shape.ArchiveQueueChange) (out shape.ArchiveQueue, err error) {
	ctx := a.audited(c, "archive.queue.update", "archive_queue", map[string]any{"paused": in.Paused})
	if err := a.Archive.Batches.PauseAll(ctx, in.Paused); err != nil {
		return out, err
	}
	return a.getArchiveQueue(c)
}

func (a *API) limitDaemon(c *call, in shape.DaemonLimit) (out shape.ArchiveQueue, err error) {
	ctx := a.audited(c, "archive.queue.limit", "daemon", map[string]any{"jobs": in.Jobs})
	if err := a.Archive.Batches.SetLimit(ctx, c.id("id"), in.Jobs); err != nil {
		return out, err
	}
	return a.getArchiveQueue(c)
}

func showMachine(m *batch.Machine) *shape.JobPeer {
	if m == nil || m.ID == uuid.Nil {
		return nil
	}
	return &shape.JobPeer{DaemonID: m.ID.String(), Name: m.Name, Online: m.Online}
}

func showBatch(v *batch.View) shape.Batch {
	out := shape.Batch{ID: v.ID.String(), Operation: string(v.Operation), Title: v.Title, State: string(v.State), Paused: v.Paused, Place: optional.Of(v.Place),
		Waits: optional.Of(v.Waits), Reason: v.Reason,
		Hours: optional.Of(v.Hours), Counts: map[string]shape.BatchCount{}, Preview: v.Sums, Error: optional.Of(v.Error),
		CreatedBy: v.CreatedBy, StartedBy: optional.Of(v.StartedBy), CreatedAt: shape.Time(v.CreatedAt), StartedAt: instant(v.StartedAt), EndedAt: instant(v.EndedAt)}
	for _, state := range batch.ItemStates {
		out.Counts[string(state)] = shape.BatchCount(v.Counts[state])
		out.Items += v.Counts[state].Items
	}
	return out
}

// operationWord is what people call the job of a request.
func operationWord(r *job.Request) string {
	switch {
	case r.EvictAfter:
		return "move"
	case r.Refresh:
		return "refresh"
	}
	return archive.Word(r.Operation)
}

func showBatchItem(v *batch.ItemView) shape.BatchItem {

	return shape.BatchItem{Number: v.No, Name: v.Name, ResourceID: optional.Of(v.Request.ResourceID), Operation: operationWord(&v.Request),
		Source: showMachine(v.Source), Target: showMachine(v.Target), State: string(v.State), Why: optional.Of(v.Why), Reason: optional.Of(v.Request.Origin.Reason),
		Bytes: v.Bytes, Warnings: texts(v.Agreed.Warnings), JobID: idOrNull(v.Job), RetryAt: instant(v.RetryAt), EndedAt: instant(v.EndedAt)}
}
