package plain

import (
	"context"
	"slices"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/files/torrent"
)

var _ backend.Grouper = (*Backend)(nil)

// Related implements backend.Grouper. Only torrents that list a file of the size of a linked one are examined on disk.
func (b *Backend) Related(ctx context.Context, ids []string, linked []backend.FileKey) (out []backend.Holder, err error) {
	b.mu.Lock()
	ix := b.index
	b.mu.Unlock()
	if ix == nil {
		return nil, nil
	}
	sizes := map[int64]bool{}
	for _, k := range linked {
		sizes[k.Size] = true
	}
	for _, r := range ix.order {
		h, asked := backend.Holder{ID: r.id, Name: torrent.DisplayName(shown(r.name))}, slices.Contains(ids, r.id)
		if r.torrent != nil && r.root >= 0 && (asked || len(sizes) > 0) {
			m, err := b.metainfo(r.torrent)
			if backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_NOT_FOUND {
				continue
			}
			if err == nil && (asked || slices.ContainsFunc(m.Files, func(f torrent.File) bool { return sizes[f.Bytes] })) {
				if s, err := b.snapshot(ctx, r); err == nil {
					h.RootID, h.Files = b.o.Roots[r.root].ID, s.held()
				}
			}
		}
		if asked || h.Files != nil {
			out = append(out, h)
		}
	}
	return out, context.Cause(ctx)
}

// held is nil if a selected file is missing.
func (s *snapshot) held() (files []backend.HeldFile) {
	for _, f := range s.Files {
		whole := f.There && f.Stat.Size == f.Logical
		if f.Selected && f.Kind == content.Regular && f.Logical > 0 && !whole {
			return nil
		}
		files = append(files, backend.HeldFile{Name: join(s.res.dir, f.Path), Stat: f.Stat, Complete: whole && f.Selected})
	}
	return files
}

// fileKeys describes the selected, non-empty files of a torrent. s may be nil.
func (s *snapshot) fileKeys() (keys []backend.FileKey) {
	for i := 0; s != nil && s.Meta != nil && i < len(s.Files); i++ {
		if f := s.Files[i]; f.There && f.Selected && f.Stat.Mode.IsRegular() && f.Stat.Size > 0 {
			keys = append(keys, backend.KeyOf(f.Stat))
		}
	}
	return keys
}
