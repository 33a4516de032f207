package directory

import (
	"cmp"
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Readable is roomFor for somebody who may read the room: by the ownership rule (rooms A.6), or by being in it. To others
// it is not there. Whatever names a room in a refusal finds it this way first.
func Readable(tx store.Reader, by room.Actor, id uuid.UUID) (room.Room, error) {
	r, err := roomFor(tx, id)
	if err != nil || r.MayRead(by) {
		return r, err
	}
	in, err := isIn(tx, r.No, by)
	if err == nil && (!in || r.HiddenFrom(by)) {
		err = room.NotFound(id)
	}
	return r, err
}

// writable is Readable for somebody who may join the room, invite into it and attach to it.
func writable(tx store.Reader, by room.Actor, id uuid.UUID) (room.Room, error) {
	return permitted(tx, by, id, mayWrite)
}

// editable is Readable for somebody who may change the room's settings and roles. Agents follow its instructions whoever may
// address them, so a public write visibility is not enough.
func editable(tx store.Reader, by room.Actor, id uuid.UUID) (room.Room, error) {
	return permitted(tx, by, id, MayManage)
}

// changeRoom runs change in a transaction, on the room that find gives the actor: Readable, writable or editable.
func (d *Directory) changeRoom(ctx context.Context, op string, by room.Actor, id uuid.UUID,
	find func(store.Reader, room.Actor, uuid.UUID) (room.Room, error), change func(*store.Tx, room.Room) error) error {
	return d.p.Store.Update(ctx, op, func(tx *store.Tx) error {
		r, err := find(tx, by, id)
		if err != nil {
			return err
		}
		return change(tx, r)
	})
}

func permitted(tx store.Reader, by room.Actor, id uuid.UUID, may func(store.Reader, room.Actor, room.Room) (bool, error)) (room.Room, error) {
	r, err := Readable(tx, by, id)
	if err != nil {
		return r, err
	}
	if r.ClosedTo(by) {
		return r, room.ErrClosed
	}
	ok, err := may(tx, by, r)
	if err == nil && !ok {
		err = cmp.Or[error](room.RefuseGuest(by),
			fault.New(fault.Forbidden, "room %q may be changed only by its owner, its managers or an admin", r.Name))
	}
	return r, err
}

func mayWrite(tx store.Reader, by room.Actor, r room.Room) (bool, error) {
	if r.MayWrite(by) {
		return true, nil
	}
	return isManager(tx, by, r)
}

// MayManage reports whether the actor is the room's owner, one of its managers or an admin.
func MayManage(tx store.Reader, by room.Actor, r room.Room) (bool, error) {
	if r.MayDelete(by) {
		return true, nil
	}
	return isManager(tx, by, r)
}

func isManager(tx store.Reader, by room.Actor, r room.Room) (bool, error) {
	if by.OwnerNo == 0 || r.ClosedTo(by) {
		return false, nil
	}
	_, manager, err := personIn(tx, r.No, by.OwnerNo)
	return manager, err
}

// isIn reports whether the actor, or the person whose rights it has, is in the room.
func isIn(tx store.Reader, roomNo int64, by room.Actor) (bool, error) {
	if by.Kind == room.KindAgent {
		if in, err := agentIn(tx, roomNo, by.No); err != nil || in {
			return in, err
		}
	}
	if by.OwnerNo == 0 {
		return false, nil
	}
	in, _, err := personIn(tx, roomNo, by.OwnerNo)
	return in, err
}

// RestrictJoining makes a room's write visibility private, because it is about to get what not every user may read: alerts, a
// grant's data or a private channel's messages. Members read the whole history, so nothing but its owner opens the room again.
func (d *Directory) RestrictJoining(ctx context.Context, tx *store.Tx, by room.Actor, id uuid.UUID) error {
	r, err := roomFor(tx, id)
	if err != nil || r.WriteVisibility == room.Private {
		return err
	}
	manages, err := MayManage(tx, by, r)
	if err != nil {
		return err
	}
	if !manages {
		return fault.New(fault.Forbidden, "every user may join room %q and would read this; ask its owner to make its write visibility private", r.Name)
	}
	r.WriteVisibility, r.UpdatedAt = room.Private, tx.Now()
	if err := updateRoom(tx, r); err != nil {
		return err
	}
	return d.recordChange(ctx, tx, by, "room.updated", r, map[string]any{"fields": []string{"write_visibility"}})
}
