package directory

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

const maxLabel = 200

// NewLink links a room to another.
type NewLink struct {
	Target uuid.UUID
	Label  string // what the other room is to this one
}

// Link makes a link from a room to another, or gives the one that is there a new label. It needs write access to the
// first and read access to the second.
func (d *Directory) Link(ctx context.Context, by room.Actor, id uuid.UUID, l NewLink) error {
	return d.changeRoom(ctx, "link rooms", by, id, writable, func(tx *store.Tx, r room.Room) error {
		if err := setLink(tx, by, r, l, ""); err != nil {
			return err
		}
		return d.record(ctx, tx, by, "room.linked", "room", id, map[string]any{"target": l.Target.String(), "label": l.Label})
	})
}

func setLink(tx *store.Tx, by room.Actor, r room.Room, l NewLink, prefix string) error {
	if err := checkText(prefix+"label", l.Label, 0, maxLabel); err != nil {
		return err
	}
	target, err := Readable(tx, by, l.Target)
	if err != nil {
		return fieldOf(err, prefix+"target_room_id")
	}
	if target.No == r.No {
		return fault.Field(prefix+"target_room_id", "a room cannot be linked to itself")
	}
	return upsertLink(tx, r.No, target.No, l.Label)
}

// Unlink removes a link. NotFound when there is none.
func (d *Directory) Unlink(ctx context.Context, by room.Actor, id, target uuid.UUID) error {
	return d.changeRoom(ctx, "unlink rooms", by, id, writable, func(tx *store.Tx, r room.Room) error {
		to, err := Readable(tx, by, target)
		if err != nil {
			return fieldOf(err, "target_room_id")
		}
		was, err := deleteLink(tx, r.No, to.No)
		if err != nil {
			return err
		}
		if !was {
			return fault.New(fault.NotFound, "room %q has no link to room %q", r.Name, to.Name)
		}
		return d.record(ctx, tx, by, "room.unlinked", "room", id, map[string]any{"target": target.String()})
	})
}

// LinkView is a link as somebody sees it (rooms H.4).
type LinkView struct {
	Link
	Member bool // the agent, or the person, is in the target
}

// Links returns the links from a room that the actor may read or is in, without those to rooms that it may not know of.
func (d *Directory) Links(ctx context.Context, by room.Actor, id uuid.UUID) (links []LinkView, err error) {
	err = d.p.Store.View(ctx, func(tx store.Reader) error {
		r, err := Readable(tx, by, id)
		if err != nil {
			return err
		}
		list, err := selectLinks(tx, r.No)
		if err != nil {
			return err
		}
		for _, l := range list {
			visible, err := room.RoomVisible(tx, by, l.Target.ID)
			if err != nil {
				return err
			}
			if !visible {
				continue
			}
			member, err := memberOf(tx, by, l.Target.No)
			if err != nil {
				return err
			}
			links = append(links, LinkView{l, member})
		}
		return nil
	})
	return links, err
}

// memberOf reports whether the actor itself is in the room.
func memberOf(tx store.Reader, by room.Actor, roomNo int64) (in bool, err error) {
	switch by.Kind {
	case room.KindAgent:
		return agentIn(tx, roomNo, by.No)
	case room.KindPerson:
		in, _, err = personIn(tx, roomNo, by.No)
	}
	return in, err
}
