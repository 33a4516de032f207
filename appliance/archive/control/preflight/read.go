package preflight

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// Wait blocks until the preview has ended, or ctx has.
func (p *Preflight) Wait(ctx context.Context, id uuid.UUID) (Preview, error) {
	w := p.o.Hub.Watch(PreviewKey{id})
	defer w.Stop()
	for {
		v, err := p.Show(ctx, id)
		if err != nil || v.State != Running {
			return v, err
		}
		select {
		case <-w.C():
		case <-ctx.Done():
			return v, fault.Wrap(fault.Canceled, context.Cause(ctx), "stopped waiting for the preview")
		}
	}
}

// Show reads a preview; NotFound without it.
func (p *Preflight) Show(ctx context.Context, id uuid.UUID) (Preview, error) {
	return store.Get(ctx, p.store, func(tx store.Reader) (Preview, error) { return previewByID(tx, id) })
}

// Files reads a page of a preview's plan, the files after the index; -1 for the first page. With changes, it reads
// only the files that have one of them.
func (p *Preflight) Files(ctx context.Context, id uuid.UUID, after int64, limit int, changes ...Change) ([]PlannedFile, error) {
	var out []PlannedFile
	err := p.store.View(ctx, func(tx store.Reader) error {
		v, err := previewByID(tx, id)
		if err != nil {
			return err
		}
		out, err = PreviewFiles(tx, v.No, after, min(max(limit, 1), inventory.MaxPage), changes...)
		return err
	})
	return out, err
}

// keepPreviews is how long previews are kept that no job was started from.
const keepPreviews = 30 * 24 * time.Hour

// Prune deletes previews of more than 30 days ago that no job was started from, and returns how many.
func (p *Preflight) Prune(ctx context.Context) (int, error) {
	return sliced.Update(ctx, p.o.Upkeep, "prune previews", 1, func(tx *store.Tx) (int, error) {
		n, err := prunePreviews(tx, tx.Now().Add(-keepPreviews), 1)
		return int(n), err
	})
}
