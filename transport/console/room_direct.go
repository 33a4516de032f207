package console

import (
	"net/http"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

func directChatRoutes() []route {
	return []route{
		dialog("/rooms/{id}/chat", directChatForm),
		act("/room-agents/{id}/chat", func(v *visit) (*page, error) { return v.chatWithAgent(v.PathValue("id")) }),
	}
}

func (v *visit) chatWithAgent(id string) (*page, error) {
	var a shape.RoomAgent
	if err := v.get(path("room-agents", id), &a); err != nil {
		return nil, err
	}
	return v.openChat(shape.NewRoom{Name: "Chat with " + a.Name, AgentIDs: []shape.UUID{shape.UUID(a.ID)}}, func(r shape.RoomDetail) bool {
		return r.ChannelType == string(room.ChannelDirect) && len(r.Members) == 1 && r.Members[0].AgentID == a.ID
	})
}

// openChat leads to the private chat that has only the visitor and the partner, and creates it if there is none.
func (v *visit) openChat(chat shape.NewRoom, hasPartner func(shape.RoomDetail) bool) (*page, error) {
	v.c.openingChat.Lock()
	defer v.c.openingChat.Unlock()
	var rooms []shape.Room
	if err := v.get("/rooms", &rooms); err != nil {
		return nil, err
	}
	var joined shape.UnreadRooms
	if err := v.get("/unread", &joined); err != nil {
		return nil, err
	}
	for _, listed := range rooms {
		if !listed.Chat || listed.ReadVisibility != string(room.Private) || unreadIn(joined, listed.ID).RoomID == "" {
			continue
		}
		var r shape.RoomDetail
		if err := v.get(path("rooms", listed.ID), &r); err != nil {
			return nil, err
		}
		// An owner who has left could come back and read it.
		if len(r.Members)+len(r.People) == 2 && hasPartner(r) && r.Owner != nil && userIn(r, r.Owner.ID) != nil {
			return goTo(v.url("rooms", r.ID)), nil
		}
	}
	chat.Chat = true
	var created shape.Room
	err := v.call(http.MethodPost, "/rooms", chat, &created)
	return goTo(v.url("rooms", created.ID)), err
}

func userIn(r shape.RoomDetail, id string) *shape.PersonMember {
	if i := slices.IndexFunc(r.People, func(m shape.PersonMember) bool { return m.PersonID == id }); i >= 0 {
		return &r.People[i]
	}
	return nil
}

// directChatForm offers the other members of a room.
func directChatForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPost, "/rooms"); err != nil {
		return nil, err
	}
	r, err := v.room()
	if err != nil {
		return nil, err
	}
	with := field{Name: "with", Label: "With", Kind: "select", Required: true}
	for _, m := range r.Members {
		with.Options = append(with.Options, option{Value: m.AgentID, Label: m.Name + " (agent)"})
	}
	for _, p := range r.People {
		if p.PersonID != r.You.PersonID {
			with.Options = append(with.Options, option{Value: p.PersonID, Label: clip(60, p.Name)})
		}
	}
	return &form{Title: "Direct chat", Verb: "Open chat", Cancel: v.roomURL(), Fields: []field{with},
		Text: []string{"The two of you can read it, as can any user or agent that is added later. So can admins, and whoever holds " +
			"an API key for all rooms that one of you or an admin created.",
			"In a chat with an agent, whoever runs the agent and its model can read it too. The agent needs no @ there."},
		Do: func() (*page, error) {
			id := v.value("with")
			if !slices.ContainsFunc(with.Options, func(o option) bool { return o.Value == id }) {
				return nil, fault.Field("with", "must be another member of this room")
			}
			user := userIn(r, id)
			if user == nil {
				return v.chatWithAgent(id)
			}
			chat := shape.NewRoom{Name: clip(90, r.You.Name) + ", " + clip(90, user.Name), PersonIDs: []shape.UUID{shape.UUID(id)}}
			return v.openChat(chat, func(r shape.RoomDetail) bool { return userIn(r, id) != nil })
		}}, nil
}
