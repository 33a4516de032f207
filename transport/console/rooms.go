package console

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"signalbox/appliance/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/explain"
	"signalbox/transport/api/shape"
)

const messagesShown = 50

func roomRoutes() []route {
	return []route{
		show("/rooms", roomsPage),
		show("/rooms/{id}", roomPage),
		show("/room-agents", roomAgentsPage),
		show("/room-agents/{id}", roomAgentPage),
	}
}

type roomRow struct {
	shape.Room
	State  string
	Latest *shape.Item
}

func roomState(r shape.Room) string {
	switch {
	case r.ArchivedAt != nil:
		return "archived"
	case r.Chat || r.ReadVisibility == "private":
		return "private"
	}
	return ""
}

func roomsPage(v *visit) (*page, error) {
	var rooms []shape.Room
	if err := v.get(query("/rooms", "include_archived", v.value("include_archived")), &rooms); err != nil {
		return nil, err
	}
	shown := pageOfAll(v, rooms)
	rows := list[roomRow]{First: shown.First, Next: shown.Next}
	for _, r := range shown.Items {
		row := roomRow{Room: r, State: roomState(r)}
		var latest shape.ItemPage
		if err := v.getIfAllowed(query(path("rooms", r.ID, "messages"), "limit", 1), &latest); err != nil {
			return nil, err
		}
		if len(latest.Items) > 0 {
			row.Latest = &latest.Items[0]
		}
		rows.Items = append(rows.Items, row)
	}
	p := &page{View: "rooms", Data: rows, Title: "Rooms", Live: true, Tabs: v.activeOrAll("include_archived"),
		CLI: cli(withFlags("rooms list", "archived?", v.value("include_archived"))...)}
	if len(rooms) > 0 {
		p.Lead = count(len(rooms), "room") + " where people and agents talk."
	}
	return p, nil
}

// activeOrAll are the tabs of a list that hides some rows unless the parameter is set.
func (v *visit) activeOrAll(parameter string) []link {
	all := v.value(parameter) == "true"
	return []link{{Label: "Active", URL: v.here(), Current: !all}, {Label: "All", URL: query(v.here(), parameter, true), Current: all}}
}

type roomView struct {
	shape.RoomDetail
	Agents        []hearing
	Messages      []roomMessage
	MembersOnly   bool   // and the visitor is none
	Older, Newest string // URLs
	Say, Invite   string // command lines
}

type roomMessage struct {
	shape.Item
	Initial string
	ReplyTo int64 // position of the thread's first message, if that is on the page
	Files   []room.Attachment
}

func roomPage(v *visit) (*page, error) {
	id, redirect, err := v.wholeID(query("/resolve", "kind", "room", "text", v.PathValue("id")))
	if id == "" {
		return redirect, err
	}
	var r roomView
	if err := v.get(path("rooms", id), &r.RoomDetail); err != nil {
		return nil, err
	}
	var log shape.ItemPage
	err = v.get(query(path("rooms", id, "messages"), "limit", messagesShown, "before", v.value("before")), &log)
	if r.MembersOnly = fault.Is(err, fault.Forbidden); err != nil && !r.MembersOnly {
		return nil, err
	}
	if r.Messages, err = roomMessages(log.Items); err != nil {
		return nil, err
	}
	if len(log.Items) > 0 && log.More {
		r.Older = query(v.here(), "before", log.Items[0].Position)
	}
	if v.value("before") != "" {
		r.Newest = v.here()
	}
	for _, m := range r.Members {
		r.Agents = append(r.Agents, hearing{ID: m.AgentID, Name: m.Name, URL: v.url("room-agents", m.AgentID), Alias: m.Alias, Role: m.Role,
			ReactsTo: m.ReactsTo, Reasons: m.Deaf})
	}
	r.Say, r.Invite = cli("rooms", "say", r.Name, "Hello"), cli("rooms", "invite", r.Name, "build-bot")
	p := &page{View: "room", Data: r, Title: r.Name, State: roomState(r.Room), Live: true, Assets: []string{"room.js"},
		Lead:   cmp.Or(whoListens(r.Agents), "No agent is in this room."),
		Crumbs: []link{{Label: "Rooms", URL: v.url("rooms")}}, CLI: cli("rooms", "tail", id)}
	if r.ArchivedAt != nil {
		p.Lead = "This room is archived. Nobody can post in it."
	}
	return p, nil
}

func roomMessages(items []shape.Item) ([]roomMessage, error) {
	messages := make([]roomMessage, len(items))
	for i, item := range items {
		m := &messages[i]
		m.Item, m.Initial = item, strings.ToUpper(strings.TrimSuffix(clip(1, item.Sender.Name), "…"))
		if first := slices.IndexFunc(items[:i], func(other shape.Item) bool { return other.ID == plain(item.ThreadID) }); first >= 0 {
			m.ReplyTo = items[first].Position
		}
		if err := json.Unmarshal(item.Attachments, &m.Files); err != nil {
			return nil, err
		}
	}
	return messages, nil
}

// hearing is a row that says whether an agent hears a room. It names the one of the two that the page is not about.
type hearing struct {
	ID, Name, URL string
	Alias, Role   *string
	ReactsTo      string
	Reasons       []shape.DeafReason
}

// State tells an agent that is gone from one that is connected and still hears nothing.
func (h hearing) State() string {
	switch {
	case h.ReactsTo != explain.ByNobody:
		return "listening"
	case slices.ContainsFunc(h.Reasons, func(r shape.DeafReason) bool {
		return r.Code == explain.DeafNotConnected || r.Code == explain.DeafDetached
	}):
		return "away"
	}
	return "not listening"
}

// whoListens sums agents up in a sentence; "" for none.
func whoListens(agents []hearing) string {
	deaf := slices.DeleteFunc(slices.Clone(agents), func(h hearing) bool { return h.ReactsTo != explain.ByNobody })
	switch {
	case len(agents) == 0:
		return ""
	case len(deaf) == 1:
		return deaf[0].Name + " is " + deaf[0].State() + " and will not answer."
	case len(deaf) > 1:
		return number(len(deaf)) + " of " + count(len(agents), "agent") + " are not listening."
	case len(agents) == 1:
		return agents[0].Name + " is listening."
	}
	return "All " + count(len(agents), "agent") + " are listening."
}
