package client

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
)

// qBittorrent deselects the files of a new torrent that match its "Excluded file names", and may move them into a folder beside
// them. An upload of a torrent file cannot opt out of that, so they are selected again afterwards.

// reselection has the original mtimes, in nanoseconds, of the files that are selected again. Its keys index the client's file list.
type reselection map[int]int64

// recordReselection saves the mtimes of the wanted files before the client changes them, and merges those that an interrupted
// attempt saved. A file that does not match the torrent may have been edited since, so it keeps its current mtime.
func (v *view) recordReselection(wanted []int) (reselection, error) {
	saved, mtimes := reselection{}, reselection{}
	data, err := v.Root.ReadFile(noteName(v.id, mtimesNote), maxEntryBytes)
	if err == nil {
		_ = json.Unmarshal(data, &saved) // a damaged note loses only mtimes and must not block a restore
	} else if !beneath.IsNotFound(err) {
		return nil, err
	}
	for k, i := range v.listed() {
		original, known := saved[k]
		if known && original != 0 && v.Files[i].Completed() == v.Meta.Files[i].Bytes { // 0: the file was missing
			mtimes[k] = original
		} else if _, isWanted := slices.BinarySearch(wanted, k); known || isWanted {
			mtimes[k] = v.Files[i].Stat.MtimeNS
		}
	}
	if len(mtimes) == 0 {
		return nil, nil
	}
	if data, err = json.Marshal(mtimes); err != nil {
		return nil, err
	}
	return mtimes, putNote(v.Root, v.id, mtimesNote, data)
}

// awaitReselection waits until the client's word about a torrent counts the files that were just selected again. Until then it
// may say "complete" of a torrent with nothing selected, without having looked at a byte. qBittorrent 5.1 sometimes stops updating
// all statuses when it moves files to .unwanted, so the reported size must cover the selection. The delay is still needed for a file
// that lies within pieces that were already selected, since selecting it does not change that size.
func (b *Backend) awaitReselection(ctx context.Context, handle string, selectedBytes uint64) (Torrent, error) {
	return b.watch(ctx, handle, func(t Torrent, waited time.Duration) (bool, error) {
		if t.busy() || !t.Complete {
			return !t.busy(), nil
		}
		counted := uint64(t.WantedBytes) >= selectedBytes
		if !counted && waited > patience {
			return false, outdated(t, "still has its earlier file selection")
		}
		return counted && waited > stale, nil
	})
}

// awaitReturn waits until the client has given the files that were selected again their names back. reselected are places in
// its list of files.
func (b *Backend) awaitReturn(ctx context.Context, v *view, reselected []int) error {
	listed, incomplete := v.listed(), v.Incomplete() != nil
	exists := func(name string) bool {
		_, err := v.Root.Lstat(path.Join(v.At.Dir, name))
		return err == nil
	}
	return b.poll(ctx, func(waited time.Duration) (bool, error) {
		at := slices.IndexFunc(reselected, func(k int) bool {
			f := v.Files[listed[k]]
			return f.There && !exists(f.Name) && !(incomplete && exists(f.Name+v.about.Suffix))
		})
		if at >= 0 && waited > patience {
			name := shown(v.Files[listed[reselected[at]]].Name)
			return false, backend.Fail("UNSAFE_STATE", "%s has deselected and moved %s, and does not move it back; remove its name from the client's "+
				"excluded file names", v.about.Name, name).With("path", name)
		}
		return at < 0, nil
	})
}

// restoreMtimes undoes what libtorrent does to a file that is selected again: it sets its size, and with that its mtime. The ctime
// stays changed, so no earlier reading counts for the file, and VERIFY reads it again.
// Errors are left to COMMIT, which compares the times with the manifest.
func (v *view) restoreMtimes(reselected reselection) {
	listed := v.listed()
	for k, mtime := range reselected {
		f := v.Files[listed[k]]
		name := path.Join(v.At.Dir, f.Name)
		if now, err := v.Root.Lstat(name); err == nil && f.There && now.Size == f.Stat.Size && now.MtimeNS != mtime {
			_ = v.Root.SetTime(name, time.Unix(0, mtime))
		}
	}
}

// recheckProbe is the verdict on a probe that the client has deselected.
func (b *Backend) recheckProbe(ctx context.Context, handle string, a Add) (Torrent, error) {
	if err := b.o.Driver.Arrange(ctx, handle, a, Changes{Wanted: []int{0}}); err != nil {
		return Torrent{}, err
	}
	if _, err := b.awaitReselection(ctx, handle, 1); err != nil {
		return Torrent{}, err
	}
	if err := b.o.Driver.Recheck(ctx, handle); err != nil {
		return Torrent{}, err
	}
	return b.verdict(ctx, handle, false)
}
