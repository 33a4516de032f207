package appliancetest

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

// RoomAgent registers an agent of rooms that everybody may address and returns what it connects with.
func (s *Server) RoomAgent(name string) roomclient.Config {
	s.t.Helper()
	return s.registerRoomAgent(map[string]any{"name": name, "open": true})
}

// AlwaysOnRoomAgent is RoomAgent for one that is meant to stay connected.
func (s *Server) AlwaysOnRoomAgent(name string) roomclient.Config {
	s.t.Helper()
	return s.registerRoomAgent(map[string]any{"name": name, "open": true, "connection_model": "always_on"})
}

func (s *Server) registerRoomAgent(body map[string]any) roomclient.Config {
	s.t.Helper()
	var r shape.RegisteredAgent
	s.Do("POST", "/room-agents", body, http.StatusCreated, &r)
	return roomclient.Config{Endpoint: s.base, Token: secret.NewText(r.APIKey), AgentID: uuid.MustParse(r.Agent.ID), HTTP: s.client}
}

// Room makes a room with the agents in it.
func (s *Server) Room(name string, agents ...roomclient.Config) uuid.UUID {
	s.t.Helper()
	ids := make([]uuid.UUID, len(agents))
	for i, a := range agents {
		ids[i] = a.AgentID
	}
	var r struct {
		ID uuid.UUID `json:"id"`
	}
	s.Do("POST", "/rooms", map[string]any{"name": name, "agent_ids": ids}, http.StatusCreated, &r)
	return r.ID
}

// Said is an item of a room as far as tests read it.
type Said struct {
	ID       uuid.UUID `json:"id"`
	Position int64     `json:"position"`
}

// Say posts as the operator person. It may be called from any goroutine.
func (s *Server) Say(roomID uuid.UUID, body string) (Said, error) {
	var out struct {
		Item Said `json:"item"`
	}
	return out.Item, s.Try("POST", "/rooms/"+roomID.String()+"/messages",
		map[string]string{"body": body, "request_id": uuid.NewString()}, &out)
}

// Try is Do from any goroutine: an answer that is no success is an error.
func (s *Server) Try(method, path string, body, out any) error {
	return s.admin.Try(method, path, body, out)
}
