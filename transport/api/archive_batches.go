package api

import (
	"context"
	"net/http"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/shape"
)

const groupBatches = "Archive batches and their queue"

func batchRoutes() []route {
	read, write := archiveRead(groupBatches), archiveWrite(groupBatches)
	const queue = "200 `{paused, machines: [{daemon_id, name, online, limit, working}], batches: [Batch]}`, the batches in their order"
	return []route{
		write("POST", "/batches", (*API).previewBatch, doc{body: "`operation` transfer, move, refresh, adopt or evict; `source` and `target` daemon ids (adopt: no target; evict: " +
			"optional, the daemon that keeps the copies); `select: {all, labels, categories, paths, names}` (≤10,000 names); optional `route` id, " +
			"`destination: {root, dir, category, labels}`, `hours`, and as for one job `policies`, `max_verify_age_seconds`, `allow_library_links`, `leave_out`, `accept_drop`, `allow_unchecked`",
			answer: "202 Batch, whose preview is being made: `{id, operation, title, state: previewing|previewed|failed|started|finished|cancelled, paused, place, waits, wait_reason?, hours, " +
				"items, counts: {STATE: {items, bytes}}, preview: {files, carried_bytes, trashed_bytes, space: [{daemon, root, stays_bytes, passing_bytes, queued_bytes, " +
				"keep_free_bytes, free_bytes, short_bytes, unfit_items}], conflicts, warnings: [{items, first, text, code?}]}, error, …}`; 503 while a daemon is offline"}),
		read("/batches", (*API).listBatches, doc{query: archivePage, answer: "200 list of Batch, newest first"}),
		read("/batches/{id}", (*API).getBatch, doc{query: "`wait` 0..120 seconds (0) while it is previewing or started. The path takes the beginning of an id, too", answer: "200 Batch"}),
		read("/batches/{id}/items", (*API).listBatchItems, doc{query: "`state` new, queued, running, done, skipped, refused, failed or cancelled; " + archivePage,
			answer: "200 list of `{number, name, resource_id, operation, source, target, state, why, reason, bytes, warnings, job_id, retry_at, ended_at}`, in their order"}),
		write("POST", "/batches/{id}/start", (*API).startBatch, doc{answer: "200 Batch, at the end of the queue; 409 unless it is previewed and has an item that can be done"}),
		write("POST", "/batches/{id}/pause", pauseBatch(true), doc{answer: "200 Batch; jobs that run go on, but no move starts its evict and no trash is purged"}),
		write("POST", "/batches/{id}/resume", pauseBatch(false), doc{answer: "200 Batch; items that were put off are tried at once"}),
		write("POST", "/batches/{id}/move", (*API).moveBatch, doc{body: "`place` first or last, or `before` a batch; with `items` (numbers) those move within their batch", answer: "200 Batch"}),
		write("POST", "/batches/{id}/cancel", (*API).cancelBatch, doc{body: "optional `items` (numbers); without, all that have no job", answer: "200 Batch; without `items`, running copies finish and no source is evicted that is not in the trash yet"}),
		write("POST", "/batches/{id}/retry", (*API).retryBatch, doc{answer: "202 a new Batch of the items that were refused, failed or cancelled"}),
		read("/archive/queue", (*API).getArchiveQueue, doc{answer: queue}),
		write("PATCH", "/archive/queue", (*API).pauseArchiveQueue, doc{body: "`paused`", answer: "200 the queue"}),
		write("PUT", "/daemons/{id}/limit", (*API).limitDaemon, doc{body: "`jobs` 0..32 that the daemon may be at work on before the queue waits (2)", answer: "200 the queue"}),
	}
}

// selection reads which resources are meant.
func selection(b *body) (s batch.Selection) {
	in := b.within("select", "all", "labels", "categories", "paths", "names")
	if in == nil {
		return s
	}
	s = batch.Selection{All: in.is("all"), Labels: in.texts("labels", batch.MaxTerms), Categories: in.texts("categories", batch.MaxTerms),
		Paths: in.texts("paths", batch.MaxTerms), Names: in.texts("names", batch.MaxItems)}
	if in.has("names") && len(s.Names) == 0 && len(in.items) == 0 {
		in.bad("names", "must not be empty")
	}
	b.take(in)
	return s
}

func batchWish(b *body) batch.Wish {
	b.only("operation", "source", "target", "select", "route", "destination", "hours", "policies", "max_verify_age_seconds", "allow_library_links",
		"leave_out", "accept_drop", "allow_unchecked")
	w := batch.Wish{Operation: batch.Operation(oneWord(b, "operation", []string{"transfer", "move", "refresh", "adopt", "evict"})),
		Selection: selection(b), Hours: optional.Value(b.text("hours")),
		Job: job.Request{Source: orNilID(b.id("source")), Target: orNilID(b.id("target")), Route: orNilID(b.id("route")), Policies: policies(b),
			AllowLibraryLinks: b.is("allow_library_links"), LeaveOut: b.is("leave_out"), AcceptDrop: b.is("accept_drop"),
			AllowUnchecked: b.is("allow_unchecked")}}
	if d := b.within("destination", "root", "dir", "category", "labels"); d != nil {
		w.Dir = d.text("dir")
		w.Job.Destination = &pb.Destination{ContentRootId: optional.Value(d.text("root")), Category: optional.Value(d.text("category")), Labels: d.texts("labels", 64)}
		b.take(d)
	}
	if n := b.int("max_verify_age_seconds"); n != nil {
		if *n < 1 {
			b.bad("max_verify_age_seconds", "must be at least 1")
		}
		w.Job.MaxVerifyAge = time.Duration(*n) * time.Second
	}
	return w
}

// readBodyOf has read take what it needs of a body that may be absent, and returns the services if all kept its rule.
func (a *API) readBodyOf(c *call, read func(*body)) (*Archive, error) {
	b, err := c.bodyOr("{}")
	if err != nil {
		return nil, err
	}
	defer b.release()
	if read(b); b.err() != nil {
		return nil, b.err()
	}
	return a.archive()
}

func noFields(b *body) { b.only() }

func (a *API) previewBatch(w http.ResponseWriter, c *call) error {
	var wish batch.Wish
	s, err := a.readBodyOf(c, func(b *body) { wish = batchWish(b) })
	if err != nil {
		return err
	}
	id, err := s.Batches.Preview(a.audited(c, "archive.batch.preview", "archive_batch", map[string]any{"operation": wish.Operation}), wish, c.who.ID)
	if err != nil {
		return inOurWords(err, "max_verify_age", "max_verify_age_seconds")
	}
	return replyBatch(w, c, http.StatusAccepted, s, id.String())
}

func (a *API) retryBatch(w http.ResponseWriter, c *call) error {
	s, err := a.readBodyOf(c, noFields)
	if err != nil {
		return err
	}
	ref := c.PathValue("id")
	id, err := s.Batches.Retry(a.audited(c, "archive.batch.preview", "archive_batch", map[string]any{"retry_of": ref}), ref, c.who.ID)
	if err != nil {
		return err
	}
	return replyBatch(w, c, http.StatusAccepted, s, id.String())
}

func replyBatch(w http.ResponseWriter, c *call, status int, s *Archive, ref string) error {
	v, err := s.Batches.Show(c.Context(), ref)
	if err != nil {
		return err
	}
	return reply(w, c, status, showBatch(&v))
}

func (a *API) getBatch(w http.ResponseWriter, c *call) error {
	q := c.query()
	wait := q.wait()
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	if wait > 0 {
		ctx, cancel := context.WithTimeout(c.Context(), wait)
		defer cancel()
		_ = s.Batches.Wait(ctx, c.PathValue("id")) // what went wrong but the time goes wrong again below
	}
	return replyBatch(w, c, http.StatusOK, s, c.PathValue("id"))
}

// pageLimit is the size of a page of the archive's lists.
func (a *API) pageLimit(q *query) int {
	return int(min(q.count("limit", 1, int64(a.opts.DefaultPage)), int64(a.opts.MaxPage)))
}

func (a *API) listBatches(w http.ResponseWriter, c *call) error {
	q := c.query()
	limit := a.pageLimit(q)
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	list, next, err := s.Batches.List(c.Context(), q.values.Get("cursor"), limit)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.Page[shape.Batch]{Items: each(list, showBatch), NextCursor: optional.Of(next)})
}

func (a *API) listBatchItems(w http.ResponseWriter, c *call) error {
	q := c.query()
	state, limit := q.oneOf("state", each(batch.ItemStates, func(s *batch.ItemState) string { return string(*s) })...), a.pageLimit(q)
	if err := q.err(); err != nil {
		return err
	}
	s, err := a.archive()
	if err != nil {
		return err
	}
	list, next, err := s.Batches.Items(c.Context(), c.PathValue("id"), batch.ItemState(state), q.values.Get("cursor"), limit)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.Page[shape.BatchItem]{Items: each(list, showBatchItem), NextCursor: optional.Of(next)})
}

// changeBatch carries a decision out and answers with the batch. read may add to the metadata of the audit row.
func (a *API) changeBatch(w http.ResponseWriter, c *call, verb string, read func(*body, map[string]any),
	do func(ctx context.Context, q *batch.Queue, ref string) error) error {
	meta := map[string]any{}
	s, err := a.readBodyOf(c, func(b *body) { read(b, meta) })
	if err != nil {
		return err
	}
	if err := do(a.audited(c, "archive.batch."+verb, "archive_batch", meta), s.Batches, c.PathValue("id")); err != nil {
		return err
	}
	return replyBatch(w, c, http.StatusOK, s, c.PathValue("id"))
}

func nothingToRead(b *body, _ map[string]any) { noFields(b) }

func (a *API) startBatch(w http.ResponseWriter, c *call) error {
	return a.changeBatch(w, c, "start", nothingToRead, func(ctx context.Context, q *batch.Queue, ref string) error { return q.Start(ctx, ref, c.who.ID) })
}

func pauseBatch(paused bool) handler {
	verb := "resume"
	if paused {
		verb = "pause"
	}
	return func(a *API, w http.ResponseWriter, c *call) error {
		return a.changeBatch(w, c, verb, nothingToRead, func(ctx context.Context, q *batch.Queue, ref string) error { return q.Pause(ctx, ref, paused) })
	}
}

// maxNamedItems is the most items that one request names.
const maxNamedItems = 500

// itemNumbers reads "items". An empty list is refused, since no list means the whole batch.
func itemNumbers(b *body, meta map[string]any) (list []int64) {
	v := b.root.Get("items")
	if v.IsAbsent() {
		return nil
	}
	if v.Kind() == rawjson.Array {
		for _, e := range v.Each() {
			if n, ok := e.Int64(); ok && n > 0 {
				list = append(list, n)
			}
		}
	}
	if len(list) == 0 || len(list) != v.Len() || len(list) > maxNamedItems {
		b.bad("items", "must be a list of 1 to %d numbers of items", maxNamedItems)
	}
	meta["items"] = list
	return list
}

func (a *API) cancelBatch(w http.ResponseWriter, c *call) error {
	var items []int64
	return a.changeBatch(w, c, "cancel", func(b *body, meta map[string]any) { b.only("items"); items = itemNumbers(b, meta) },
		func(ctx context.Context, q *batch.Queue, ref string) error { return q.Cancel(ctx, ref, items) })
}

func (a *API) moveBatch(w http.ResponseWriter, c *call) error {
	var (
		items []int64
		to    batch.Place
	)
	return a.changeBatch(w, c, "move", func(b *body, meta map[string]any) {
		b.only("items", "place", "before")
		items = itemNumbers(b, meta)
		if to.Before = optional.Value(b.text("before")); to.Before == "" {
			word := oneWord(b, "place", []string{"first", "last"})
			to.First, meta["place"] = word == "first", word
		} else if meta["before"] = to.Before; b.has("place") {
			b.bad("before", "excludes place")
		}
	}, func(ctx context.Context, q *batch.Queue, ref string) error { return q.Move(ctx, ref, items, to) })
}

func (a *API) getArchiveQueue(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	o, err := s.Batches.Overview(c.Context())
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.ArchiveQueue{Paused: o.Paused, Batches: each(o.Batches, showBatch),
		Machines: each(o.Machines, func(m *batch.Machine) shape.QueueMachine {
			return shape.QueueMachine{JobPeer: *showMachine(m), Limit: m.Limit, Working: m.Working}
		})})
}

func (a *API) pauseArchiveQueue(w http.ResponseWriter, c *call) error {
	var paused *bool
	s, err := a.readBodyOf(c, func(b *body) {
		b.only("paused")
		if paused = b.flag("paused"); b.root.Get("paused").IsAbsent() {
			b.bad("paused", "is required")
		}
	})
	if err != nil {
		return err
	}
	if err := s.Batches.PauseAll(a.audited(c, "archive.queue.update", "archive_queue", map[string]any{"paused": *paused}), *paused); err != nil {
		return err
	}
	return a.getArchiveQueue(w, c)
}

func (a *API) limitDaemon(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	var jobs *int
	s, err := a.readBodyOf(c, func(b *body) {
		b.only("jobs")
		if jobs = b.int("jobs"); b.root.Get("jobs").IsAbsent() {
			b.bad("jobs", "is required")
		}
	})
	if err != nil {
		return err
	}
	if err := s.Batches.SetLimit(a.audited(c, "archive.queue.limit", "daemon", map[string]any{"jobs": *jobs}), id, *jobs); err != nil {
		return err
	}
	return a.getArchiveQueue(w, c)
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
	return enumText(r.Operation)
}

func showBatchItem(v *batch.ItemView) shape.BatchItem {
	return shape.BatchItem{Number: v.No, Name: v.Name, ResourceID: optional.Of(v.Request.ResourceID), Operation: operationWord(&v.Request),
		Source: showMachine(v.Source), Target: showMachine(v.Target), State: string(v.State), Why: optional.Of(v.Why), Reason: optional.Of(v.Request.Origin.Reason),
		Bytes: v.Bytes, Warnings: texts(v.Agreed.Warnings), JobID: idOrNull(v.Job), RetryAt: instant(v.RetryAt), EndedAt: instant(v.EndedAt)}
}
