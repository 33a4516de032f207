package console

import (
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func roomMemberRoutes() []route {
	return []route{
		act("/rooms/{id}/join", about((*visit).room, joinRoom)),
		dialog("/rooms/{id}/people/new", about((*visit).roomToInviteTo, addPeopleForm)),
		dialog("/rooms/{id}/people/{person}/remove", about((*visit).room, removePersonForm)),
		dialog("/rooms/{id}/agents/new", about((*visit).roomToInviteTo, addAgentsForm)),
		dialog("/rooms/{id}/agents/{agent}", memberAgentForm),
		dialog("/rooms/{id}/agents/{agent}/remove", removeAgentForm),
	}
}

func joinRoom(v *visit, r shape.RoomDetail) (*page, error) {
	return goTo(v.roomURL()), v.addToRoom(r.You.PersonID, false)
}

func (v *visit) addToRoom(userID string, manager bool) error {
	return v.call(http.MethodPost, v.roomAPI("people"), shape.AddRoomUsers{PersonIDs: []shape.UUID{shape.UUID(userID)}, Manager: manager}, nil)
}

// addPeopleForm adds somebody who has an account at once, and makes a link for anybody else.
func addPeopleForm(v *visit, r shape.RoomDetail) (*form, error) {
	who := field{Name: "email", Label: "Email or name", Required: true, Help: "They need an account here. An admin can invite somebody new."}
	mayInvite := r.You.Manages && v.may(http.MethodPost, "/people")
	if mayInvite {
		who.Help = "Existing users are added immediately. For anybody else you get a link to share: they become a guest, who can only read and post here."
	}
	var people []shape.Person
	if err := v.getIfAllowed("/people", &people); err != nil {
		return nil, err
	}
	for _, p := range people {
		if p.HasSignIn() && p.DisabledAt == nil && len(who.Options) < 200 && userIn(r, p.ID) == nil {
			who.Options = append(who.Options, option{Value: p.Email})
		}
	}
	f := &form{Title: "Invite to " + r.Name, Verb: "Invite", Cancel: v.roomURL(), Fields: []field{who}, Text: []string{"They can read the room's whole history."},
		CLI: cli("invitations", "create", "ben@example.com", "--room", r.ID)}
	f.Do = func() (*page, error) {
		var found shape.Matches
		if err := v.get(apiQuery("/resolve", shape.ResolveNameQuery{Kind: "person", Text: v.value("email")}), &found); err != nil {
			return nil, err
		}
		found.Matches = slices.DeleteFunc(found.Matches, func(m shape.Named) bool { // the beginning of an id is no name
			return strings.HasPrefix(m.ID, strings.ToLower(v.value("email")))
		})
		cannotSignIn := len(found.Matches) == 1 && slices.ContainsFunc(people, func(p shape.Person) bool {
			return p.ID == found.Matches[0].ID && !p.HasSignIn() && strings.EqualFold(p.Email, v.value("email"))
		})
		switch {
		case mayInvite && (len(found.Matches) == 0 || cannotSignIn):
			var made shape.Invitation
			err := v.call(http.MethodPost, "/invitations", shape.NewInvitation{Email: v.value("email"), RoomID: shape.UUID(r.ID)}, &made)
			return v.handOutLink("Invitation ready", made.Email, made.URL, "7 days", v.roomURL()), err
		case len(found.Matches) == 0:
			return nil, fault.Field("email", "no user has this email or name")
		case len(found.Matches) > 1:
			return nil, fault.Field("email", "several users have this name: use the email")
		}
		return done(v.roomURL(), found.Matches[0].Name+" is in the room."), v.addToRoom(found.Matches[0].ID, v.value("manager") != "")
	}
	if r.You.Manages {
		f.Fields = append(f.Fields, field{Name: "manager", Kind: "checkbox", Label: "Make them a manager", Advanced: true,
			Help: "Managers change the room and decide who is in it. This works for existing users, including current members."})
	}
	if mayInvite {
		return v.askAgain(f, "for a link")
	}
	return f, nil
}

func removePersonForm(v *visit, r shape.RoomDetail) (*form, error) {
	m := userIn(r, v.PathValue("person"))
	if m == nil {
		return nil, fault.New(fault.NotFound, "this user is not in the room")
	}
	target := v.roomAPI("people", m.PersonID)
	f := &form{Title: "Remove " + m.Name, Verb: "Remove from " + r.Name, Danger: true, Cancel: v.roomURL("settings"),
		Text: append([]string{"They can no longer read or write here. Their messages are kept."}, r.Bridge.RemovalWarnings()...)}
	then := done(v.roomURL("settings"), m.Name+" was removed.")
	if m.PersonID == r.You.PersonID {
		f.Title, f.Verb, f.Text = "Leave "+r.Name, "Leave the room", []string{"Your messages are kept. To rejoin, you may need somebody to add you."}
		then = done(v.url("rooms"), "You left "+r.Name+".")
	}
	f.Do = v.sending(http.MethodDelete, target, then)
	return f, v.need(http.MethodDelete, target)
}

func addAgentsForm(v *visit, r shape.RoomDetail) (*form, error) {
	var all []shape.RoomAgent
	if err := v.get("/room-agents", &all); err != nil {
		return nil, err
	}
	choice := field{Name: "agent_ids", Label: "Agent", Kind: "select", Required: true}
	for _, a := range all {
		if !slices.ContainsFunc(r.Members, func(m shape.Member) bool { return m.AgentID == a.ID }) {
			choice.Options = append(choice.Options, option{Value: a.ID, Label: a.Name})
		}
	}
	f := &form{Title: "Add an agent to " + r.Name, Cancel: v.roomURL()}
	if len(choice.Options) == 0 {
		name := freeName("assistant", "assistant", func(name string) bool {
			return slices.ContainsFunc(r.Members, func(m shape.Member) bool { return strings.EqualFold(m.Name, name) })
		})
		f.Text = []string{"No other agent is registered. Register one first, on the Room agents page."}
		f.CLI = cli("roomagents", "register", name, "--out", name+".env")
		return f, nil
	}
	f.Verb, f.Fields, f.CLI = "Add agent", []field{choice}, cli("rooms", "invite", r.ID, choice.Options[0].Label)
	f.Text = []string{"It gets every message from now on, and can read the room's history."}
	f.Do = func() (*page, error) {
		body := shape.AddRoomAgents{AgentIDs: shape.UUIDs(v.PostForm["agent_ids"])}
		return goTo(v.roomURL()), v.call(http.MethodPost, v.roomAPI("agents"), body, nil)
	}
	return f, nil
}

// memberToChange is the agent of the path, for a dialog.
func (v *visit) memberToChange() (shape.Member, error) {
	r, err := v.roomToChange()
	for _, m := range r.Members {
		if m.AgentID == v.PathValue("agent") {
			return m, err
		}
	}
	if err == nil {
		err = fault.New(fault.NotFound, "this agent is not in the room")
	}
	return shape.Member{}, err
}

func memberAgentForm(v *visit) (*form, error) {
	m, err := v.memberToChange()
	f := &form{Title: m.Name + " in this room", Verb: "Save", Cancel: v.roomURL("settings"),
		Fields: []field{{Name: "alias", Label: "Alias", Value: plain(m.Alias), Help: "Another name to mention it by, here."},
			{Name: "listening", Label: "Notify it when somebody joins", Kind: "checkbox", Value: tickedIf(m.Listening)}}}
	edited := f.trackEdits(v)
	f.Do = func() (*page, error) {
		body := shape.RoomMemberPatch{Listening: ifEdited(edited("listening"), v.value("listening") != "")}
		if edited("alias") {
			body.Alias = bind.Set(optional.Of(strings.TrimPrefix(v.value("alias"), "@")))
		}
		return done(v.roomURL("settings"), "Saved."), v.call(http.MethodPatch, v.roomAPI("agents", m.AgentID), body, nil)
	}
	return f, err
}

func removeAgentForm(v *visit) (*form, error) {
	m, err := v.memberToChange()
	return &form{Title: "Remove " + m.Name, Verb: "Remove from the room", Danger: true, Cancel: v.roomURL("settings"),
		Text: []string{"It no longer gets this room's messages, including queued ones. Its own messages are kept."},
		Do:   v.sending(http.MethodDelete, v.roomAPI("agents", m.AgentID), done(v.roomURL("settings"), m.Name+" was removed."))}, err
}
