package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

// roomsBeside is how many of the visitor's rooms the page of one lists.
const roomsBeside = 30

func chatRoutes() []route {
	return []route{
		showOne("/rooms/{id}", inRooms("room"), roomPage),
		show("/rooms/{id}/log", about((*visit).room, logPiece)),
		show("/rooms/{id}/orders", about((*visit).room, openOrdersPage)),
		act("/rooms/{id}/orders/{order}/cancel", changeOrder("cancel")),
		act("/rooms/{id}/orders/{order}/resume", changeOrder("resume")),
		dialog("/rooms/{id}/orders/{order}/repeat", repeatOrderForm),
		act("/rooms/{id}/proposals/{proposal}/approve", decideProposal(true)),
		act("/rooms/{id}/proposals/{proposal}/decline", decideProposal(false)),
		act("/rooms/{id}/questions/{question}/approve", answerQuestion(true)),
		act("/rooms/{id}/questions/{question}/reject", answerQuestion(false)),
		show("/unread", func(v *visit) (*page, error) { return v.pass("/unread") }),
		{path: "/rooms/{id}/media", get: func(v *visit) (*page, error) { return v.pass(v.roomAPI("media")) }, post: upload},
		// Both are safe to repeat by themselves, also after a restart.
		{path: "/rooms/{id}/say", post: say},
		{path: "/rooms/{id}/read", post: markRead},
	}
}

// roomAPI is the path of a route of the API for the room of the visit's path.
func (v *visit) roomAPI(segments ...any) string {
	return path("rooms", v.PathValue("id")) + path(segments...)
}

// roomURL is the address of a page of that room.
func (v *visit) roomURL(segments ...any) string {
	return v.url("rooms", v.PathValue("id")) + path(segments...)
}

func (v *visit) room() (r shape.RoomDetail, err error) {
	err = v.get(v.roomAPI(), &r)
	return r, err
}

type roomView struct {
	shape.RoomDetail
	Agents    []hearing
	Orders    shape.Page[shape.OrderDetail] // the first that are open
	Others    []shape.UnreadRoom            // the visitor's rooms
	Add       []action                      // ways to bring an agent in
	Waiting   []shape.Thread                // other than the open one
	HasUnread bool
	IsCut     bool   // Waiting covers only the newest unread messages
	Thread    string // id of the open one

	BridgeStatus string // empty if the visitor may not read bridges

	// Panes are not made for updates of an open page: its script keeps the logs and what is typed.
	Panes []roomPane
}

func roomPage(v *visit, id string) (_ *page, err error) {
	var r roomView
	if r.RoomDetail, err = v.room(); err != nil {
		return nil, err
	}
	var unread shape.UnreadRooms
	if err := v.get("/unread", &unread); err != nil {
		return nil, err
	}
	r.IsCut = slices.ContainsFunc(unread.Rooms, func(u shape.UnreadRoom) bool { return u.RoomID == r.ID && u.Unread >= room.MaxUnread })
	r.Others = nearest(unread.Rooms)
	for _, m := range r.Members {
		r.Agents = append(r.Agents, hearing{ID: m.AgentID, Name: m.Name, URL: v.url("room-agents", m.AgentID), Alias: m.Alias, Role: m.Role,
			ReactsTo: m.ReactsTo, Reasons: m.Deaf, ExceptGuests: m.ExceptGuests})
	}
	if v.mayInvite(r.RoomDetail) {
		r.Add = []action{{Label: "Add", URL: v.roomURL("agents", "new"), Icon: "plus"}}
	}
	if err := v.getIfAllowed(firstRows(v.roomAPI("orders"), shape.OrdersQuery{}, pageRows), &r.Orders); err != nil {
		return nil, err
	}
	var runs []shape.RoomRun
	if err := v.getIfAllowed(v.roomAPI("runs"), &runs); err != nil {
		return nil, err
	}
	markWorking(r.Agents, runs)
	if r.Bridge != nil && v.may(http.MethodGet, "/bridges") {
		b, err := v.bridge(r.Bridge.ID)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
		r.BridgeStatus = b.Status
	}
	if err := r.readThreads(v); err != nil {
		return nil, err
	}
	if !v.scripted {
		if err := r.readPanes(v, unreadIn(unread, id).Read); err != nil {
			return nil, err
		}
	}
	p := &page{View: "room", Data: r, Title: r.Name, State: roomState(r.Room), Live: true, Assets: []string{"room.js", "room.css"},
		Lead:   cmp.Or(whoListens(r.Agents), "No agent is in this room."),
		Crumbs: []link{{Label: "Rooms", URL: v.url("rooms")}}, CLI: v.roomCLI(r.RoomDetail)}
	if r.ArchivedAt != nil {
		p.Lead = "This room is archived. Nobody can post in it."
	}
	if v.mayInvite(r.RoomDetail) {
		p.Actions = []action{{Label: "Invite", URL: v.roomURL("people", "new"), Icon: "users"}}
	}
	if !r.Chat && len(r.Members)+len(r.People) > 1 && v.may(http.MethodPost, "/rooms") {
		p.Actions = append(p.Actions, action{Label: "Direct chat", URL: v.roomURL("chat"), Icon: "messages-square"})
	}
	p.Actions = append(p.Actions, action{Label: "Search messages", URL: query(v.url("messages"), "room", id), Icon: "search", Link: true})
	p.Actions = append(p.Actions, action{Label: "Settings", URL: v.roomURL("settings"), Icon: "settings", Link: true})
	return p, nil
}

// roomCLI names the user, since on the server a command speaks as Operator, who is in no room that a user has made.
func (v *visit) roomCLI(r shape.RoomDetail) string {
	if !v.maySay(r) {
		return cli("rooms", "tail", r.ID, "--follow=false")
	}
	for _, p := range r.People {
		if p.PersonID == r.You.PersonID && v.who.Personal() {
			return cli("rooms", "chat", r.ID, "--as", cmp.Or(p.Email, p.PersonID))
		}
	}
	return cli("rooms", "chat", r.ID)
}

// nearest cuts a long list of rooms to those that fit beside one, and keeps first those with something unread.
func nearest(rooms []shape.UnreadRoom) (out []shape.UnreadRoom) {
	quiet := roomsBeside
	for _, r := range rooms {
		quiet -= min(r.Unread, 1)
	}
	for _, r := range rooms {
		if r.Unread == 0 {
			quiet--
		}
		if len(out) < roomsBeside && (r.Unread > 0 || quiet >= 0) {
			out = append(out, r)
		}
	}
	return out
}

func (v *visit) maySay(r shape.RoomDetail) bool {
	return r.You.Member && r.ArchivedAt == nil && v.may(http.MethodPost, v.roomAPI("messages"))
}

// mayInvite reports whether the visitor may join the room and add members now.
func (v *visit) mayInvite(r shape.RoomDetail) bool {
	return r.You.MayInvite && r.ArchivedAt == nil && v.may(http.MethodPatch, v.roomAPI())
}

// mayChange reports whether the visitor may change the room's settings, agents and roles now.
func (v *visit) mayChange(r shape.RoomDetail) bool { return r.You.MayChange && v.mayInvite(r) }

// say posts a message. A script is told its position, which addressed agents are not listening, and which mentions reach nobody.
func say(v *visit) (*page, error) {
	if typedBy := v.value("visitor"); typedBy != "" && typedBy != v.who.ID {
		return nil, fault.New(fault.Forbidden, "somebody else has signed in since this was typed")
	}
	body := shape.NewMessage{Body: v.lines("body"), RequestID: v.requestID(), ThreadID: v.value("thread_id"),
		UploadIDs: v.PostForm["upload_ids"]}
	var posted struct {
		shape.Posted
		Unreached []string
	}
	if err := v.call(http.MethodPost, v.roomAPI("messages"), body, &posted.Posted); err != nil {
		return nil, err
	}
	if posted.Item.MayMention() {
		if r, err := v.room(); err == nil { // the message is stored, with or without advice
			posted.Unreached = r.Mentionable().Unreached(posted.Item.Body)
		}
	}
	if v.scripted {
		return &page{View: "room-said", Data: posted}, nil
	}
	back := query(v.roomURL(), "thread", v.value("thread_id"))
	if posted.Item.Kind == string(room.ItemCommand) { // its answer is in the thread
		back = query(v.roomURL(), "thread", cmp.Or(v.value("thread_id"), posted.Item.ID))
	}
	if len(posted.Unreached) > 0 {
		return done(back, "Sent. "+strings.Join(posted.Unreached, " ")), nil
	}
	return goTo(back), nil
}

// upload keeps files for a message, and tells the page's script their ids.
func upload(v *visit) (*page, error) {
	var kept shape.Uploads
	err := v.c.client().Upload(v.w, v.Request, v.prove, v.roomAPI("media"), &kept)
	return &page{View: "room-uploads", Data: kept, Status: http.StatusCreated}, err
}

func markRead(v *visit) (*page, error) {
	position, err := strconv.ParseInt(v.value("position"), 10, 64)
	if err != nil {
		return nil, fault.Field("position", "must be a whole number")
	}
	mark := shape.ReadMarker{Position: position, Thread: shape.UUID(v.value("thread_id")), Folded: v.value("folded") == "true"}
	if err := v.call(http.MethodPut, v.roomAPI("read"), mark, nil); err != nil || !v.scripted {
		return goTo(v.roomURL()), err
	}
	v.w.WriteHeader(http.StatusNoContent)
	return nil, nil
}
