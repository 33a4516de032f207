package client

import (
	"cmp"
	"context"
	"path"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
)

// walkedFor is how long a walk serves routine listings while its directories stay the same.
const walkedFor = 24 * time.Hour

// place is the top of a torrent: a name in a directory below a root.
type place struct {
	root     *beneath.Root
	dir, top string
}

// onDisk stands for all the files at a place, also those that are not the torrent's.
type onDisk struct {
	outline
	newest backend.NewestMtime
}

// walk is what was found at a place. Once kept it is never changed.
type walk struct {
	place
	at    time.Time
	found onDisk
	// stamps are of the top and of all directories below it, by name below the root.
	stamps map[string]hashcache.Key
}

// outlineAt is that of the files of a torrent as they are on disk.
func (b *Backend) outlineAt(ctx context.Context, handle string, p place, routine bool) (onDisk, error) {
	now := b.o.Clock.Now()
	if w, _ := b.memory.walks.get(handle); routine && w.holds(p, now) {
		return w.found, nil
	}
	w := &walk{place: p, at: now, stamps: map[string]hashcache.Key{}}
	err := w.add(ctx, p.top)
	settled := err == nil && len(w.stamps) > 0
	for _, stamp := range w.stamps {
		settled = settled && disk.Youth(stamp, now) == 0 // or a change within the same tick would not show
	}
	if settled {
		b.memory.walks.put(handle, w)
	} else {
		b.memory.walks.put(handle, nil)
	}
	return w.found, err
}

// holds reports whether a walk, which may be nil, is recent and no name has changed since.
func (w *walk) holds(p place, now time.Time) bool {
	if w == nil || w.place != p || now.Before(w.at) || now.Sub(w.at) >= walkedFor {
		return false
	}
	for name, was := range w.stamps {
		if st, err := w.root.Lstat(name); err != nil || hashcache.KeyOf(st) != was {
			return false
		}
	}
	return true
}

// add takes in the regular files at and below a name in the directory of the place.
func (w *walk) add(ctx context.Context, name string) error {
	whole := path.Join(w.dir, name)
	st, err := w.root.Lstat(whole)
	switch {
	case beneath.IsNotFound(err):
		return nil
	case err != nil:
		return err
	case name == w.top || st.Mode.IsDir():
		w.stamps[whole] = hashcache.KeyOf(st)
	}
	if st.Mode.IsRegular() {
		w.found.add(name, st.Size)
		w.found.newest.Add(st)
	}
	if !st.Mode.IsDir() {
		return nil
	}
	return w.root.ReadDir(whole, func(e beneath.Entry) error { return cmp.Or(ctx.Err(), w.add(ctx, path.Join(name, e.Name))) })
}
