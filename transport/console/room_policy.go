package console

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// policyRooms is of how many of an agent's rooms the dialog offers the members: each is a call.
const policyRooms = 10

func (v *visit) mayManageAgent(a shape.RoomAgent) bool {
	mine := a.Owner != nil && a.Owner.ID == v.who.PersonID.String()
	return v.may(http.MethodPut, path("room-agents", a.ID, "policy")) && (mine || v.who.RoomAdmin || v.who.Kind != access.KindPerson && !v.who.Personal())
}

// chosenPolicy admits the owner and those with these ids, in every room.
func chosenPolicy(people, agents []string) *room.Policy {
	p := room.OwnerOnly()
	p.Rules[0].Users.IDs, p.Rules[0].Agents.IDs = people, agents
	return p
}

// openPolicy admits everybody except guests, and also the guests with these ids.
func openPolicy(guests []string) *room.Policy {
	p := room.OpenPolicy()
	if len(guests) > 0 {
		p.Rules = append(p.Rules, chosenPolicy(guests, nil).Rules...)
	}
	return p
}

// policyChoice says which choice of the dialog gives a policy, and whom it names.
func policyChoice(p *room.Policy) (choice string, people, agents []string) {
	if p == nil || len(p.Rules) == 0 {
		return "everybody", nil, nil
	}
	r := p.Rules[0]
	switch {
	case reflect.DeepEqual(p.Rules[0], room.OpenPolicy().Rules[0]):
		rest, people, agents := policyChoice(&room.Policy{Rules: p.Rules[1:]})
		if len(p.Rules) == 1 || rest == "chosen" && len(agents) == 0 {
			return "open", people, nil
		}
		return "rules", nil, nil
	case len(p.Rules) > 1 || !r.Rooms.All || !r.RoomGroups.All || r.Users.All || r.Agents.All || !r.Owner || r.OwnerAgents:
		return "rules", nil, nil
	case p.OwnerOnly():
		return "owner", nil, nil
	}
	return "chosen", r.Users.IDs, r.Agents.IDs
}

func policyForm(v *visit, a shape.RoomAgentDetail) (_ *form, err error) {
	var now *room.Policy
	rules := ""
	if a.Addressable != "everybody" || a.ExceptGuests || len(a.PolicyWarnings) > 0 {
		if now, err = room.ParsePolicy(a.Policy.Raw); err != nil {
			return nil, err
		}
		if rules, err = indentJSON(a.Policy); err != nil {
			return nil, err
		}
	}
	who := field{Name: "who", Label: "Allowed senders", Kind: "radio", Required: true, Options: []option{
		{"open", "Everybody in its rooms, except guests", "Tick a guest below to allow them too."},
		{"everybody", "Everybody in its rooms, and every guest", ""},
		{"owner", "Its owner only", ""}, {"chosen", "Its owner, and those ticked below", ""},
		{"rules", "Custom rules", "They are under More options, and can name rooms and groups."}}}
	people, agents := field{Name: "people", Label: "Users", Kind: "checkboxes"}, field{Name: "agents", Label: "Agents", Kind: "checkboxes"}
	who.Value, people.Values, agents.Values = policyChoice(now)
	for _, in := range a.Rooms[:min(len(a.Rooms), policyRooms)] {
		var r shape.RoomDetail
		if err := v.getIfAllowed(path("rooms", in.ID), &r); err != nil {
			return nil, err
		}
		for _, m := range r.People {
			if a.Owner == nil || m.PersonID != a.Owner.ID {
				people.offerAs(m.PersonID, memberLabel(m.Name, m.Guest))
			}
		}
		for _, m := range r.Members {
			if m.AgentID != a.ID {
				agents.offerAs(m.AgentID, m.Name)
			}
		}
	}
	f := &form{Title: "Who may address " + a.Name, Verb: "Save", Cancel: v.url("room-agents", a.ID), CLI: cli("roomagents", "policy", a.Name),
		Fields: []field{who}}
	if len(a.Rooms) > policyRooms {
		f.Text = append(f.Text, "The choices are the members of "+number(policyRooms)+" of its "+number(len(a.Rooms))+" rooms. Custom rules can name the others.")
	}
	for _, w := range a.PolicyWarnings {
		f.Text = append(f.Text, "Warning: "+w+".")
	}
	for _, list := range []field{people, agents} {
		for _, id := range list.Values { // saving must not drop whom the dialog has no name for
			list.offerAs(id, "Somebody outside these rooms, "+short(id))
		}
		if len(list.Options) > 0 {
			f.Fields = append(f.Fields, list)
		}
	}
	f.Fields = append(f.Fields, field{Name: "policy", Label: "Rules, as JSON", Kind: "textarea", Value: rules, Advanced: true})
	if r := v.URL.Query().Get("room"); r != "" {
		f.Cancel = v.url("rooms", r, "settings")
	}
	for i := range f.Fields {
		f.Fields[i].Setting = "policy"
	}
	f.trackEdits(v)
	f.Do = func() (*page, error) { return v.saveAddressing(a.ID, f.Cancel) }
	return f, nil
}

func (v *visit) saveAddressing(agentID, back string) (*page, error) {
	var policy any
	said := "Saved."
	switch v.value("who") {
	case "everybody":
	case "open":
		policy = openPolicy(v.PostForm["people"])
	case "owner":
		policy = room.OwnerOnly()
	case "chosen":
		policy = chosenPolicy(v.PostForm["people"], v.PostForm["agents"])
	default:
		text := json.RawMessage(v.value("policy"))
		if policy = text; !json.Valid(text) {
			return nil, fault.Field("policy", `must be JSON such as {"rules": [{"owner": true, "users": [], "agents": []}]}`)
		}
		if string(text) == "null" {
			said += " Warning: " + room.NullPolicyWarning + "."
		}
	}
	rules, err := transport.EncodeJSON(policy)
	if err != nil {
		return nil, err
	}
	var saved shape.AgentPolicy
	err = v.call(http.MethodPut, path("room-agents", agentID, "policy"), shape.SetAgentPolicy{Policy: rules}, &saved)
	for _, w := range saved.PolicyWarnings {
		said += " Warning: " + w + "."
	}
	return done(back, said), err
}

func memberLabel(name string, isGuest bool) string {
	if isGuest {
		return name + " (guest)"
	}
	return name
}

// offerAs adds a labelled choice unless it is there.
func (f *field) offerAs(value, label string) {
	if !slices.ContainsFunc(f.Options, func(o option) bool { return o.Value == value }) {
		f.Options = append(f.Options, option{Value: value, Label: label})
	}
}
