package operation

import (
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
)

// myContext answers in Switch's terms: a server is one workspace, and has no messaging apps, services or machines.
func (r *request) myContext() (any, error) {
	type object = map[string]any
	people, err := r.svc.Identity.People(r.ctx)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(people, func(p room.Person) bool { return p.No == r.Agent.OwnerNo })
	if at < 0 {
		return nil, fault.New(fault.Forbidden, "%s has no owner, so there is nobody to tell of", r.Agent.Name)
	}
	owner, role := people[at], "member"
	if owner.Role == room.RoleAdmin {
		role = "admin"
	}
	members := slices.DeleteFunc(people, func(p room.Person) bool { return p.DisabledAt != nil || p.Kind == room.PersonBootstrap })
	none, agents := []string{}, []object{}
	err = r.eachAgent(identity.AgentFilter{OwnerNo: owner.No}, func(a room.Agent) bool {
		agents = append(agents, object{"id": a.ID, "name": a.Name, "display_name": optional.Of(a.DisplayName),
			"who_can_talk": whoCanTalk(a.Policy), "can_manage_agents": false, "services": none, "managed": nil})
		return true
	})
	return object{
		"you": object{"name": r.Agent.Name, "can_manage_agents": false},
		"person": object{"name": owner.Name, "email": owner.Email, "workspace_role": role,
			"workspace_admin": owner.Role == room.RoleAdmin, "runs_server": owner.Kind == room.PersonOperator},
		"workspace":      object{"id": "signalbox", "name": "Signalbox", "members": len(members)},
		"server":         object{"kind": "self_hosted", "version": optional.Of(r.svc.Version), "features": none},
		"messaging_apps": object{"connected": none, "how_to_add": none},
		"services":       none,
		"agents":         agents,
		"machines":       nil,
	}, err
}

// whoCanTalk is Switch's word for a policy.
func whoCanTalk(p *room.Policy) string {
	if p.AdmitsEverybody() {
		return "anyone"
	}
	rule := p.Rules[0]
	switch {
	case len(p.Rules) > 1 || !rule.Rooms.All || !rule.RoomGroups.All:
		return "custom"
	case !rule.Owner || rule.Users.All || rule.Agents.All || len(rule.Users.IDs)+len(rule.Agents.IDs) > 0:
		return "custom"
	case rule.OwnerAgents:
		return "owner_and_owner_agents"
	}
	return "owner_only"
}
