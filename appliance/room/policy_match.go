package room

import (
	"slices"

	"github.com/google/uuid"
)

// OwnerOnly is the policy that new agents get (rooms D.8): only the person who owns the agent may address it.
func OwnerOnly() *Policy {
	everywhere := Selector{All: true}
	return &Policy{Rules: []Rule{{Rooms: everywhere, RoomGroups: everywhere, Owner: true}}}
}

// OpenPolicy admits every agent and every user except invited guests.
func OpenPolicy() *Policy {
	all := Selector{All: true}
	return &Policy{Rules: []Rule{{Rooms: all, RoomGroups: all, Users: all, Agents: all, NoGuests: true}}}
}

// OwnerOnly reports whether nobody but the agent's owner can be admitted, so that the agent seems deaf to all others.
func (p *Policy) OwnerOnly() bool {
	if p == nil || len(p.Rules) == 0 {
		return false
	}
	for _, r := range p.Rules {
		if !r.Users.nothing() || !r.Agents.nothing() || r.OwnerAgents || !r.Owner {
			return false
		}
	}
	return true
}

// Admits reports whether the sender may address the agent in the room (rooms D.8). No policy and no rules admit everybody, any
// rule denies whom no rule admits. Being an admin opens nothing: the policy is the agent's, not a matter of ownership.
// What the platform says on behalf of a person counts as said by a person with no id. No policy admits whom the agent Ignores.
func (p *Policy) Admits(in *Room, sender Actor, a *Agent) bool {
	if a.Ignores(sender) {
		return false
	}
	if p == nil || len(p.Rules) == 0 {
		return true
	}
	for i := range p.Rules {
		if p.Rules[i].admits(in, sender, a) {
			return true
		}
	}
	return false
}

func (r *Rule) admits(in *Room, sender Actor, a *Agent) bool {
	if !r.Rooms.Has(in.ID) || !r.RoomGroups.Has(in.GroupID) {
		return false
	}
	owners := a.OwnerNo != 0 && sender.OwnerNo == a.OwnerNo
	if sender.Kind == KindAgent {
		return r.Agents.Has(sender.ID) || r.OwnerAgents && owners
	}
	// The guests of a bridge have a switch of their own: see Agent.Ignores.
	isLeftOut := r.Users.All && bool(r.NoGuests) && sender.Guest && !sender.IsBridgeGuest()
	return r.Users.Has(sender.ID) && !isLeftOut || r.Owner && owners
}

// Has reports whether the selector matches the id. uuid.Nil, which is no id, is matched by "*" alone.
func (s Selector) Has(id uuid.UUID) bool {
	return s.All || id != uuid.Nil && len(s.IDs) > 0 && slices.Contains(s.IDs, id.String())
}

func (s Selector) nothing() bool { return !s.All && len(s.IDs) == 0 }
