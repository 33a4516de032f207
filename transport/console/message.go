package console

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
)

// messageListeners is how many agents of a room the page asks about: each is a call.
const messageListeners = 20

// messageListener is what became of the message for one agent.
type messageListener struct {
	shape.ItemExplanation
	Fate, URL string
}

func messagePage(v *visit) (*page, error) {
	var data struct {
		Item      shape.Item
		Room      shape.RoomDetail
		Listeners []messageListener
		Unasked   []shape.Member
		Why       *why
		Invite    string
		Text      string
		Whole     string // URL, if Text is cut
	}
	if err := v.get(path("room-messages", v.PathValue("id")), &data.Item); err != nil {
		return nil, err
	}
	if err := v.get(path("rooms", data.Item.RoomID), &data.Room); err != nil {
		return nil, err
	}
	if data.Text = data.Item.Body; v.value("whole") == "" {
		if data.Text = clip(4000, data.Text); data.Text != data.Item.Body {
			data.Whole = query(v.here(), "whole", true)
		}
	}
	members := byInterest(data.Room.Members, data.Item, v.value("agent"))
	asked := min(len(members), messageListeners)
	data.Unasked, data.Invite = members[asked:], cli("rooms", "invite", data.Room.Name, "AGENT")
	for _, m := range members[:asked] {
		var e shape.ItemExplanation
		q := shape.ExplainMessageQuery{Agent: shape.UUID(m.AgentID)}
		if err := v.get(apiQuery(path("rooms", "messages", data.Item.ID, "explain"), q), &e); err != nil {
			return nil, err
		}
		data.Listeners = append(data.Listeners, messageListener{e, messageFate(e.Code), query(v.here(), "agent", m.AgentID)})
	}
	p := &page{View: "message", Data: &data, Title: "Message from " + data.Item.Sender.Name, Live: true, CLI: cli("rooms", "show", data.Room.ID),
		Crumbs:  []link{{Label: "Rooms", URL: v.url("rooms")}, {Label: data.Room.Name, URL: v.url("rooms", data.Room.ID)}},
		Actions: []action{{Label: "Show in room", URL: v.url("rooms", data.Room.ID) + "#" + plain(data.Item.Position), Link: true}}}
	if asked > 0 {
		first := data.Listeners[0]
		data.Why, data.Listeners = v.whyMessage(first.ItemExplanation), data.Listeners[1:]
		p.CLI = cli("rooms", "explain", data.Item.ID, "--agent", first.Agent.Name)
	}
	return p, nil
}

// byInterest puts the chosen agent first, then those that the message mentions, and its sender last.
func byInterest(members []shape.Member, item shape.Item, chosen string) []shape.Member {
	rank := func(m shape.Member) int {
		switch {
		case m.AgentID == chosen, m.Name == chosen:
			return 0
		case m.AgentID == item.Sender.ID:
			return 3
		case strings.Contains(item.Body, "@"+m.Name):
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(members), func(a, b shape.Member) int { return cmp.Compare(rank(a), rank(b)) })
}
