package client

import (
	"context"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// Activate implements backend.Backend. It reads what is not proven yet, and starts only what the client holds complete as well.
// A torrent that has reached its share limit comes back as stopped.
func (b *Backend) Activate(ctx context.Context, id string) (archivepb.BackendState, error) {
	unlock, err := b.changing.Lock(ctx, id)
	if err != nil {
		return 0, err
	}
	defer unlock()
	return b.activate(ctx, id, false)
}

func (b *Backend) activate(ctx context.Context, id string, forced bool) (archivepb.BackendState, error) {
	proven, err := b.current(ctx, id)
	if err != nil {
		return 0, err
	}
	if err := b.prove(ctx, proven); err != nil {
		return 0, err
	}
	if f := proven.Incomplete(); f != nil {
		name := shown(f.Path)
		return 0, backend.Fail("RESOURCE_INCOMPLETE", "the file %s is not complete", name).With("path", name)
	}
	if _, err := b.idle(ctx, proven.t.Handle); err != nil {
		return 0, err
	}
	v, err := b.current(ctx, id) // hours may have passed
	if err != nil {
		return 0, err
	}
	for i := range v.Files {
		if f, was := v.Files[i], proven.Files[i]; f.Selected != was.Selected || f.Selected && !f.Stat.Unchanged(was.Stat) {
			return 0, backend.Fail("STALE_FINGERPRINT", "the content of %q changed before it was started", shown(v.Meta.Name))
		}
	}
	if v.t.Activity != Running || !v.t.Complete {
		if err := b.stop(ctx, v.t.Handle); err != nil {
			return 0, err
		}
		if err := b.convince(ctx, v); err != nil {
			return 0, err
		}
		if v.t, err = b.start(ctx, v.t.Handle, forced); err != nil {
			return 0, err
		}
	}
	if v.about.SavesLate && v.t.Activity == Running { // also one that ran already: an interrupted call may have started it
		if v.t, err = b.saveState(ctx, v.t.Handle); err != nil {
			return 0, err
		}
	}
	return v.t.state(true), b.dropNotes(id, stoppedNote)
}

// saveState stops a running torrent and starts it again. Transmission has no call that saves a torrent's location, selection and
// labels, but it does save them when the torrent stops.
func (b *Backend) saveState(ctx context.Context, handle string) (Torrent, error) {
	if err := b.stop(ctx, handle); err != nil {
		return Torrent{}, err
	}
	return b.start(ctx, handle, false)
}

// Quiesce implements backend.Backend. A torrent that is forced to seed runs on: it writes nothing, and once stopped it is under
// its share limits again, for which the client may remove it with its files.
func (b *Backend) Quiesce(ctx context.Context, id string) error {
	unlock, err := b.changing.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	t, err := b.find(ctx, id)
	if err != nil {
		return err
	}
	if t.Activity == Running && t.Complete {
		if t.Forced {
			return nil
		}
		b.noteStopped(t)
	}
	return b.stop(ctx, t.Handle)
}

// Unquiesce implements backend.Backend. It reads nothing while the client holds the torrent complete, for it only gives back what
// was; but a torrent whose files have gone or were found damaged meanwhile is left stopped.
func (b *Backend) Unquiesce(ctx context.Context, id string, earlier archivepb.BackendState) error {
	unlock, err := b.changing.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	t, err := b.find(ctx, id)
	if err != nil {
		return err
	}
	if earlier != archivepb.BackendState_BACKEND_STATE_SEEDING {
		return nil // its note, if it has one, is that of another job
	}
	if t.busy() { // as after a restart of the client: what it is will only show afterwards
		if t, err = b.idle(ctx, t.Handle); err != nil {
			return err
		}
	}
	// The client's status lags, so Quiesce may have broken off a check. The client has then forgotten what it has.
	if !t.Complete && t.Activity == Stopped && b.heldStill(id) {
		if _, err := b.activate(ctx, id, false); backend.CodeOf(err) != archivepb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE {
			return err
		}
	}
	// After a Quiesce that was cut short, "running" may be the client's answer from before it was stopped.
	if t.Complete && (t.Activity == Stopped || t.Activity == Running && !t.Forced && b.heldStill(id)) {
		v, err := b.current(ctx, id)
		if err != nil {
			return err
		}
		if _, err := b.prover.Recall(ctx, &v.State); err != nil {
			return err
		}
		v.countEdges(func(int) bool { return true }) // they are left to the client
		if v.Incomplete() == nil {
			if _, err := b.start(ctx, t.Handle, false); err != nil {
				return err
			}
		}
	}
	return b.dropNotes(id, stoppedNote)
}
