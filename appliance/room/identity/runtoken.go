package identity

import (
	"context"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/store"
)

// WithRunTokens is an Identity for which the token of a run in progress also proves its agent. Only MCP and operations are
// given one, so every other route refuses such tokens.
type WithRunTokens struct{ *Identity }

// AuthenticateAgent sets Agent.Run if the header holds a run token. Those are never cached.
func (d WithRunTokens) AuthenticateAgent(ctx context.Context, authorization string) (room.Agent, error) {
	a, refusal := d.Identity.AuthenticateAgent(ctx, authorization)
	token, err := bearer(authorization)
	if err != nil || !fault.Is(refusal, fault.Unauthenticated) {
		return a, refusal
	}
	a, err = store.Get(ctx, d.st, func(tx store.Reader) (room.Agent, error) { return agentByRunToken(tx, secret.RoomKeyHash(token)) })
	switch {
	case fault.Is(err, fault.NotFound):
		return room.Agent{}, refusal
	case a.Suspended:
		return room.Agent{}, room.ErrAgentSuspended
	}
	return a, err
}
