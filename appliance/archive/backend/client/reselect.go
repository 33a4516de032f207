package client

import (
	"context"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive/backend"
)

// qBittorrent deselects the files of a new torrent that match its "Excluded file names", and may move them into a folder beside
// them. An upload of a torrent file cannot opt out of that, so they are selected again afterwards.

// awaitReselection waits until the client's word about a torrent counts the files that were just selected again. Until then it
// may say "complete" of a torrent with nothing selected, without having looked at a byte.
func (b *Backend) awaitReselection(ctx context.Context, handle string) (Torrent, error) {
	return b.watch(ctx, handle, func(t Torrent, waited time.Duration) (bool, error) {
		return !t.busy() && (!t.Complete || waited > stale), nil
	})
}

// awaitReturn waits until the client has given the files that were selected again their names back. reselected are places in
// its list of files.
func (b *Backend) awaitReturn(ctx context.Context, v *view, reselected []int) error {
	listed, incomplete := v.listed(), v.incomplete() >= 0
	exists := func(name string) bool {
		_, err := v.root.Lstat(path.Join(v.at.Dir, name))
		return err == nil
	}
	return b.poll(ctx, func(waited time.Duration) (bool, error) {
		at := slices.IndexFunc(reselected, func(k int) bool {
			f := &v.files[listed[k]]
			return f.there && !exists(f.name) && !(incomplete && exists(f.name+v.about.Suffix))
		})
		if at >= 0 && waited > patience {
			name := shown(v.files[listed[reselected[at]]].name)
			return false, backend.Fail("UNSAFE_STATE", "%s has deselected and moved %s, and does not move it back; remove its name from the client's "+
				"excluded file names", v.about.Name, name).With("path", name)
		}
		return at < 0, nil
	})
}

// restoreMtimes undoes what libtorrent does to a file that is selected again: it sets its size, and with that its mtime. The ctime
// stays changed, so no earlier reading counts for the file, and VERIFY reads it again.
// Errors are left to COMMIT, which compares the times with the manifest.
func (v *view) restoreMtimes(reselected []int) {
	listed := v.listed()
	for _, k := range reselected {
		f := &v.files[listed[k]]
		name := path.Join(v.at.Dir, f.name)
		if now, err := v.root.Lstat(name); err == nil && f.there && now.Size == f.stat.Size && now.MtimeNS != f.stat.MtimeNS {
			_ = v.root.SetTime(name, f.stat.Mtime())
		}
	}
}

// recheckProbe is the verdict on a probe that the client has deselected.
func (b *Backend) recheckProbe(ctx context.Context, handle string, a Add) (Torrent, error) {
	if err := b.o.Driver.Arrange(ctx, handle, a, Changes{Wanted: []int{0}}); err != nil {
		return Torrent{}, err
	}
	if _, err := b.awaitReselection(ctx, handle); err != nil {
		return Torrent{}, err
	}
	if err := b.o.Driver.Recheck(ctx, handle); err != nil {
		return Torrent{}, err
	}
	return b.verdict(ctx, handle, false)
}
