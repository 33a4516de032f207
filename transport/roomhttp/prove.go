package roomhttp

import (
	"context"
	"net/http"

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
