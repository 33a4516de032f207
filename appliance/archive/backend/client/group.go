package client

import (
	"cmp"
	"context"
	"path"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
)

var _ backend.Grouper = (*Backend)(nil)

// fileIndex finds the complete torrents that have a file, since nothing leads from one hard link to the others. A torrent is
// scanned when it is new or has moved, and then daily. A file that was replaced meanwhile is missed, and counts as unshared.
type fileIndex struct {
	mu       sync.Mutex
	torrents map[string]indexed // by handle
	owners   backend.Owners
	list     *[]Torrent // the last that it was brought up to
}

type indexed struct {
	id, top string
	wanted  int64
	at      time.Time
	files   []backend.FileKey
}

// withIndex brings the index up to the latest list of all torrents, and to some that were asked for since. It calls use under the
// index's lock.
func (b *Backend) withIndex(ctx context.Context, since []Torrent, use func(*fileIndex)) error {
	x := &b.files
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.torrents == nil {
		x.torrents, x.owners = map[string]indexed{}, backend.Owners{}
	}
	if b.latest.Load() == nil {
		if _, err := b.tracked(ctx); err != nil {
			return err
		}
	}
	if list := b.latest.Load(); list != x.list {
		listed := make(map[string]bool, len(*list))
		for i := range *list {
			listed[(*list)[i].Handle] = true
		}
		for handle := range x.torrents {
			if !listed[handle] {
				x.remove(handle)
			}
		}
		if err := b.index(ctx, *list); err != nil {
			return err
		}
		x.list = list
	}
	if err := b.index(ctx, since); err != nil {
		return err
	}
	use(x)
	return nil
}

// index scans those of the torrents that are new or have changed. The caller holds the index's lock.
func (b *Backend) index(ctx context.Context, list []Torrent) error {
	x, now := &b.files, b.o.Clock.Now()
	for i := range list {
		t := &list[i]
		if !t.Complete {
			x.remove(t.Handle)
			continue
		}
		if old, known := x.torrents[t.Handle]; known && old.top == t.Top && old.wanted == t.WantedBytes && now.Sub(old.at).Abs() < walkedFor {
			continue
		}
		files, err := b.fileKeys(ctx, t)
		if err := fatal(ctx, err); err != nil {
			return err
		}
		x.remove(t.Handle)
		x.owners.Add(t.id(), files)
		x.torrents[t.Handle] = indexed{t.id(), t.Top, t.WantedBytes, now, files}
	}
	return nil
}

func (x *fileIndex) remove(handle string) {
	x.owners.Remove(x.torrents[handle].id, x.torrents[handle].files)
	delete(x.torrents, handle)
}

// fatal keeps an error only if it is not the trouble of one torrent alone.
func fatal(ctx context.Context, err error) error {
	if ctx.Err() != nil || backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// fileKeys describes the non-empty files of a torrent. The client is asked for their names only if its folder holds more or less
// than the selected bytes, or it has none of its own.
func (b *Backend) fileKeys(ctx context.Context, t *Torrent) (keys []backend.FileKey, err error) {
	at, err := b.MapPath(t.Dir)
	if err != nil {
		return nil, err
	}
	root, err := disk.FindRoot(b.o.Roots, at.RootID)
	if err != nil {
		return nil, err
	}
	var bytes int64
	add := func(_ string, st beneath.Stat) {
		if st.Mode.IsRegular() && st.Size > 0 {
			keys, bytes = append(keys, backend.KeyOf(st)), bytes+st.Size
		}
	}
	if top, own := t.ownTop(); own {
		if err := disk.Walk(ctx, root.Dir, path.Join(at.Dir, pathrule.Spell(top)), add); err != nil || bytes == t.WantedBytes || bytes == 0 {
			return keys, err
		}
	}
	files, err := b.o.Driver.Files(ctx, t.Handle)
	keys = nil
	for _, f := range files {
		if st, err := root.Dir.Lstat(path.Join(at.Dir, pathrule.Spell(f.Path))); err == nil && f.Wanted {
			add(f.Path, st)
		}
	}
	return keys, err
}

// nameMembers replaces the summaries of torrents that share files by ones that say with whom.
func (b *Backend) nameMembers(ctx context.Context, list []*archivepb.ResourceSummary) error {
	torrents := make([]Torrent, len(list)) // one that is no longer known stays zero, and has no files
	for i, m := range list {
		torrents[i], _ = b.memory.torrents.get(m.Resource.ResourceId)
	}
	return b.withIndex(ctx, torrents, func(x *fileIndex) {
		for i, m := range list {
			if ids := x.owners.Members(x.torrents[torrents[i].Handle].files, m.Resource.ResourceId); len(ids) > 0 {
				list[i] = proto.CloneOf(m)
				list[i].GroupMembers = ids
			}
		}
	})
}

// Related implements backend.Grouper.
func (b *Backend) Related(ctx context.Context, ids []string, linked []backend.FileKey) (out []backend.Holder, err error) {
	if len(linked) > 0 {
		_, err := b.tracked(ctx)
		if err == nil {
			err = b.withIndex(ctx, nil, func(x *fileIndex) { ids = slices.Concat(ids, x.owners.Of(linked, "")) })
		}
		if err != nil {
			return nil, err
		}
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		t, err := b.find(ctx, id)
		if isNotFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		h := backend.Holder{ID: id, Name: torrent.DisplayName(t.Name)}
		v, err := b.describe(ctx, t)
		if err == nil {
			err = v.look(ctx)
		}
		if err := fatal(ctx, err); err != nil {
			return nil, err
		}
		if err == nil && v.own().lacking == 0 {
			h.RootID = v.At.RootID
			for i := range v.Files {
				h.Files = append(h.Files, backend.HeldFile{Name: v.DiskPath(v.Files[i]), Stat: v.Files[i].Stat, Complete: v.Files[i].Completed() == v.Meta.Files[i].Bytes})
			}
		}
		out = append(out, h)
	}
	return out, nil
}
