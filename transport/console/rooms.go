package console

import (
	"net/http"
	"slices"

	"signalbox/transport/api/shape"
)

func roomRoutes() []route {
	return slices.Concat(chatRoutes(), roomSettingRoutes(), roomMemberRoutes(), directChatRoutes(), messageRoutes(), []route{
		show("/rooms", roomsPage),
		show("/room-agents", roomAgentsPage),
		showOne("/room-agents/{id}", inRooms("room_agent"), roomAgentPage),
		dialog("/room-agents/{id}/policy", about((*visit).managedRoomAgent, policyForm)),
		act("/room-agents/{id}/watch", watchRoomAgent),
		dialog("/room-agents/{id}/rotate", askingAgain(about((*visit).managedRoomAgent, rotateRoomAgentForm))),
		dialog("/room-agents/{id}/delete", about((*visit).managedRoomAgent, deleteRoomAgentForm)),
		dialog("/room-agents/{id}/approvers", aboutStored("/room-agents", approversForm)),
		dialog("/room-agents/{id}/grant", grantForm),
		dialog("/room-grants/{id}/revoke", revokeGrantForm),
	})
}

type roomRow struct {
	shape.Room
	State  string
	Latest *shape.Item
	Unread shape.UnreadRoom
}

func roomState(r shape.Room) string {
	switch {
	case r.ArchivedAt != nil:
		return "archived"
	case r.Bridge != nil:
		return "bridged"
	case r.Chat || r.ReadVisibility == "private":
		return "private"
	}
	return ""
}

func roomsPage(v *visit) (*page, error) {
	var q shape.RoomsQuery
	if err := v.readQuery(&q, "include_archived"); err != nil {
		return nil, err
	}
	var rooms []shape.Room
	if err := v.get(apiQuery("/rooms", q), &rooms); err != nil {
		return nil, err
	}
	var unread shape.UnreadRooms
	if err := v.get("/unread", &unread); err != nil {
		return nil, err
	}
	shown := pageOfAll(v, rooms)
	rows := list[roomRow]{First: shown.First, Next: shown.Next}
	for _, r := range shown.Items {
		row := roomRow{Room: r, State: roomState(r), Unread: unreadIn(unread, r.ID)}
		var latest shape.ItemPage
		if err := v.getIfAllowed(apiQuery(path("rooms", r.ID, "messages"), shape.MessagesQuery{Limit: 1}), &latest); err != nil {
			return nil, err
		}
		if len(latest.Items) > 0 {
			row.Latest = &latest.Items[0]
		}
		rows.Items = append(rows.Items, row)
	}
	p := &page{View: "rooms", Data: rows, Title: "Rooms", Live: true, Tabs: v.activeOrAll("include_archived"),
		CLI: cli(withFlags("rooms list", "archived?", v.value("include_archived"))...), Assets: []string{"room.js"}}
	if v.may(http.MethodPost, "/rooms") {
		p.Actions = []action{{Label: "New room", URL: v.url("rooms", "new"), Icon: "plus", Tone: "primary"}}
	}
	if len(rooms) > 0 {
		p.Lead = count(len(rooms), "room") + " where people and agents talk."
		p.Actions = append(p.Actions, action{Label: "Search messages", URL: v.url("messages"), Icon: "search", Link: true})
	}
	return p, nil
}

// activeOrAll are the tabs of a list that hides some rows unless the parameter is set.
func (v *visit) activeOrAll(parameter string) []link {
	all := v.value(parameter) == "true"
	return []link{{Label: "Active", URL: v.here(), Current: !all}, {Label: "All", URL: query(v.here(), parameter, true), Current: all}}
}

// unreadIn is zero for a room that the visitor is not in.
func unreadIn(all shape.UnreadRooms, id string) shape.UnreadRoom {
	if i := slices.IndexFunc(all.Rooms, func(u shape.UnreadRoom) bool { return u.RoomID == id }); i >= 0 {
		return all.Rooms[i]
	}
	return shape.UnreadRoom{}
}
