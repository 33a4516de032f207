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

// savePartfile gives the partfile, if there is one, a second name that the client does not know. A file of that name is let go
// only for a newer one.
func (v *view) savePartfile(ctx context.Context, saved string) error {
	if v.lookForPartfile(); v.partfileName == "" {
		return nil
	}
	temp, err := v.duplicate(ctx, v.partfileName)
	if err == nil {
		err = unlinkAll(v.Root, saved)
	}
	if err != nil {
		return err
	}
	return v.publish(ctx, temp, saved)
}

// putPartfileBack undoes the deletion of a partfile that was saved. One that is still there may be about to be deleted, so that
// is waited for, unless the client turns out to keep the torrent.
func (b *Backend) putPartfileBack(ctx context.Context, v *view, saved string) (wasSaved bool, err error) {
	if _, err := v.Root.Lstat(saved); beneath.IsNotFound(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, b.poll(ctx, func(waited time.Duration) (bool, error) {
		if v.lookForPartfile(); v.partfileName != "" {
			_, held, err := b.holding(ctx, v.Meta)
			return v.about.PartfileFormat == "" || held && waited > stale || waited > patience, err
		}
		temp, err := v.duplicate(ctx, saved)
		if err != nil {
			return false, err
		}
		return true, v.publish(ctx, temp, v.usualPartfile())
	})
}

func (v *view) usualPartfile() string { return path.Join(v.At.Dir, partfile.Names(v.Meta)[0]) }

// savedBeside is the partfile's second name during takeOut. Should nobody end that, a person finds the file where it belongs.
func (v *view) savedBeside() string { return v.usualPartfile() + ".saved" }

// takeOut has the client forget a torrent that AddStopped gave it, and leaves the directory as it was.
func (b *Backend) takeOut(ctx context.Context, v *view) error {
	if err := v.savePartfile(ctx, v.savedBeside()); err != nil {
		return err
	}
	if err := b.forget(ctx, v.t.Handle); err != nil {
		return err
	}
	return b.endTakeOut(ctx, v)
}

// endTakeOut is the last part of takeOut, which an earlier process may have left undone.
func (b *Backend) endTakeOut(ctx context.Context, v *view) error {
	if wasSaved, err := b.putPartfileBack(ctx, v, v.savedBeside()); err != nil || !wasSaved {
		return err
	}
	return unlinkAll(v.Root, v.savedBeside())
}

// duplicate gives the bytes of a file a temporary name, so that publish can make them appear whole or not at all.
func (v *view) duplicate(ctx context.Context, from string) (temp string, err error) {
	temp = noteName(v.id, copyNote)
	if err := errors.Join(disk.MakeDir(v.Root, notesDir), unlinkAll(v.Root, temp)); err != nil {
		return "", err
	}
	methods := []archivepb.MaterializeMethod{archivepb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK, archivepb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}
	_, err = copyfile.Place(ctx, v.Root, from, v.Root, temp, methods, copyfile.Options{Mode: 0o644, SkipDigest: true})
	return temp, err
}

func (v *view) publish(ctx context.Context, temp, name string) error {
	err := v.Root.RenameNoReplace(temp, v.Root, name)
	if beneath.IsCrossDevice(err) { // a pool of disks renames only within one of them
		near := path.Join(path.Dir(name), disk.TempPrefix+path.Base(temp))
		if err = unlinkAll(v.Root, near); err == nil {
			_, err = copyfile.Copy(ctx, v.Root, temp, v.Root, near, copyfile.Options{Mode: 0o644})
		}
		if err == nil {
			err = errors.Join(v.Root.RenameNoReplace(near, v.Root, name), unlinkAll(v.Root, near, temp))
		}
	}
	if err != nil {
		return err
	}
	_, err = v.Root.SyncDir(path.Dir(name))
	return err
}
