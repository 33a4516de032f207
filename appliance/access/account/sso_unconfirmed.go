package account

import (
	"context"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// SuspendUnconfirmed suspends the users whom no provider has confirmed within the limit. Silence may also be an outage or a
// holiday, so it spares the last admin.
func (s *Service) SuspendUnconfirmed(ctx context.Context) (suspended int, err error) {
	if s.p.SuspendAfter == 0 || len(s.p.SSO) == 0 {
		return 0, nil
	}
	next := func(tx store.Reader) (room.Person, error) {
		return longestUnconfirmed(tx, s.p.SSO[ByOIDC].Issuer, s.p.SSO[ByProxy].Issuer, s.Passwords(), tx.Now().Add(-s.p.SuspendAfter))
	}
	err = s.p.Store.View(ctx, func(tx store.Reader) error { // an idle server writes nothing
		_, err := next(tx)
		return err
	})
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
	if fault.Is(err, fault.NotFound) {
		return suspended, nil
	}
	return suspended, err
}
