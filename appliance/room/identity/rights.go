package identity

import (
	"context"
	"time"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/store"
)

// keyOf is what the rights of an agent and of its key are held under.
type keyOf int64

// HoldAgent holds a right that ends with room.ErrAgentDeleted or room.ErrAgentSuspended.
func (d *Identity) HoldAgent(ctx context.Context, agentNo int64) (*right.Right, error) {
	return right.Hold(ctx, d.rights, d.clock, keyOf(agentNo), func(ctx context.Context) (time.Time, error) {
		return time.Time{}, d.agentActs(ctx, agentNo)
	})
}

// HoldAgentKey is HoldAgent for the Authorization header that proved the agent: it also ends when that key is replaced.
func (d *Identity) HoldAgentKey(ctx context.Context, agentNo int64, authorization string) (*right.Right, error) {
	key, err := bearer(authorization)
	if err != nil {
		return nil, err
	}
	hash := secret.RoomKeyHash(key)
	return right.Hold(ctx, d.rights, d.clock, keyOf(agentNo), func(ctx context.Context) (time.Time, error) {
		_, err := d.agentByHash(ctx, hash)
		if fault.Is(err, fault.Unauthenticated) {
			if gone := d.agentActs(ctx, agentNo); gone != nil {
				err = gone
			}
		}
		return time.Time{}, err
	})
}

func (d *Identity) agentActs(ctx context.Context, agentNo int64) error {
	a, err := d.AgentByNo(ctx, agentNo)
	if fault.Is(err, fault.NotFound) {
		return room.ErrAgentDeleted
	}
	if a.Suspended {
		return room.ErrAgentSuspended
	}
	return err
}

// replaceKey gives the agent another key and ends what was opened with the one before.
func (d *Identity) replaceKey(tx *store.Tx, agentNo int64, hash string) error {
	right.Changing(tx, d.rights, keyOf(agentNo))
	if err := revokeRunTokens(tx, agentNo); err != nil {
		return err
	}
	return setAgentKey(tx, agentNo, hash)
}
