package console

import (
	"net/http"

	"signalbox/transport/api/shape"
)

type roomAgentRow struct {
	shape.RoomAgent
	State string
}

func hearingOf(a shape.RoomAgent) hearing {
	return hearing{Name: a.Name, ReactsTo: a.ReactsTo, Reasons: a.Deaf}
}

func roomAgentsPage(v *visit) (*page, error) {
	var rows []roomAgentRow
	if err := v.get(apiQuery("/room-agents", shape.RoomAgentsQuery{Room: shape.UUID(v.value("room"))}), &rows); err != nil {
		return nil, err
	}
	all := make([]hearing, len(rows))
	for i := range rows {
		all[i] = hearingOf(rows[i].RoomAgent)
		rows[i].State = all[i].State()
	}
	p := &page{View: "room-agents", Data: pageOfAll(v, rows), Title: "Room agents", Lead: whoListens(all), Live: true, CLI: cli("roomagents", "list")}
	if v.may(http.MethodPost, "/room-agents") {
		p.Actions = []action{{Label: "New room agent", URL: v.url("room-agents", "new"), Icon: "plus", Tone: "primary"}}
	}
	if id := v.value("room"); id != "" {
		var r shape.Room
		if err := v.get(path("rooms", id), &r); err != nil {
			return nil, err
		}
		p.Title, p.CLI = "Agents in "+r.Name, cli("roomagents", "list", "--room", id)
		p.Crumbs = []link{{Label: "Rooms", URL: v.url("rooms")}, {Label: r.Name, URL: v.url("rooms", id)}}
	}
	return p, nil
}

func roomAgentPage(v *visit, id string) (_ *page, err error) {
	var a struct {
		shape.RoomAgentDetail
		Hears    []hearing
		Open     []shape.Connection
		Invite   string
		Grants   []shape.RoomGrant
		MayGrant bool
		Bridges  []agentBridge
		Manage   []action
	}
	if err := v.get(path("room-agents", id), &a.RoomAgentDetail); err != nil {
		return nil, err
	}
	if err := v.getIfAllowed(apiQuery("/connections", shape.ConnectionsQuery{Agent: shape.UUID(id)}), &a.Open); err != nil {
		return nil, err
	}
	if a.MayGrant = v.may(http.MethodPost, "/room-grants"); a.MayGrant {
		if err := v.get(apiQuery("/room-grants", shape.RoomGrantsQuery{Agent: shape.UUID(id)}), &a.Grants); err != nil {
			return nil, err
		}
	}
	if a.Bridges, err = v.agentBridges(a.RoomAgent); err != nil {
		return nil, err
	}
	for _, r := range a.Rooms {
		a.Hears = append(a.Hears, hearing{ID: r.ID, Name: r.Name, URL: v.url("rooms", r.ID), Alias: r.Alias, ReactsTo: r.ReactsTo, Reasons: r.Deaf,
			ExceptGuests: a.ExceptGuests})
	}
	if v.mayManageAgent(a.RoomAgent) {
		a.Manage = v.roomAgentActions(a.RoomAgent)
	}
	a.Invite = cli("rooms", "invite", "plaza", a.Name)
	h := hearingOf(a.RoomAgent)
	p := &page{View: "room-agent", Data: a, Title: a.Name, State: h.State(), Lead: whoListens([]hearing{h}), Live: true,
		Crumbs: []link{{Label: "Room agents", URL: v.url("room-agents")}}, CLI: cli("roomagents", "show", a.Name)}
	if v.mayManageAgent(a.RoomAgent) {
		p.Actions = []action{{Label: "Who may address it…", URL: v.url("room-agents", id, "policy")},
			{Label: "Approvers…", URL: v.url("room-agents", id, "approvers")}}
	}
	if v.may(http.MethodPost, "/rooms") {
		p.Actions = append(p.Actions, action{Label: "Direct chat", URL: v.url("room-agents", id, "chat"), Icon: "messages-square", Post: true})
	}
	return p, nil
}
