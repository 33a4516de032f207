package directory

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

const (
	maxColor      = 64
	maxGroupDepth = 16 // every group is listed with its whole path
)

// NewGroup is a group to be made.
type NewGroup struct {
	Name, Description, Color string
	Parent                   string // id or name; "": none
}

// parentGroup returns the number of the group that a new one goes under; 0 for none.
func parentGroup(tx store.Reader, idOrName string) (int64, error) {
	if idOrName == "" {
		return 0, nil
	}
	parent, err := selectGroup(tx, idOrName)
	if err != nil {
		return 0, fieldOf(named(err, "room group %.80q", idOrName), "parent_group_name")
	}
	depth, err := groupDepth(tx, parent.No)
	if err == nil && depth >= maxGroupDepth {
		err = fault.Field("parent_group_name", "groups nest at most %d deep", maxGroupDepth)
	}
	return parent.No, err
}

// CreateGroup makes a group of rooms; its name is unique. Anybody may: a group gives no rights.
func (d *Directory) CreateGroup(ctx context.Context, by room.Actor, n NewGroup) (g Group, err error) {
	if err := checkName("name", n.Name); err != nil {
		return Group{}, err
	}
	if _, err := uuid.Parse(n.Name); err == nil {
		return Group{}, fault.Field("name", "must not look like an id")
	}
	if err := checkText("description", n.Description, 0, maxDescription); err != nil {
		return Group{}, err
	}
	if err := checkText("color", n.Color, 0, maxColor); err != nil {
		return Group{}, err
	}
	g = Group{ID: room.NewID(), Name: n.Name, Description: n.Description, Color: n.Color, OwnerNo: by.OwnerNo}
	err = d.p.Store.Update(ctx, "create room group", func(tx *store.Tx) (err error) {
		g.CreatedAt = tx.Now()
		if g.ParentNo, err = parentGroup(tx, n.Parent); err != nil {
			return err
		}
		if g.No, err = insertGroup(tx, g); err != nil {
			if fault.Is(err, fault.Conflict) {
				return fault.Wrap(fault.Conflict, err, "room group %q is there already", n.Name).At("name")
			}
			return err
		}
		return d.record(ctx, tx, by, "room_group.created", "room_group", g.ID, map[string]any{"name": n.Name})
	})
	return g, err
}

// Groups returns the room groups by name.
func (d *Directory) Groups(ctx context.Context) ([]Group, error) {
	return store.Get(ctx, d.p.Store, selectGroups)
}

// Group finds a room group by id or by name, with those of its rooms that the actor may read or is in.
func (d *Directory) Group(ctx context.Context, by room.Actor, idOrName string) (g Group, rooms []room.Room, err error) {
	err = d.p.Store.View(ctx, func(tx store.Reader) error {
		if g, err = selectGroup(tx, idOrName); err != nil {
			return named(err, "room group %q", idOrName)
		}
		rooms, err = selectRooms(tx, RoomQuery{By: by, GroupNo: g.No, IncludeArchived: true})
		return err
	})
	return g, rooms, err
}
