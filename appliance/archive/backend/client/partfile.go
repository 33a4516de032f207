package client

import (
	"context"
	"errors"
	"path"
	"time"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/partfile"
)

// qBittorrent deletes the partfile with the torrent, though it is told that files stay. It does so in the background, after it
// has stopped to list the torrent.

// savePartfile gives the partfile, if there is one, a second name that the client does not know.
func (v *view) savePartfile(ctx context.Context, saved string) error {
	if v.lookForPartfile(); v.partfileName == "" {
		return nil
	}
	if err := unlinkAll(v.root, saved); err != nil {
		return err
	}
	return duplicate(ctx, v.root, v.id, v.partfileName, saved)
}

// putPartfileBack undoes the deletion of a partfile that was saved. One that is still there without its torrent is about to
// be deleted, so that is waited for.
func (b *Backend) putPartfileBack(ctx context.Context, v *view, saved string) error {
	if _, err := v.root.Lstat(saved); beneath.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	return b.poll(ctx, func(waited time.Duration) (bool, error) {
		if v.lookForPartfile(); v.partfileName == "" {
			return true, duplicate(ctx, v.root, v.id, saved, path.Join(v.at.Dir, partfile.Names(v.m)[0]))
		}
		_, held, err := b.holding(ctx, v.m)
		return held || v.about.PartfileFormat == "" || waited > patience, err
	})
}

// takeOut has the client forget a torrent that it was just given, and leaves the directory as it was.
func (b *Backend) takeOut(ctx context.Context, v *view) error {
	if err := v.savePartfile(ctx, noteName(v.id, partsNote)); err != nil {
		return err
	}
	if err := b.forget(ctx, v.t.Handle); err != nil {
		return err
	}
	return b.endTakeOut(ctx, v)
}

// endTakeOut is the last part of takeOut, which an earlier process may have left undone.
func (b *Backend) endTakeOut(ctx context.Context, v *view) error {
	if !hasNote(v.root, v.id, partsNote) {
		return nil
	}
	saved := noteName(v.id, partsNote)
	if err := b.putPartfileBack(ctx, v, saved); err != nil {
		return err
	}
	return unlinkAll(v.root, saved)
}

// duplicate gives the bytes of a file another name, which appears whole or not at all.
func duplicate(ctx context.Context, root *beneath.Root, id, from, to string) error {
	temp := noteName(id, copyNote)
	if err := errors.Join(disk.MakeDir(root, notesDir), unlinkAll(root, temp)); err != nil {
		return err
	}
	methods := []archivepb.MaterializeMethod{archivepb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK, archivepb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}
	if _, err := copyfile.Place(ctx, root, from, root, temp, methods, copyfile.Options{Mode: 0o644, SkipDigest: true}); err != nil {
		return err
	}
	if err := root.RenameNoReplace(temp, root, to); err != nil {
		return err
	}
	_, err := root.SyncDir(path.Dir(to))
	return err
}
