package identity

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/fault"
	"signalbox/appliance/right"
	"signalbox/appliance/room"
	"signalbox/appliance/secret"
	"signalbox/store"
)

// What rights are held under.
type (
	sessionsOf uuid.UUID // the cookies of a person
	keyOf      int64     // the key of an agent, and the agent itself
)

// HoldSession holds the right that a cookie gives. It ends when the cookie expires, and when its person signs out, gets a
// new password, is disabled or ceases to be an admin. Errors as of AuthenticatePerson.
func (d *Identity) HoldSession(ctx context.Context, cookie string) (*right.Right, error) {
	id, stated := d.sessions.check(cookie, d.clock.Now())
	if stated == nil {
		return nil, noSession()
	}
	var began room.Role // set by the first proof, which runs alone
	return right.Hold(ctx, d.rights, d.clock, sessionsOf(id), func(ctx context.Context) (time.Time, error) {
		p, err := d.AuthenticatePerson(ctx, cookie)
		if began == "" {
			began = p.Role
		}
		if err == nil && began == room.RoleAdmin {
			err = adminOnly(p.Actor())
		}
		return stated.ExpiresAt.Time, err
	})
}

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
	return setAgentKey(tx, agentNo, hash)
}
