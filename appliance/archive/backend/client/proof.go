package client

import (
	"context"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// known completes a view without reading more than its edges, and returns the files that are not proven.
func (b *Backend) known(ctx context.Context, v *view, o backend.TreeOptions) (unread []int, err error) {
	if unread, err = b.prover.Recall(ctx, &v.State); err != nil {
		return nil, err
	}
	if o.RereadEdges {
		b.forgetEdges(v.id)
	}
	return unread, b.proveEdges(ctx, v, o.CachedOnly)
}

// prove reads what is not proven yet, which may take hours. After it nothing in the view rests on the client's word but
// unselected files.
func (b *Backend) prove(ctx context.Context, v *view) error {
	unlock, err := b.reading.Lock(ctx, v.id)
	if err != nil {
		return err
	}
	defer unlock()
	unread, err := b.known(ctx, v, backend.TreeOptions{})
	if err == nil && len(unread) > 0 {
		_, err = b.prover.Read(ctx, &v.State, unread)
	}
	return err
}

// learnProven takes over what VERIFY read, as far as the files are still the same. Losing some of it costs only time.
func (b *Backend) learnProven(ctx context.Context, v *view, r *verify.Result) error {
	found := v.Fitting(r)
	if edges := v.edges(); len(edges) > 0 && len(found) > 0 { // it may have counted them, and they rest on other files
		inner := slices.Clone(r.Pieces)
		for _, e := range edges {
			inner[e.Piece] = torrent.Skipped
		}
		for i, got := range found {
			found[i] = new(*got)
			found[i].GoodBytes = v.Meta.GoodBytes(i, inner)
		}
	}
	return b.prover.Learn(ctx, &v.State, found)
}

// Check implements backend.Backend by reading here. The client is not asked: its check renames or moves what it finds damaged.
func (b *Backend) Check(ctx context.Context, id string, progress func(verify.Progress)) (*backend.CheckResult, error) {
	unlock, err := b.reading.Lock(ctx, id)
	if err != nil {
		return nil, err
	}
	defer unlock()
	v, err := b.current(ctx, id)
	if err != nil {
		return nil, err
	}
	p := b.prover
	p.Options.Progress = progress
	r, err := p.Read(ctx, &v.State, v.ToRead())
	if err != nil {
		return nil, err
	}
	b.forgetEdges(id)
	if err := b.proveEdges(ctx, v, false); err != nil {
		return nil, err
	}
	out := v.Conclude(r, v.Revision(v.Meta.Identity()))
	b.memory.looked(v, out.ContentRevision, b.o.Clock.Now())
	return out, nil
}
