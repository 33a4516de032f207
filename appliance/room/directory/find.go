package directory

import (
	"context"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Room finds a room that the actor may read or is in.
func (d *Directory) Room(ctx context.Context, by room.Actor, id uuid.UUID) (room.Room, error) {
	return store.Get(ctx, d.p.Store, func(tx store.Reader) (room.Room, error) { return Readable(tx, by, id) })
}

// Filter selects rooms of a list.
type Filter struct {
	IncludeArchived bool
	Group           string    // id or name; "": any
	Member          uuid.UUID // only rooms that this person is in; uuid.Nil: any
}

// Rooms returns the rooms that the actor may read or is in, by name.
func (d *Directory) Rooms(ctx context.Context, by room.Actor, f Filter) (rooms []room.Room, err error) {
	err = d.p.Store.View(ctx, func(tx store.Reader) error {
		q := RoomQuery{By: by, IncludeArchived: f.IncludeArchived, Member: f.Member}
		if f.Group != "" {
			g, err := selectGroup(tx, f.Group)
			if err != nil {
				return named(err, "room group %q", f.Group)
			}
			q.GroupNo = g.No
		}
		rooms, err = selectRooms(tx, q)
		return err
	})
	return rooms, err
}

// RoomsOf returns the rooms that the agent is a member of, by name.
func (d *Directory) RoomsOf(ctx context.Context, agentNo int64, includeArchived bool) ([]room.Room, error) {
	return store.Get(ctx, d.p.Store, func(tx store.Reader) ([]room.Room, error) {
		return selectRooms(tx, RoomQuery{AgentNo: agentNo, IncludeArchived: includeArchived})
	})
}

// RoomsOfPerson returns the rooms that the person is in, by name.
func (d *Directory) RoomsOfPerson(ctx context.Context, personNo int64, includeArchived bool) ([]room.Room, error) {
	return store.Get(ctx, d.p.Store, func(tx store.Reader) ([]room.Room, error) {
		return selectRooms(tx, RoomQuery{PersonNo: personNo, IncludeArchived: includeArchived})
	})
}

// maxFound bounds what an ambiguous text is answered with.
const maxFound = 10

// Find resolves what somebody typed for a room: its id, its exact name, or the start of its id (4 hex digits or more).
// NotFound for none that the actor may read, Conflict naming the ids for several.
func (d *Directory) Find(ctx context.Context, by room.Actor, text string) (r room.Room, err error) {
	err = d.p.Store.View(ctx, func(tx store.Reader) error {
		found, err := candidates(tx, text)
		if err != nil {
			return err
		}
		var ids []string
		for _, c := range found {
			if may := c.MayRead(by); !may {
				if may, err = isIn(tx, c.No, by); err != nil {
					return err
				}
				if !may || c.HiddenFrom(by) {
					continue
				}
			}
			r = c
			ids = append(ids, c.ID.String())
		}
		switch len(ids) {
		case 0:
			return fault.New(fault.NotFound, "no room is called %q and no room id begins so", text)
		case 1:
			return nil
		}
		return fault.New(fault.Conflict, "%q stands for several rooms: %s", text, strings.Join(ids, ", "))
	})
	return r, err
}

func candidates(tx store.Reader, text string) ([]room.Room, error) {
	if id, err := uuid.Parse(text); err == nil {
		return roomsBetween(tx, id, id, false, 1)
	}
	found, err := roomsNamed(tx, text, maxFound)
	if err != nil || len(found) > 0 {
		return found, err
	}
	low, high, ok := access.IDRange(text)
	if !ok {
		return nil, nil
	}
	return roomsBetween(tx, low, high, false, maxFound)
}
