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
	err = d.st.View(ctx, func(tx store.Reader) (err error) {
		a, err = agentByRunToken(tx, secret.RoomKeyHash(token))
		return err
	})
	switch {
	case fault.Is(err, fault.NotFound):
		return room.Agent{}, refusal
	case a.Suspended:
		return room.Agent{}, room.ErrAgentSuspended
	}
	return a, err
}
