package client

import (
	"context"
	"time"

	"signalbox/appliance/archive/backend"
)

var _ backend.Forgetful = (*Backend)(nil)

// DropForgotten implements backend.Forgetful.
func (b *Backend) DropForgotten(ctx context.Context, id string, a backend.Addition, finished bool, record func() error) (bool, error) {
	about, err := b.told(ctx)
	hash, ok := hashOf(id)
	if err != nil || !ok || !about.SavesLate {
		return false, err
	}
	dir, err := b.UnmapPath(a.Location)
	if err != nil {
		return false, err
	}
	unlock, err := b.changing.Lock(ctx, id)
	if err != nil {
		return false, err
	}
	defer unlock()
	var list []Torrent
	err = b.poll(ctx, func(waited time.Duration) (done bool, err error) { // Transmission 3.00 responds before it has loaded its torrents
		list, err = b.o.Driver.Get(ctx, hash[:40])
		return len(list) > 0 || waited > stale, err
	})
	if err != nil || len(list) == 0 {
		return false, err
	}
	t := list[0]
	elsewhere := b.local(t.Dir) != b.local(dir)
	if elsewhere && b.local(t.Dir) != b.local(about.DownloadDir) || !t.forgot(a, elsewhere) {
		return false, nil
	}
	raw, m, err := b.metainfo(ctx, t)
	if err != nil {
		return false, err
	}
	v, err := b.plan(ctx, raw, m, entry{RootID: a.Location.RootID, Dir: a.Location.Dir})
	if err == nil {
		err = v.look(ctx)
	}
	switch {
	case err != nil:
		return false, err
	case !finished && !hasNote(v.Root, id, addingNote): // somebody else has added it
		return false, nil
	case !v.AnyThere(): // a user has moved it with its files
		return false, nil
	}
	if err := putNote(v.Root, id, addingNote, raw); err != nil {
		return false, err
	}
	if err := record(); err != nil {
		return false, err
	}
	return true, b.forget(ctx, t.Handle)
}

// forgot reports whether a torrent is in a state that a killed client falls back to. Transmission 3.00 keeps the torrent file alone,
// and downloads all of it into its default folder. Later versions keep what Add said, and lose what Arrange did. A torrent that has
// settings was saved since, so whatever else differs is a user's doing.
func (t *Torrent) forgot(a backend.Addition, elsewhere bool) bool {
	if t.busy() || t.Category != "" || len(t.Labels) > 0 || t.Limits != nil {
		return false
	}
	limits := backend.LimitsOf(a.ShareLimits)
	hadSettings := a.Category != "" || len(a.Labels) > 0 || limits != nil && (limits.Ratio != nil || limits.IdleMinutes != nil)
	return hadSettings || elsewhere || t.Parked || t.DownloadedBytes > 0 || !t.Complete && t.WantedBytes == t.Bytes
}
