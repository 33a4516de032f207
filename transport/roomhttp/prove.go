package roomhttp

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport"
)

// ProveAgentAfterBody is transport.ProveAfterBody for a request that was admitted as the agent, with the rights it had then.
func ProveAgentAfterBody(r *http.Request, authenticate func(context.Context, string) (room.Agent, error), was room.Agent) {
	transport.ProveAfterBody(r, func() error {
		now, err := authenticate(r.Context(), r.Header.Get("Authorization"))
		if err == nil && now.Actor() != was.Actor() {
			return fault.New(fault.Unavailable, "the agent's rights changed during the request; send it again")
		}
		return err
	})
}

// OwnPath refuses a key on the path of another agent (rooms A.2).
func OwnPath(r *http.Request, a room.Agent) error {
	if id, err := uuid.Parse(r.PathValue("agent_id")); err != nil || id != a.ID {
		return fault.New(fault.Forbidden, "agent_id: this key is another agent's")
	}
	return nil
}

// Origin is where the request came from, for the audit log.
func Origin(r *http.Request) room.Origin {
	o := room.Origin{UserAgent: r.UserAgent()}
	if addr := transport.ClientAddr(r.Context()); addr.IsValid() {
		o.SourceIP = addr.String()
	}
	return o
}

// WithOrigin notes the request's Origin in its context.
func WithOrigin(r *http.Request) *http.Request {
	return r.WithContext(room.WithOrigin(r.Context(), Origin(r)))
}
