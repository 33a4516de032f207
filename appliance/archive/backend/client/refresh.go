package client

import (
	"context"
	"hash/maphash"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// refreshSelections replaces the summaries that were made from an outdated file list. A client's sums do not show every change:
// a torrent that has all pieces reports its full size whatever is selected.
//
// This costs a call per torrent, so a routine listing checks only partial selections, where an outdated one leaves files unprotected.
func (b *Backend) refreshSelections(ctx context.Context, list []*archivepb.ResourceSummary, routine bool) error {
	for i, m := range list {
		if routine && !m.PartialSelection {
			continue
		}
		fresh, err := b.refreshSelection(ctx, m)
		if err == nil {
			list[i] = fresh
		} else if err := fatal(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

func (b *Backend) refreshSelection(ctx context.Context, m *archivepb.ResourceSummary) (*archivepb.ResourceSummary, error) {
	t, _ := b.memory.torrents.get(m.Resource.ResourceId)
	s, known := b.memory.shape(t)
	if !known || s.listDigest == 0 {
		return m, nil
	}
	files, err := b.o.Driver.Files(ctx, t.Handle)
	if err != nil || digestFiles(files) == s.listDigest {
		return m, err
	}
	a, err := b.told(ctx)
	if err != nil {
		return nil, err
	}
	b.memory.unwatch(t.Handle)
	if s, err = b.askShape(ctx, a, t, s); err != nil {
		return nil, err
	}
	return summarize(a, &t, s, backend.Location{RootID: m.ContentRootId, Dir: m.RelativeDir}, nil), nil
}

// digestFiles covers the names and the selection, not the progress.
func digestFiles(files []File) uint64 {
	var h maphash.Hash
	h.SetSeed(outlineSeed)
	for _, f := range files {
		maphash.WriteComparable(&h, File{Path: f.Path, Wanted: f.Wanted})
	}
	return h.Sum64()
}
