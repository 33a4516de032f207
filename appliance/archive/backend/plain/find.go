package plain

import (
	"context"
	"slices"
	"strings"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
)

// FindResources implements backend.Finder. It reads the names at the top of the roots and the torrent files as every scan does,
// but walks only the wanted trees. A tree fingerprint takes the whole listing: any tree may have come to have it.
func (b *Backend) FindResources(ctx context.Context, w backend.Wanted) (*backend.Listing, error) {
	if w.Identity.GetTreeFingerprint() != "" {
		return b.ListResources(ctx)
	}
	ix, err := b.scan(ctx, nil)
	if err != nil {
		return nil, err
	}
	out := &backend.Listing{Former: map[string]*archivepb.ResourceSummary{}}
	for _, r := range ix.order {
		if !r.isWanted(w) {
			continue
		}
		s, err := b.snapshot(ctx, r)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if r.isNoContent(s, err) {
			continue
		}
		if err == nil && s.mayHaveMembers(ix) {
			return b.ListResources(ctx)
		}
		if _, err := b.list(ctx, out, r, s, err); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// mayHaveMembers reports a torrent whose files others may share, which only a listing of all can name.
func (s *snapshot) mayHaveMembers(ix *index) bool {
	return s.Meta != nil && (slices.ContainsFunc(s.Files, func(f *content.File) bool { return f.There && f.Stat.Nlink > 1 }) ||
		slices.ContainsFunc(ix.order, s.res.overlapsOther))
}

func (r *resource) isWanted(w backend.Wanted) bool {
	if len(w.IDs) > 0 {
		return slices.Contains(w.IDs, r.id)
	}
	if w.Identity != nil {
		return r.id == disk.TorrentID(w.Identity.GetInfohashV1(), w.Identity.GetInfohashV2())
	}
	return strings.Contains(strings.ToLower(torrent.DisplayName(shown(r.name))), strings.ToLower(w.Text)) ||
		strings.Contains(strings.ToLower(torrent.DisplayName(r.name)), strings.ToLower(w.Text))
}

// isNoContent reports a tree that is gone since the root was read, or is empty and nobody's own: lost+found,
// or a directory that only holds other resources.
func (r *resource) isNoContent(s *snapshot, err error) bool {
	needsFiles := r.top() == "lost+found" || r.holdsOthers()
	return r.torrent == nil && (beneath.IsNotFound(err) || err == nil && needsFiles && len(s.Files) == 0)
}
