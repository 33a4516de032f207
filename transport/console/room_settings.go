package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func roomSettingRoutes() []route {
	return []route{
		dialog("/rooms/new", newRoomForm),
		show("/rooms/{id}/settings", about((*visit).room, roomSettingsPage)),
		dialog("/rooms/{id}/edit", editRoomForm),
		dialog("/rooms/{id}/delete", about((*visit).room, deleteRoomForm)),
		act("/rooms/{id}/archive", func(v *visit) (*page, error) {
			return done(v.roomURL("settings"), "Room archived.").withUndo(v.roomURL("unarchive")), v.call(http.MethodPost, v.roomAPI("archive"), nil, nil)
		}),
		act("/rooms/{id}/unarchive", func(v *visit) (*page, error) {
			return done(v.roomURL("settings"), "Room unarchived."), v.call(http.MethodPost, v.roomAPI("unarchive"), nil, nil)
		}),
		show("/rooms/{id}/export", func(v *visit) (*page, error) { return v.pass(v.roomAPI("export")) }),
		dialog("/rooms/{id}/role", roleForm),
		dialog("/rooms/{id}/role/delete", about((*visit).roomToChange, deleteRoleForm)),
	}
}

// agentSetting is an agent of the room, and whom of the room it listens to.
type agentSetting struct {
	shape.Member
	Refused   []string // names
	MayPolicy bool
}

func roomSettingsPage(v *visit, r shape.RoomDetail) (*page, error) {
	data := struct {
		shape.RoomDetail
		Agents               []agentSetting
		MayChange, MayLeave  bool
		MayInvite, MayExport bool
	}{RoomDetail: r, MayChange: v.mayChange(r), MayInvite: v.mayInvite(r), MayLeave: v.may(http.MethodPatch, v.roomAPI())}
	data.MayExport = r.You.Member || v.who.RoomAdmin || !v.who.Personal()
	var policies shape.RoomPolicies
	var agents []shape.RoomAgent
	if err := v.getIfAllowed(v.roomAPI("policy"), &policies); err != nil {
		return nil, err
	}
	if err := v.get(apiQuery("/room-agents", shape.RoomAgentsQuery{Room: shape.UUID(r.ID)}), &agents); err != nil {
		return nil, err
	}
	for _, m := range r.Members {
		row := agentSetting{Member: m, MayPolicy: slices.ContainsFunc(agents, func(a shape.RoomAgent) bool { return a.ID == m.AgentID && v.mayManageAgent(a) })}
		for _, p := range policies.Agents {
			for _, s := range p.Senders {
				if p.AgentID == m.AgentID && !s.Admitted {
					row.Refused = append(row.Refused, s.Name)
				}
			}
		}
		data.Agents = append(data.Agents, row)
	}
	p := &page{View: "room-settings", Data: data, Title: "Settings", Live: true, CLI: cli("rooms", "show", r.ID),
		Lead:   count(len(r.People), "user") + " and " + count(len(r.Members), "agent") + " are in " + r.Name + ".",
		Crumbs: []link{{Label: "Rooms", URL: v.url("rooms")}, {Label: r.Name, URL: v.roomURL()}}}
	switch {
	case data.MayChange:
		p.Actions = []action{{Label: "Edit", URL: v.roomURL("edit"), Icon: "pencil"}, {Label: "Archive", URL: v.roomURL("archive"), Post: true}}
	case r.You.MayChange && data.MayLeave:
		p.Actions = []action{{Label: "Unarchive", URL: v.roomURL("unarchive"), Post: true}}
	}
	if v.managesBridges() && pairable(r.Room) {
		p.Actions = append(p.Actions, action{Label: "Bridge…", URL: query(v.url("bridges", "new"), "room", r.ID)})
	}
	if r.You.MayDelete && data.MayLeave {
		p.Actions = append(p.Actions, action{Label: "Delete…", URL: v.roomURL("delete"), Tone: "danger"})
	}
	return p, nil
}

func roomFields(r shape.Room) []field {
	return []field{
		{Name: "name", Label: "Name", Value: r.Name, Required: true},
		{Name: "description", Label: "Description", Value: r.Description},
		{Name: "read_visibility", Label: "Visible to", Kind: "radio", Value: r.ReadVisibility, Options: []option{
			{"public", "Everybody but guests of other rooms", "They see its name and members, and may join it unless you say otherwise under More options."},
			{"private", "Its members and admins", "Also their agents, and the API keys for all rooms that they create."}}},
		{Name: "write_visibility", Label: "Who may join it and invite", Kind: "radio", Value: r.WriteVisibility, Advanced: true,
			Options: []option{{"public", "Everybody who can see it, except guests", ""}, {"private", "Its owner, its managers and admins", ""}}},
		{Name: "instructions", Label: "Instructions for agents", Kind: "textarea", Value: r.Instructions, Advanced: true,
			Help: "An agent reads them when it connects to the room. Changes are announced in the room."},
	}
}

func (v *visit) roomVisibility() (read, write string) {
	if read = v.value("read_visibility"); read == "private" { // whoever may change a room can also read it
		return read, read
	}
	return read, v.value("write_visibility")
}

func newRoomForm(v *visit) (*form, error) {
	return &form{Title: "New room", Verb: "Create room", Cancel: v.url("rooms"), CLI: cli("rooms", "create", "plaza"),
		Fields: roomFields(shape.Room{ReadVisibility: "public", WriteVisibility: "public"}),
		Do: func() (*page, error) {
			read, write := v.roomVisibility()
			body := shape.NewRoom{Name: v.value("name"), Description: v.value("description"), Instructions: v.value("instructions"),
				ReadVisibility: read, WriteVisibility: write, RequestID: v.requestID()}
			var made shape.RoomDetail
			err := v.call(http.MethodPost, "/rooms", body, &made)
			return goTo(v.url("rooms", made.ID)), err
		}}, v.need(http.MethodPost, "/rooms")
}

// roomToChange is the room of the path, for a dialog that changes it.
func (v *visit) roomToChange() (shape.RoomDetail, error) { return v.roomIf(v.mayChange) }

func (v *visit) roomToInviteTo() (shape.RoomDetail, error) { return v.roomIf(v.mayInvite) }

func (v *visit) roomIf(may func(shape.RoomDetail) bool) (shape.RoomDetail, error) {
	r, err := v.room()
	switch {
	case err != nil:
	case r.ArchivedAt != nil:
		err = fault.New(fault.Conflict, "this room is archived")
	case !may(r):
		err = fault.New(fault.Forbidden, "only the room's owner, its managers or an admin may change it")
	}
	return r, err
}

func editRoomForm(v *visit) (*form, error) {
	r, err := v.roomToChange()
	f := &form{Title: "Edit " + r.Name, Verb: "Save", Cancel: v.roomURL("settings"), Fields: roomFields(r.Room)}
	f.Fields = append(f.Fields, field{Name: "turn_limit", Label: "Turn limit", Kind: "number", Value: strconv.Itoa(r.TurnLimit),
		Help: "How often agents may address each other before a person must post. 0 means no limit."})
	edited := f.trackEdits(v)
	f.Do = func() (*page, error) {
		read, write := v.roomVisibility()
		body := shape.RoomPatch{Name: ifEdited(edited("name"), v.value("name")),
			Description:     ifEdited(edited("description"), v.value("description")),
			Instructions:    ifEdited(edited("instructions"), v.value("instructions")),
			ReadVisibility:  ifEdited(read != "" && read != r.ReadVisibility, read),
			WriteVisibility: ifEdited(write != "" && write != r.WriteVisibility, write)}
		if edited("turn_limit") {
			limit, err := strconv.Atoi(cmp.Or(v.value("turn_limit"), "0"))
			if err != nil {
				return nil, fault.Field("turn_limit", "must be a whole number")
			}
			body.TurnLimit = &limit
		}
		return done(v.roomURL("settings"), "Saved."), v.call(http.MethodPatch, v.roomAPI(), body, nil)
	}
	return f, err
}

func deleteRoomForm(v *visit, r shape.RoomDetail) (*form, error) {
	return &form{Title: "Delete " + r.Name, Verb: "Delete room", Danger: true, Confirm: r.Name, Cancel: v.roomURL("settings"),
		Text: []string{"All its messages and files are permanently deleted. To keep them, archive the room instead."}, CLI: cli("rooms", "delete", r.ID),
		Do: v.sending(http.MethodDelete, v.roomAPI(), done(v.url("rooms"), "Room deleted."))}, v.need(http.MethodDelete, v.roomAPI())
}

// namedRole finds the role that the query names. Names may hold what a proxy would decode in a path.
func (v *visit) namedRole(r shape.RoomDetail) (shape.Role, error) {
	for _, role := range r.Roles {
		if role.Name == v.URL.Query().Get("of") {
			return role, nil
		}
	}
	return shape.Role{}, fault.New(fault.NotFound, "this room has no such role")
}

func roleForm(v *visit) (*form, error) {
	r, err := v.roomToChange()
	f := &form{Title: "New role", Verb: "Add role", Cancel: v.roomURL("settings"),
		Text: []string{"An agent takes a role by itself, and holds it while it is connected. Mention the role to address whoever holds it."}}
	var role shape.Role
	if err == nil && v.URL.Query().Has("of") {
		role, err = v.namedRole(r)
		f.Title, f.Verb = "Role "+role.Name, "Save"
	}
	f.Fields = []field{{Name: "name", Label: "Name", Value: role.Name, Required: true},
		{Name: "instructions", Label: "Instructions for its holder", Kind: "textarea", Value: role.Instructions},
		{Name: "exclusive", Label: "Only one agent at a time", Kind: "checkbox", Value: tickedIf(role.Exclusive)}}
	edited := everyField
	if role.Name != "" {
		edited = f.trackEdits(v)
	}
	f.Do = func() (*page, error) {
		in := shape.NewRoomRole{Name: v.value("name"), Instructions: v.value("instructions"), Exclusive: v.value("exclusive") != ""}
		saved := done(v.roomURL("settings"), "Role saved.")
		if role.Name == "" {
			return saved, v.call(http.MethodPost, v.roomAPI("roles"), in, nil)
		}
		patch := shape.RoomRolePatch{Name: ifEdited(edited("name"), in.Name), Exclusive: ifEdited(edited("exclusive"), in.Exclusive),
			Instructions: ifEdited(edited("instructions"), in.Instructions)}
		return saved, v.call(http.MethodPatch, v.roomAPI("roles", role.Name), patch, nil)
	}
	return f, err
}

func deleteRoleForm(v *visit, r shape.RoomDetail) (*form, error) {
	role, err := v.namedRole(r)
	return &form{Title: "Delete the role " + role.Name, Verb: "Delete role", Danger: true, Cancel: v.roomURL("settings"),
		Text: []string{"Its instructions are deleted, and whoever holds it loses it."},
		Do:   v.sending(http.MethodDelete, v.roomAPI("roles", role.Name), done(v.roomURL("settings"), "Role deleted."))}, err
}
