package bridge

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// account is a person at the service, as one room sees them.
type account struct {
	no                          int64
	id                          uuid.UUID
	externalID, name, guestName string
	userID                      uuid.NullUUID // of the linked user
	userName                    string
	userDisabled                bool
	actsAsUser                  bool // that user is enabled and in the room
}

func (a account) guest() room.Actor { return room.BridgeGuest(a.no, a.id, a.guestName) }

// barred reports whether the account's user could not post here. Its messages are a guest's, and address nobody.
func (a account) barred() bool { return a.userID.Valid && !a.actsAsUser }

// identify returns zero values for an account that has never posted.
func identify(tx store.Reader, roomNo int64, externalID string) (account, room.Actor, error) {
	a, err := selectAccount(tx, roomNo, externalID)
	if err != nil {
		return account{}, room.Actor{}, store.NoRowIsZero(err)
	}
	if !a.actsAsUser {
		return a, a.guest(), nil
	}
	user, err := identity.PersonByID(tx, a.userID.UUID)
	return a, user.Actor(), err
}

// Guests lists the unlinked people who have posted in a room. The caller checks permissions.
func (s *Service) Guests(ctx context.Context, roomNo int64) (guests []room.Actor, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		accounts, err := selectParticipants(tx, roomNo)
		for _, a := range accounts {
			if !a.userID.Valid {
				guests = append(guests, a.guest())
			}
		}
		return err
	})
	return guests, err
}
