package client

import (
	"context"
	"slices"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/torrent"
)

// few is the most torrents that one call names. For more, the whole list costs little more.
const few = 100

// Tracker is a Driver whose List makes the client describe every torrent, and that has a cheaper way to follow it.
type Tracker interface {
	// Track is List from what the client reports as changed. It has every torrent under its present name; any other field may be
	// as old as the last List.
	Track(ctx context.Context) ([]Torrent, error)
}

// tracked lists the torrents to choose some from, which are then asked for by Get.
func (b *Backend) tracked(ctx context.Context) ([]Torrent, error) {
	list := b.o.Driver.List
	if t, ok := b.o.Driver.(Tracker); ok {
		list = t.Track
	}
	all, err := list(ctx)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(t Torrent) bool { return t.isProbe() })
	b.latest.Store(&all)
	return all, nil
}

// FindResources implements backend.Finder.
func (b *Backend) FindResources(ctx context.Context, w backend.Wanted) (*backend.Listing, error) {
	if err := disk.VerifyRoots(b.o.Roots); err != nil {
		return nil, err
	}
	a, err := b.told(ctx)
	if err != nil {
		return nil, err
	}
	var list []Torrent
	switch {
	case w.Identity != nil:
		list, err = b.get(ctx, handlesOf(w.Identity.GetInfohashV1(), w.Identity.GetInfohashV2()))
	case w.Text != "":
		text := strings.ToLower(w.Text)
		list, err = b.search(ctx, func(t *Torrent) bool { return strings.Contains(strings.ToLower(torrent.DisplayName(t.Name)), text) })
	default:
		list, err = b.byID(ctx, w.IDs)
	}
	if err != nil {
		return nil, err
	}
	b.memory.met(list...)
	watches, _ := b.memory.undisturbed(list)
	resources, err := b.summaries(ctx, a, list, watches)
	return &backend.Listing{Resources: resources}, err
}

// handlesOf are the names that a client may have for a torrent with these infohashes, which may be empty.
func handlesOf(hashes ...string) (handles []string) {
	for _, hash := range hashes {
		if len(hash) >= 40 {
			handles = append(handles, hash[:40])
		}
	}
	return handles
}

// get asks the client for any number of torrents. Of many it returns all that the client has.
func (b *Backend) get(ctx context.Context, handles []string) ([]Torrent, error) {
	switch {
	case len(handles) == 0:
		return nil, nil
	case len(handles) > few:
		return b.all(ctx)
	}
	list, err := b.o.Driver.Get(ctx, slices.Compact(slices.Sorted(slices.Values(handles)))...)
	return slices.DeleteFunc(list, func(t Torrent) bool { return t.isProbe() }), err
}

// search is get for the torrents that match by their names or hashes.
func (b *Backend) search(ctx context.Context, match func(*Torrent) bool) ([]Torrent, error) {
	all, err := b.tracked(ctx)
	if err != nil {
		return nil, err
	}
	var handles []string
	for i := range all {
		if match(&all[i]) {
			handles = append(handles, all[i].Handle)
		}
	}
	return b.get(ctx, handles)
}

// byID is get for resources.
func (b *Backend) byID(ctx context.Context, ids []string) ([]Torrent, error) {
	var handles []string
	missing := map[string]bool{}
	for _, id := range ids {
		hash, ok := hashOf(id)
		if !ok {
			continue
		}
		if known, ok := b.memory.torrents.get(id); ok {
			hash = known.Handle
		}
		handles, missing[id] = append(handles, hash[:40]), true
	}
	list, err := b.get(ctx, handles)
	if err != nil || len(handles) > few {
		return list, err
	}
	for i := range list {
		delete(missing, list[i].id())
	}
	if len(missing) == 0 {
		return list, nil
	}
	// qBittorrent finds a hybrid only by its v2 hash, which the ID does not give.
	return b.search(ctx, func(t *Torrent) bool { return slices.Contains(ids, t.id()) })
}
