package batch

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Restore stands in for the selection of a batch that brings folders back. Each has its own copy and destination.
type Restore struct {
	Title    string   `json:"title"`
	Parts    []Part   `json:"parts"`
	Warnings []string `json:"warnings,omitempty"`
	// Dated: it is as of an earlier time, at which some of the folders may not have existed.
	Dated bool `json:"dated,omitempty"`
	// Removals move to the trash, unless a part that existed at that time has their place.
	Removals []Removal `json:"removals,omitempty"`
}

// Part is one folder of a restore.
type Part struct {
	Name    string      `json:"name"`
	Bytes   uint64      `json:"bytes"`
	Request job.Request `json:"request"`
}

// PreviewRestore is Preview for a restore to a daemon.
func (q *Queue) PreviewRestore(ctx context.Context, target uuid.UUID, r Restore, by string) (uuid.UUID, error) {
	if len(r.Parts) > MaxItems {
		return uuid.Nil, fault.New(fault.Invalid, "it has %d folders, and one restore takes at most %d", len(r.Parts), MaxItems)
	}
	// The parts have their own sources.
	w := Wish{Operation: Transfer, Job: job.Request{Operation: transferJob, Source: target, Target: target}, Restore: &r}
	b := Batch{ID: uuid.New(), Operation: Transfer, State: Previewing, Title: archive.Clip(r.Title, 512), CreatedBy: by}
	return b.ID, q.update(ctx, "preview", func(tx *store.Tx) error {
		board, err := selectBoard(tx, nil, 0)
		if err != nil {
			return err
		}
		_, to, err := w.machines(board.machines)
		if err != nil {
			return err
		}
		if !to.Online {
			return fault.New(fault.Unavailable, "daemon %s is offline", to.Name)
		}
		if err := checkPreviewing(tx); err != nil {
			return err
		}
		b.CreatedAt = tx.Now()
		if err := insertBatch(tx, &b, w); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, b.ID.String())
	})
}

func itemName(name string) string { return archive.Clip(name, 512) }

// only keeps the parts with these resources.
func (r Restore) only(ids []string) Restore {
	r.Parts = slices.DeleteFunc(slices.Clone(r.Parts), func(p Part) bool { return !slices.Contains(ids, p.Request.ResourceID) })
	r.Removals = slices.DeleteFunc(slices.Clone(r.Removals), func(x Removal) bool { return !slices.Contains(ids, x.ResourceID) })
	return r
}

// restoreItems refuses the folders whose copy is out of reach, so that the others can still come.
func (p *previewer) restoreItems() (items []Item) {
	taken := map[string]bool{}
	for _, part := range p.wish.Restore.Parts {
		it := Item{BatchNo: p.batch.No, State: Unchecked, TargetNo: p.target.No, Name: itemName(part.Name), Bytes: part.Bytes,
			Request: part.Request}
		it.Request.Origin.Batch = p.batch.ID
		var source *Machine
		for _, m := range p.board.machines {
			if m.ID == part.Request.Source {
				source, it.SourceNo = m, m.No
			}
		}
		refuse := func(code, why string) {
			it.end(Refused, why, p.board.now)
			it.Agreed.Code = code
		}
		switch route, why := p.board.route(it.lane(), uuid.Nil); {
		case source == nil:
			refuse("not_found", "the daemon with its copy is forgotten")
		case !source.Online:
			refuse("unavailable", "daemon "+source.Name+", which has it, is offline")
		case route == uuid.Nil: // of one that is not ready, the preview says more
			refuse("route_not_ready", why)
		case taken[part.Name]:
			refuse("path_conflict", "another folder of this restore goes to the same place")
		default:
			taken[part.Name] = true
		}
		items = append(items, it)
	}
	return items
}

// needless says why a folder of a restore needs no job; "" if it does, or the batch is no restore.
func (r *Restore) needless(v *preflight.Preview) (code, why string) {
	switch changes := v.Summary.Refresh; {
	case r == nil:
	case r.Dated && v.Error.GetDetails()[archive.DetailFirstCopied] != "":
		return CodeNotCopiedYet, "it had no copy at that time"
	case v.Error == nil && changes != nil && *changes == preflight.RefreshSummary{} && v.Summary.LeftOut == 0:
		return "", "it is there already"
	}
	return "", ""
}

// remarks are about the restore as a whole.
func (r *Restore) remarks(items []Item) (list []Remark) {
	for _, text := range r.Warnings {
		list = append(list, Remark{Text: text})
	}
	for _, it := range items {
		switch {
		case it.Agreed.Code == CodeNotCopiedYet:
			list = remark(list, CodeNotCopiedYet, it.Name, "it had no copy at that time, so it is not restored", CodeNotCopiedYet)
		case it.Agreed.Removal && it.State == Queued:
			list = remark(list, codeRemoval, it.Name, "the backup of that time does not have it, so all of it moves to the trash", codeRemoval)
		}
	}
	return list
}

// CodeNotCopiedYet is that of the remark about folders which had no copy at the time of a restore.
const CodeNotCopiedYet = "not_copied_yet"
