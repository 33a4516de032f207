package client

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/kit/loop"
)

// maxEntryBytes has room for a long name for every file.
const maxEntryBytes = 128 << 20

// trashNames are those of the entry, the torrent file and the partfile in the trash of a job. The endings keep a client that
// watches directories from taking them.
func trashNames(id, job string) (record, metainfo, parts string) {
	prefix := disk.TrashDir + "/" + job + "/" + disk.EntryPrefix(id)
	return prefix + "client.json.released", prefix + "client.torrent.released", prefix + "client.parts.released"
}

// RemoveEntry implements backend.Backend. Before the client is told, the torrent file and all that RestoreEntry needs are
// written to the job's trash in the content root.
func (b *Backend) RemoveEntry(ctx context.Context, id, job string) ([]backend.Trashed, error) {
	return b.remove(ctx, id, job, func(v *view) error { return b.record(ctx, v, job) }, func(v *view) error { return b.forget(ctx, v.t.Handle) })
}

var _ backend.Unadder = (*Backend)(nil)

// UndoAdd implements backend.Unadder: a partfile was there before AddStopped, and stays.
func (b *Backend) UndoAdd(ctx context.Context, id, job string) ([]backend.Trashed, error) {
	return b.remove(ctx, id, job, func(*view) error { return nil }, func(v *view) error { return b.takeOut(ctx, v) })
}

// remove takes the two steps with a torrent that the client has. The first may fail for its being gone.
func (b *Backend) remove(ctx context.Context, id, job string, record, forget func(*view) error) ([]backend.Trashed, error) {
	if err := disk.CheckJob(job); err != nil {
		return nil, err
	}
	if _, ok := hashOf(id); !ok {
		return nil, nil
	}
	unlock, err := b.changing.Lock(ctx, id)
	if err != nil {
		return nil, err
	}
	defer unlock()
	t, err := b.find(ctx, id)
	if err == nil {
		var v *view
		if v, err = b.describe(ctx, t); err == nil {
			err = record(v)
		}
		if err == nil {
			err = forget(v)
		} else if _, gone := b.find(ctx, id); isNotFound(gone) { // by the attempt before
			err = nil
		}
	} else if isNotFound(err) {
		err = nil
	}
	if err != nil {
		return nil, err
	}
	if err := b.dropNotes(id, mtimesNote, addingNote, keptNote, stoppedNote, copyNote); err != nil {
		return nil, err
	}
	return b.TrashedEntry(ctx, id, job)
}

// record writes what the client has of a torrent. What an earlier attempt wrote may be out of date, and is replaced.
func (b *Backend) record(ctx context.Context, v *view, job string) error {
	t := v.t
	tuning, err := b.o.Driver.Tuning(ctx, t.Handle)
	if err != nil {
		return err
	}
	e := entry{RootID: v.At.RootID, Dir: v.At.Dir, Names: map[int]string{}, Settings: t.Settings, Managed: t.Managed,
		Running: t.Activity == Running || b.heldStill(v.id), Forced: t.Forced, Tuning: map[string]Tuning{v.about.Kind: tuning}}
	e.Limits = e.Limits.Numbers() // the tuning has the rest
	for i, f := range v.Meta.Files {
		if f.Kind != torrent.Padding && !v.Files[i].Selected {
			e.Unselected = append(e.Unselected, i)
		}
		if v.Files[i].Name != f.Path {
			e.Names[i] = v.Files[i].Name
		}
	}
	data, err := json.Marshal(e)
	if err != nil {
		return err
	}
	record, metainfo, parts := trashNames(v.id, job)
	if err := disk.MakeDir(v.Root, disk.TrashDir+"/"+job); err != nil {
		return err
	}
	if err := v.savePartfile(ctx, parts); err != nil {
		return err
	}
	if err := unlinkAll(v.Root, record, metainfo); err != nil {
		return err
	}
	if err := disk.PlaceFile(v.Root, metainfo, v.raw, 0o600); err != nil {
		return err
	}
	return disk.PlaceFile(v.Root, record, data, 0o600)
}

func unlinkAll(root *beneath.Root, names ...string) error {
	for _, name := range names {
		if err := root.Unlink(name); err != nil && !beneath.IsNotFound(err) {
			return err
		}
	}
	return nil
}

// TrashedEntry implements backend.Backend.
func (b *Backend) TrashedEntry(_ context.Context, id, job string) (list []backend.Trashed, err error) {
	if err := disk.CheckJob(job); err != nil {
		return nil, err
	}
	if _, ok := hashOf(id); !ok {
		return nil, nil
	}
	record, metainfo, parts := trashNames(id, job)
	for _, r := range b.o.Roots {
		for _, name := range []string{record, metainfo, parts} {
			if _, err := r.Dir.Lstat(name); err == nil {
				list = append(list, backend.Trashed{RootID: r.ID, Name: name})
			} else if !beneath.IsNotFound(err) {
				return nil, err
			}
		}
	}
	return list, nil
}

// RestoreEntry implements backend.Backend by the trash alone. The content is read, and the torrent is started if it ran and is
// complete.
func (b *Backend) RestoreEntry(ctx context.Context, id, job string, copySeeds bool) (warning string, err error) {
	unlock, err := b.changing.Lock(ctx, id)
	if err != nil {
		return "", err
	}
	defer unlock()
	trashed, err := b.TrashedEntry(ctx, id, job)
	if err != nil {
		return "", err
	}
	for _, f := range trashed { // the record before the others, which are nothing without it
		r, _ := disk.FindRoot(b.o.Roots, f.RootID)
		if record, _, _ := trashNames(id, job); f.Name == record {
			if warning, err = b.restore(ctx, r, id, job, copySeeds); err != nil {
				return "", err
			}
		}
		if err := unlinkAll(r.Dir, f.Name); err != nil {
			return "", err
		}
		if _, err := r.Dir.SyncDir(disk.TrashDir + "/" + job); err != nil {
			return "", err
		}
	}
	return warning, nil
}

func (b *Backend) restore(ctx context.Context, r Root, id, job string, copySeeds bool) (warning string, err error) {
	record, metainfo, parts := trashNames(id, job)
	data, err := r.Dir.ReadFile(record, maxEntryBytes)
	if err != nil {
		return "", err
	}
	raw, err := r.Dir.ReadFile(metainfo, torrent.MaxMetainfoBytes)
	if err != nil {
		return "", err
	}
	m, err := torrent.Parse(raw)
	var e entry
	damaged := backend.Fail("UNSUPPORTED_FORMAT", "%s or the torrent file beside it is damaged; add the torrent to the client by hand", record).With("path", record)
	if err != nil || disk.TorrentID(m.V1Hex(), m.V2Hex()) != id || json.Unmarshal(data, &e) != nil || e.RootID != r.ID ||
		!slices.IsSorted(e.Unselected) || e.Limits.Check() != nil {
		return "", damaged
	}
	v, err := b.plan(ctx, raw, m, e)
	if err != nil {
		return "", err
	}
	if _, err := b.putPartfileBack(ctx, v, parts); err != nil {
		return "", err
	}
	if v, err = b.add(ctx, v, e.Settings, nil); err != nil {
		return "", err
	}
	if warning, err = b.retune(ctx, v, e); err != nil || !e.Running || copySeeds && m.Private {
		return warning, err
	}
	if _, err := b.activate(ctx, id, e.Forced); backend.CodeOf(err) != archivepb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE {
		return warning, err
	}
	return warning, nil
}

// tuneAttempts is how often a client that answers is asked to take a torrent's settings.
const tuneAttempts = 3

// retune gives a restored torrent what else it had. The error is that of a client that is away, which is waited for. What one that
// is there refuses is in the warning: it is not worth a torrent that does not seed.
func (b *Backend) retune(ctx context.Context, v *view, e entry) (warning string, err error) {
	var lost []string
	for attempt := range tuneAttempts {
		if !loop.Sleep(ctx, b.o.Clock, time.Duration(attempt)*time.Second) {
			return "", context.Cause(ctx)
		}
		lost = nil
		if tuning := e.Tuning[v.about.Kind]; tuning != nil {
			var untuned *Untuned
			switch err := b.o.Driver.Tune(ctx, v.t.Handle, tuning); {
			case errors.As(err, &untuned):
				lost = untuned.Settings
			case err != nil:
				lost = []string{"priorities, speed limits and the like"}
			}
		}
		if e.Managed && v.t.Complete && !v.t.Managed && b.o.Driver.Manage(ctx, v.t) != nil {
			lost = append(lost, "automatic management")
		}
		if len(lost) == 0 {
			return "", nil
		}
		if _, err := b.find(ctx, v.id); err != nil {
			return "", err
		}
	}
	return v.about.Name + " has the torrent again, but these were not restored: " + strings.Join(lost, "; "), nil
}
