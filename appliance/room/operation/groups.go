package operation

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room/directory"
)

const groupMembers = "id, name, description, color, parent_group_id, room_count, path"

var groupOperations = []operation{{
	name: "list_room_groups", group: "groups", effect: Reads,
	description: "List the groups that rooms are sorted into. Returns a list of {" + groupMembers + "}; path lists the " +
		"names from the topmost group down. Next: get_room_group_detail for the rooms of one.",
	result: "`[{" + groupMembers + "}]`", run: func(r *request) (any, error) { return r.groups() },
}, {
	name: "create_room_group", group: "groups", effect: Adds,
	description: "Make a group to sort rooms into. It gives no rights. Returns it with its id. Next: update_room " +
		"with group_name.",
	args: []arg{{"name", text, true, nil, "Name, unique on this server."},
		{"description", text, false, "", "What its rooms have in common."},
		{"color", text, false, nil, "A colour to show it in, such as #2e7d32."},
		{"parent_group_name", text, false, nil, "The group to list it under. Policies that name that one do not extend to this."}},
	result: "`{" + groupMembers + "}`", run: (*request).createGroup,
}, {
	name: "get_room_group_detail", group: "groups", effect: Reads,
	description: "Look at a group of rooms: the groups under it, and those of its rooms that you may look at.",
	args:        []arg{{"group_id", text, true, nil, "Id or name of the group, from list_room_groups."}},
	aliases:     map[string]string{"group_id": "group"},
	result:      "`{" + groupMembers + ", member_rooms: [{id, name}], child_groups: [{id, name}], rooms}`, rooms as in `list_all_rooms`",
	run:         (*request).groupDetail,
}}

type idAndName struct {
	ID   uuid.UUID `json:"id"`
	Name string    `json:"name"`
}

type roomGroup struct {
	idAndName
	Description string   `json:"description"`
	Color       *string  `json:"color"`
	ParentID    *string  `json:"parent_group_id"`
	RoomCount   int      `json:"room_count"` // of those that the caller may look at
	Path        []string `json:"path"`
}

func (r *request) groups() ([]roomGroup, error) {
	list, err := r.svc.Directory.Groups(r.ctx)
	if err != nil {
		return nil, err
	}
	rooms, err := r.svc.Directory.Rooms(r.ctx, r.actor, directory.Filter{IncludeArchived: true})
	if err != nil {
		return nil, err
	}
	counts, byNo := map[int64]int{}, map[int64]directory.Group{}
	for _, m := range rooms {
		counts[m.GroupNo]++
	}
	for _, g := range list {
		byNo[g.No] = g
	}
	out := make([]roomGroup, len(list))
	for i, g := range list {
		var path []string
		for up := g; up.No != 0; up = byNo[up.ParentNo] {
			path = slices.Insert(path, 0, up.Name)
		}
		out[i] = roomGroup{idAndName{g.ID, g.Name}, g.Description, optional.Of(g.Color), idOrNull(byNo[g.ParentNo].ID), counts[g.No], path}
	}
	return out, nil
}

// group returns one group and those directly under it.
func (r *request) group(id uuid.UUID) (found roomGroup, children []idAndName, err error) {
	list, err := r.groups()
	children = []idAndName{}
	for _, g := range list {
		if g.ID == id {
			found = g
		} else if g.ParentID != nil && *g.ParentID == id.String() {
			children = append(children, g.idAndName)
		}
	}
	return found, children, err
}

func (r *request) createGroup() (any, error) {
	g, err := r.svc.Directory.CreateGroup(r.ctx, r.actor, directory.NewGroup{Name: r.text("name"),
		Description: r.text("description"), Color: r.text("color"), Parent: r.text("parent_group_name")})
	if err != nil {
		return nil, err
	}
	shown, _, err := r.group(g.ID)
	return shown, err
}

type roomGroupDetail struct {
	roomGroup
	Members  []idAndName    `json:"member_rooms"`
	Children []idAndName    `json:"child_groups"`
	Rooms    []readableRoom `json:"rooms"`
}

func (r *request) groupDetail() (any, error) {
	g, rooms, err := r.svc.Directory.Group(r.ctx, r.actor, r.text("group_id"))
	if err != nil {
		return nil, err
	}
	d := roomGroupDetail{Members: make([]idAndName, len(rooms))}
	for i, m := range rooms {
		d.Members[i] = idAndName{m.ID, m.Name}
	}
	if d.roomGroup, d.Children, err = r.group(g.ID); err != nil {
		return nil, err
	}
	d.Rooms, err = r.readable(rooms)
	return d, err
}
