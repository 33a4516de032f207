package gateway

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/identity"
	"signalbox/transport/roomhttp"
)

// agent is an agent as people see it.
type agent struct {
	ID              uuid.UUID            `json:"id"`
	Name            string               `json:"name"`
	DisplayName     *string              `json:"display_name"`
	Description     string               `json:"description"`
	IconURL         *string              `json:"icon_url"`
	Type            *string              `json:"agent_type"`
	ConnectorType   string               `json:"connector_type"`
	ConnectionModel room.ConnectionModel `json:"connection_model"`
	OwnerID         *uuid.UUID           `json:"owner_id"`
	OwnerName       *string              `json:"owner_name"`
	ParentID        *uuid.UUID           `json:"parent_agent_id"`
	Policy          *room.Policy         `json:"addressing_policy"`
	// Note says when only the owner can address the agent, and how to open it (rooms D.8).
	Note        *string   `json:"note"`
	Connections int       `json:"connections"` // live ones
	CreatedAt   time.Time `json:"created_at"`
	UpdatedAt   time.Time `json:"updated_at"`

	PolicyWarnings []string `json:"policy_warnings,omitempty"`
}

// agentDetail is agent with what it stated of itself.
type agentDetail struct {
	agent
	Profile  json.RawMessage `json:"integration_profile"`
	Tools    json.RawMessage `json:"tools"`
	Models   json.RawMessage `json:"models"`
	Metadata json.RawMessage `json:"metadata"`
}

func (s *Server) agentOf(a room.Agent, parent *uuid.UUID, policy *room.Policy) agent {
	out := agent{ID: a.ID, Name: a.Name, DisplayName: optional.Of(a.DisplayName), Description: a.Description,
		IconURL: optional.Of(a.IconURL), Type: optional.Of(a.Type), ConnectorType: a.ConnectorType,
		ConnectionModel: a.Profile.ConnectionModel, ParentID: parent, Policy: policy, Note: optional.Of(identity.OwnerOnlyHint(a)),
		Connections: len(s.svc.Connections.List(a.No)), CreatedAt: a.CreatedAt, UpdatedAt: a.UpdatedAt, PolicyWarnings: a.Policy.Warnings()}
	if a.OwnerNo != 0 {
		out.OwnerID, out.OwnerName = &a.OwnerID, &a.OwnerName
	}
	return out
}

// policiesFor returns how the person sees the policy of an agent: whole if it may change it, else without the rooms that it
// may not know of.
func (s *Server) policiesFor(r *http.Request, p room.Person) (func(room.Agent) *room.Policy, error) {
	rooms, err := s.svc.Directory.Rooms(r.Context(), p.Actor(), directory.Filter{IncludeArchived: true})
	known := make(map[string]bool, len(rooms))
	for _, found := range rooms {
		known[found.ID.String()] = true
	}
	return func(a room.Agent) *room.Policy {
		if p.Role == room.RoleAdmin || a.OwnerNo == p.No {
			return a.Policy
		}
		return a.Policy.WithoutRooms(func(id string) bool { return !known[strings.ToLower(id)] })
	}, err
}

// agents lists by name all agents that the person may know of: any may be put into a room.
func (s *Server) agents(r *http.Request, p room.Person) (any, error) {
	var all []room.Agent
	f := identity.AgentFilter{SeenBy: p.Actor(), Prefix: r.URL.Query().Get("prefix")}
	for more := true; more; {
		var page []room.Agent
		var err error
		if page, more, err = s.svc.Identity.Agents(r.Context(), f); err != nil {
			return nil, err
		}
		all = append(all, page...)
		if more {
			f.After = page[len(page)-1].Name
		}
	}
	shown, err := s.policiesFor(r, p)
	if err != nil {
		return nil, err
	}
	ids := make(map[int64]*uuid.UUID, len(all))
	for i := range all {
		ids[all[i].No] = &all[i].ID
	}
	out := make([]agent, len(all))
	for i, a := range all {
		out[i] = s.agentOf(a, ids[a.ParentNo], shown(a))
	}
	return out, nil
}

func (s *Server) agent(r *http.Request, p room.Person) (any, error) {
	a, err := s.svc.Identity.AgentSeenBy(r.Context(), p.Actor(), pathID(r, "agent"))
	if err != nil {
		return nil, err
	}
	return s.showAgent(r, a, p)
}

func (s *Server) showAgent(r *http.Request, a room.Agent, to room.Person) (any, error) {
	shown, err := s.policiesFor(r, to)
	if err != nil {
		return nil, err
	}
	var parent *uuid.UUID
	if a.ParentNo != 0 {
		p, err := s.svc.Identity.AgentByNo(r.Context(), a.ParentNo)
		if err == nil {
			parent = &p.ID
		} else if !fault.Is(err, fault.NotFound) { // it may have gone in between
			return nil, err
		}
	}
	return agentDetail{s.agentOf(a, parent, shown(a)), a.RawProfile, a.Tools, a.Models, a.Metadata}, nil
}

func (s *Server) deleteAgent(r *http.Request, p room.Person) (any, error) {
	return done, s.svc.Identity.DeleteAgent(r.Context(), p.Actor(), pathID(r, "agent"))
}

// register makes an agent of the person (rooms A.3).
func (s *Server) register(r *http.Request, p room.Person) (any, error) {
	var n identity.NewAgent
	if err := roomhttp.Decode(r, &n); err != nil {
		return nil, err
	}
	return s.registered(r, p, n)
}

// registerOther makes an agent that asks by itself for what is new: its profile is fixed (rooms I).
func (s *Server) registerOther(r *http.Request, p room.Person) (any, error) {
	var in struct {
		Name        *string `json:"name"`
		Description string  `json:"description"`
		DisplayName *string `json:"display_name"`
		IconURL     *string `json:"icon_url"`
		Overwrite   bool    `json:"overwrite"`
	}
	if err := roomhttp.Decode(r, &in); err != nil {
		return nil, err
	}
	name, err := roomhttp.Need("name", in.Name)
	if err != nil {
		return nil, err
	}
	return s.registered(r, p, identity.NewAgent{Name: name, Description: in.Description, DisplayName: in.DisplayName,
		IconURL: in.IconURL, Overwrite: in.Overwrite, Profile: room.Profile{ConnectionModel: room.SessionPassive,
			MessageExchange: true, Commands: identity.NoCommands()}})
}

func (s *Server) registered(r *http.Request, p room.Person, n identity.NewAgent) (any, error) {
	got, err := s.svc.Identity.Register(r.Context(), identity.RegistrantOf(p), n)
	if err != nil {
		return nil, err
	}
	return struct {
		ID       uuid.UUID `json:"id"`
		APIKey   string    `json:"api_key"`
		ClientID *string   `json:"oauth_client_id"` // there is none: an agent has its key alone
		Note     *string   `json:"note"`
		Warnings []string  `json:"policy_warnings,omitempty"`
	}{got.Agent.ID, got.Key.Reveal(), nil, optional.Of(identity.OwnerOnlyHint(got.Agent)), got.Agent.Policy.Warnings()}, nil
}

// setPolicy says who may address an agent (rooms D.8); null opens it to everybody.
func (s *Server) setPolicy(r *http.Request, p room.Person) (any, error) {
	var in map[string]json.RawMessage
	if err := roomhttp.Decode(r, &in); err != nil {
		return nil, err
	}
	raw, given := in["policy"]
	if !given {
		return nil, &roomhttp.ShapeError{Msg: "body.policy: is required: an object of rules, or null"}
	}
	policy, err := room.ParsePolicy(raw)
	if err != nil {
		return nil, err
	}
	a, err := s.svc.Identity.SetPolicy(r.Context(), p.Actor(), pathID(r, "agent"), policy)
	if err != nil {
		return nil, err
	}
	return s.showAgent(r, a, p)
}
