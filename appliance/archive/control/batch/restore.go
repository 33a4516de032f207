package batch

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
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
	// Links are made when all folders are in place.
	Links []Links `json:"links,omitempty"`
	// Roots get their attributes last, since all else changes their time.
	Roots []Root `json:"roots,omitempty"`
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
			return to.errUnavailable()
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
	r.Roots = slices.Clone(r.Roots)
	for i := range r.Roots {
		r.Roots[i].Differs = true // by now, perhaps
	}
	r.Links = slices.Clone(r.Links)
	for i := range r.Links {
		r.Links[i].Differ = true
	}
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
		case source.Away.Disk:
			refuse("unavailable", "the disk of daemon "+source.Name+", which has it, is away")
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

// A restore pauses for half a minute in all.
const (
	holderPause  = 500 * time.Millisecond
	holderPauses = 60
)

// awaitsHolder pauses if a job is in the way of a restore. Policies start short ones at any time, which must not leave a folder out.
func (p *previewer) awaitsHolder(ctx context.Context, v *preflight.Preview) bool {
	isHeld := v.Error.GetCode() == pb.ErrorCode_ERROR_CODE_BUSY && v.Error.GetDetails()["job_id"] != ""
	if p.wish.Restore == nil || !isHeld || p.pauses.Add(1) > holderPauses {
		return false
	}
	pause := p.o.Clock.NewTimer(holderPause)
	defer pause.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-pause.C():
		return true
	}
}

// takeNameOfTime names an item after its folder as that was called then. It reports whether another item brings the same folder,
// as from a disk that has missed the rename.
func (p *previewer) takeNameOfTime(it *Item, v *preflight.Preview) (isTwin bool) {
	if v.Name == "" || !archive.IsAsOriginal(it.Request.ResourceID) {
		return false
	}
	it.Name = itemName(path.Join(path.Dir(it.Name), v.Name))
	for _, other := range p.items {
		if other != it && other.Name == it.Name && other.State == Queued {
			return true
		}
	}
	return false
}

// endRestore completes the preview of a restore with the items that take no job. After a restart, it may have them already.
func (p *previewer) endRestore(ctx context.Context, parts []Item) error {
	if p.wish.Restore == nil || slices.ContainsFunc(parts, func(it Item) bool { return it.Agreed.takesNoJob() }) {
		return nil
	}
	items := p.removalItems(parts)
	items = append(items, p.linkItems(slices.Concat(parts, items))...)
	items = append(items, p.rootItems(slices.Concat(parts, items))...)
	if len(items) == 0 {
		return nil
	}
	return p.update(ctx, "end_restore", func(tx *store.Tx) error {
		if b, err := ByNo(tx, p.batch.No); err != nil || b.State != Previewing {
			return err
		}
		for i := range items {
			if err := insertItem(tx, &items[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

// joblessItem waits in the lane of adoptions, which also need one daemon and no route.
func (p *previewer) joblessItem(name, resourceID, reason string, agreed Agreed) Item {
	req := job.Request{Operation: adoptJob, Source: p.target.ID, Target: p.target.ID, ResourceID: resourceID,
		Origin: job.Origin{Batch: p.batch.ID, Reason: reason}}
	return Item{BatchNo: p.batch.No, State: Queued, SourceNo: p.target.No, TargetNo: p.target.No, Name: itemName(name), Bytes: agreed.Trashed,
		Request: req, Agreed: agreed}
}

// carryOut does such an item by queries, which may be repeated after a crash.
func (q *Queue) carryOut(ctx context.Context, it *Item, outcome string, queries ...*pb.InventoryQuery) error {
	for _, query := range queries {
		_, wait, err := q.o.Inventory.Query(ctx, it.Request.Target, query, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW)
		if err == nil {
			_, err = wait(ctx)
		}
		if err != nil {
			return q.setBack(ctx, it, queryDetail(err))
		}
	}
	return q.update(ctx, "carried_out", func(tx *store.Tx) error {
		it.end(Done, outcome, tx.Now())
		_, err := updateItem(tx, it, Queued)
		return err
	})
}

// needless says why a folder of a restore needs no job; "" if it does, or the batch is no restore.
func (r *Restore) needless(v *preflight.Preview) (code, why string) {
	switch changes := v.Summary.Refresh; {
	case r == nil:
	case r.Dated && v.Error.GetDetails()[archive.DetailFirstCopied] != "":
		return CodeNotCopiedYet, "it had no copy at that time"
	case v.Error == nil && changes != nil && *changes == preflight.RefreshSummary{} && v.Summary.LeftOut == 0:
		return CodeUnchanged, "it already equals the backup"
	}
	return "", ""
}

// remarks are about the restore as a whole.
func (r *Restore) remarks(batchID uuid.UUID, items []Item) (list []Remark) {
	for _, text := range r.Warnings {
		list = append(list, Remark{Text: text})
	}
	for _, it := range items {
		switch {
		case it.Agreed.Code == CodeNotCopiedYet:
			list = remark(list, CodeNotCopiedYet, it.Name, "it had no copy at that time, so it is not restored", CodeNotCopiedYet)
		case it.Agreed.Code == CodeUnchanged && !r.Dated:
			list = remark(list, CodeUnchanged, it.Name,
				"it already equals the latest backup; if a mistake has been backed up, restore as of a time before it", CodeUnchanged)
		case it.Agreed.Removal && it.State == Queued:
			list = remark(list, codeRemoval, it.Name, "the backup of that time does not have it, so all of it moves to the trash", codeRemoval)
		}
	}
	return append(list, r.undoRemarks(batchID, items)...)
}

// CodeUnchanged is that of the remark about folders which equal their latest backup.
const CodeUnchanged = "unchanged"

// CodeNotCopiedYet is that of the remark about folders which had no copy at the time of a restore.
const CodeNotCopiedYet = "not_copied_yet"
