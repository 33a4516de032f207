package account

import (
	"context"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

// Lease is how long a single sign-on vouches for its user, with their keys and room agents; 0: for ever. A provider cannot be asked
// later: a proxy has no way for that, and OpenID Connect refuses a removed user's refresh token exactly like an expired one.
func (s *Service) Lease() time.Duration {
	if len(s.p.SSO) == 0 {
		return 0
	}
	return s.p.SuspendAfter
}

// SuspendUnconfirmed suspends the users whose Lease has expired. It spares the last admin, who may have to repair single sign-on.
func (s *Service) SuspendUnconfirmed(ctx context.Context) (suspended int, err error) {
	if s.Lease() == 0 {
		return 0, nil
	}
	next := func(tx store.Reader) (room.Person, error) {
		return longestUnconfirmed(tx, s.p.SSO[ByOIDC].Issuer, s.p.SSO[ByProxy].Issuer, s.Passwords(), tx.Now().Add(-s.Lease()))
	}
	_, err = store.Get(ctx, s.p.Store, next) // an idle server writes nothing
	for err == nil {
		err = s.p.Upkeep.Update(ctx, "suspend unconfirmed user", func(tx *store.Tx) error {
			p, err := next(tx)
			if err != nil {
				return err
			}
			return s.p.People.Suspend(ctx, tx, &p, room.SuspendedUnconfirmed)
		})
		if err == nil {
			suspended++
		}
	}
	return suspended, store.NoRowIsZero(err)
}
