package console

import (
	"net/http"
	"strings"

	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func batchRoutes() []route {
	return []route{
		show("/batches", batchesPage),
		archiveDialog("/batches/new", newBatchForm),
		show("/batches/{id}", aboutStored("/batches", batchPage)),
		archiveDialog("/batches/{id}/start", aboutStored("/batches", startBatchForm)),
		archiveDialog("/batches/{id}/cancel", aboutStored("/batches", cancelBatchForm)),
		act("/batches/{id}/pause", changeBatch("pause", "The batch starts no more jobs and purges nothing. Running jobs continue.")),
		act("/batches/{id}/resume", changeBatch("resume", "The batch is resumed.")),
		act("/batches/{id}/move", changeBatch("move", "The order is changed.")),
		act("/batches/{id}/retry", changeBatch("retry", "This is a new batch of the unfinished items.")),
		act("/queue/pause", pauseQueue(true, "The queue starts no more jobs and purges nothing. Running jobs continue.")),
		act("/queue/resume", pauseQueue(false, "The queue is resumed.")),
		archiveDialog("/daemons/{id}/limit", daemonLimitForm),
	}
}

var batchItemStates = []string{"new", "queued", "running", "done", "skipped", "refused", "failed", "cancelled"}

type batchRow struct{ shape.Batch }

// Status is the state in the words of the page.
func (b batchRow) Status() string {
	if b.Paused && b.EndedAt == nil {
		return "paused"
	}
	if b.State == "started" && b.Through() == b.Items { // of a policy
		return "idle"
	}
	return b.State
}

// Tally is "3 queued, 1 done".
func (b batchRow) Tally() string {
	var parts []string
	for _, state := range batchItemStates {
		if n := b.Counts[state].Items; n > 0 {
			parts = append(parts, number(n)+" "+b.ItemState(state))
		}
	}
	if len(parts) == 0 {
		return "no items"
	}
	return strings.Join(parts, ", ")
}

// ItemState does not call an item queued before its batch is.
func (b batchRow) ItemState(state string) string {
	if state == "queued" && b.StartedAt == nil && b.Operation != "policy" {
		return "ready"
	}
	return state
}

// Through counts the items that need nothing more.
func (b batchRow) Through() int { return b.Items - b.Left() - b.Counts["running"].Items }

// Left counts the items that have no job yet.
func (b batchRow) Left() int { return b.Counts["new"].Items + b.Counts["queued"].Items }

func (b batchRow) evicts() bool { return b.Operation == "move" || b.Operation == "evict" }

// cancellable counts the items that a cancel of the batch stops.
func (b batchRow) cancellable() int {
	if b.evicts() {
		return b.Left() + b.Counts["running"].Items
	}
	return b.Left()
}

func batchesPage(v *visit) (*page, error) {
	var d struct {
		Queue struct {
			Paused   bool
			Machines []shape.QueueMachine
			Batches  []batchRow
		}
		All      list[batchRow]
		Operates bool
	}
	err := v.get("/archive/queue", &d.Queue)
	if err != nil {
		return nil, err
	}
	if d.All, err = listOf[batchRow](v, "/batches", nil); err != nil {
		return nil, err
	}
	left, running := 0, 0
	for _, b := range d.Queue.Batches {
		left, running = left+b.Left(), running+b.Counts["running"].Items
	}
	d.Operates = v.operates()
	p := &page{View: "batches", Data: d, Title: "Batches", Live: true, CLI: cli("batches", "queue"),
		Lead: count(left, "item waits", "items wait") + " in the queue, " + count(running, "is", "are") + " running."}
	if left+running == 0 {
		p.Lead = "The queue is empty."
	}
	toggle := action{Label: "Pause the queue", Icon: "pause", URL: v.url("queue", "pause"), Post: true}
	if d.Queue.Paused {
		p.State, toggle = "paused", action{Label: "Resume the queue", Icon: "play", URL: v.url("queue", "resume"), Post: true}
	}
	p.Actions = v.ifOperates(toggle, action{Label: "New batch…", Icon: "plus", URL: v.url("batches", "new"), Tone: "primary"})
	return p, nil
}

func batchPage(v *visit, b batchRow) (*page, error) {
	if b.ID != v.PathValue("id") {
		return goTo(withQuery(v.url("batches", b.ID), v.URL.Query())), nil
	}
	var items shape.Page[shape.BatchItem]
	q := shape.BatchItemsQuery{State: v.value("state"), Cursor: v.value("cursor"), Limit: pageRows}
	if err := v.get(apiQuery(path("batches", b.ID, "items"), q), &items); err != nil {
		return nil, err
	}
	tabs := v.countTabs("state", batchItemStates, func(state string) int { return b.Counts[state].Items })
	for i := range tabs {
		tabs[i].Label = strings.Replace(tabs[i].Label, "Queued", capitalized(b.ItemState("queued")), 1)
	}
	return &page{View: "batch", Title: capitalized(b.Title), State: b.Status(), Lead: sentence(b.Tally()), Live: true, Actions: v.batchActions(b), Tabs: tabs,
		Crumbs: []link{{Label: "Batches", URL: v.url("batches")}}, CLI: cli(withFlags("batches items "+b.ID, "state", v.value("state"))...),
		Data: struct {
			Batch    batchRow
			Rows     list[shape.BatchItem]
			Operates bool
		}{b, pageUpTo(v, items.Items, items.NextCursor), v.operates()}}, nil
}

func (v *visit) batchActions(b batchRow) (actions []action) {
	here, ofPolicy := v.url("batches", b.ID), b.Operation == "policy"
	switch {
	case b.State == "previewed" && b.Left() > 0:
		actions = append(actions, action{Label: "Start…", Icon: "play", URL: here + "/start", Tone: "primary"})
	case b.State == "started" && b.Paused:
		actions = append(actions, action{Label: "Resume", Icon: "play", URL: here + "/resume", Post: true})
	case b.State == "started":
		actions = append(actions, action{Label: "Pause", Icon: "pause", URL: here + "/pause", Post: true})
	}
	if undone := b.Counts["refused"].Items + b.Counts["failed"].Items + b.Counts["cancelled"].Items; undone > 0 && b.EndedAt != nil && !ofPolicy {
		actions = append(actions, action{Label: "Preview " + count(undone, "item") + " again", Icon: "rotate-cw", URL: here + "/retry", Post: true})
	}
	if b.EndedAt == nil && b.cancellable() > 0 && !ofPolicy {
		actions = append(actions, action{Label: "Cancel…", URL: here + "/cancel"})
	}
	if actions = v.ifOperates(actions...); ofPolicy && b.EndedAt == nil {
		actions = append(actions, action{Label: "View policy", URL: v.url("policies", b.ID), Link: true})
	}
	return actions
}

// batchChoice is the body of an action, with the item that its button is about, if any.
func (v *visit) batchChoice(verb string) (any, error) {
	items, a := shape.BatchItemNumbers{}, amounts{v: v}
	if v.value("item") != "" {
		items.Items = []shape.ItemNumber{shape.ItemNumber(a.whole("item"))}
	}
	switch verb {
	case "cancel":
		return items, a.err
	case "move":
		return shape.BatchMove{BatchItemNumbers: items, Place: optional.Of(shape.QueuePosition(v.value("place")))}, a.err
	}
	return shape.NoFields{}, a.err
}

func changeBatch(verb, said string) handler {
	return func(v *visit) (*page, error) {
		body, err := v.batchChoice(verb)
		if err != nil {
			return nil, err
		}
		var b shape.Batch
		err = v.call(http.MethodPost, path("batches", v.PathValue("id"), verb), body, &b)
		if verb == "retry" {
			return done(v.url("batches", b.ID), said), err
		}
		return done(v.back(v.url("batches", b.ID)), said), err
	}
}

func pauseQueue(paused bool, said string) handler {
	return func(v *visit) (*page, error) {
		return done(v.url("batches"), said), v.call(http.MethodPatch, "/archive/queue", shape.ArchiveQueueChange{Paused: paused}, nil)
	}
}
