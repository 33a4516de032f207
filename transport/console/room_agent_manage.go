package console

import (
	"net/http"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func (v *visit) roomAgentActions(a shape.RoomAgent) []action {
	watch := action{Label: "Watch", URL: query(v.url("room-agents", a.ID, "watch"), "watched", true), Post: true}
	if a.Watched {
		watch = action{Label: "Stop watching", URL: v.url("room-agents", a.ID, "watch"), Post: true}
	}
	return []action{watch, {Label: "Rotate key…", URL: v.url("room-agents", a.ID, "rotate")},
		{Label: "Delete…", URL: v.url("room-agents", a.ID, "delete"), Tone: "danger"}}
}

// managedRoomAgent is the agent of the visit's path, if the visitor may change it.
func (v *visit) managedRoomAgent() (a shape.RoomAgentDetail, err error) {
	if err = v.get(path("room-agents", v.PathValue("id")), &a); err == nil && !v.mayManageAgent(a.RoomAgent) {
		err = fault.New(fault.Forbidden, "only the agent's owner or an admin can change it")
	}
	return a, err
}

func watchRoomAgent(v *visit) (*page, error) {
	id, patch := v.PathValue("id"), shape.RoomAgentPatch{Watched: v.value("watched") == "true"}
	return done(v.url("room-agents", id), "Saved."), v.call(http.MethodPatch, path("room-agents", id), patch, nil)
}

func rotateRoomAgentForm(v *visit, a shape.RoomAgentDetail) (*form, error) {
	address, err := v.address()
	if err != nil {
		return nil, err
	}
	rotate := func() (*page, error) {
		r, err := reachOf(v.value("address"), address.Authority)
		if err != nil {
			return nil, err
		}
		var made shape.RegisteredAgent
		if err := v.call(http.MethodPost, path("room-agents", a.ID, "rotate"), nil, &made); err != nil {
			return nil, err
		}
		return roomAgentKeyPage(made, r)
	}
	return &form{Title: "Rotate the key of " + a.Name + "?", Verb: "Rotate key", Danger: true, Do: rotate,
		Text:   []string{"The old key stops working immediately. The agent is offline until you start it with the new one."},
		Fields: []field{addressField(address, "the agent")},
		Cancel: v.url("room-agents", a.ID), CLI: cli("roomagents", "rotate", a.Name, "--out", a.Name+".env")}, nil
}

func deleteRoomAgentForm(v *visit, a shape.RoomAgentDetail) (*form, error) {
	return &form{Title: "Delete " + a.Name + "?", Verb: "Delete agent", Danger: true, Confirm: a.Name,
		Text:   []string{"Its key stops working and it leaves all its rooms. Its messages stay. This cannot be undone."},
		Cancel: v.url("room-agents", a.ID), CLI: cli("roomagents", "delete", a.Name),
		Do: v.sending(http.MethodDelete, path("room-agents", a.ID), done(v.url("room-agents"), "Deleted "+a.Name+"."))}, nil
}
