package room

import "slices"

// Policy says who may address an agent (rooms D.8). A nil policy, and one without rules, admit everybody.
type Policy struct {
	Rules []Rule `json:"rules"`

	omitted map[int][]string // by rule: the lists of senders that ParsePolicy filled in with "*"
}

// WithoutRooms returns a copy of the policy in which no rule names a hidden room.
func (p *Policy) WithoutRooms(hidden func(id string) bool) *Policy {
	if p == nil {
		return nil
	}
	out := &Policy{Rules: slices.Clone(p.Rules), omitted: p.omitted}
	for i, r := range out.Rules {
		out.Rules[i].Rooms.IDs = slices.DeleteFunc(slices.Clone(r.Rooms.IDs), hidden)
	}
	return out
}

// Rule admits a sender when the room and its group match and the sender matches the list of its kind or an owner field.
type Rule struct {
	Rooms       Selector `json:"rooms"`
	RoomGroups  Selector `json:"room_groups"`
	Users       Selector `json:"users"`
	Agents      Selector `json:"agents"`
	Owner       bool     `json:"owner"`
	OwnerAgents bool     `json:"owner_agents"`
	NoGuests    negated  `json:"guests,omitzero"` // "*" in Users does not match invited guests
}

// negated is a flag whose JSON field says the opposite, so that the zero value is the field's default of true.
type negated bool

// Selector is "*" or a list of ids; an empty list matches nothing.
type Selector struct {
	All bool
	IDs []string
}
