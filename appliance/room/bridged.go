package room

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// Pairing is the outside channel of a bridged room.
type Pairing struct {
	ID         uuid.UUID // of the bridge; uuid.Nil: none
	Name, Kind string    // of the bridge
	Channel    string
	Private    bool
}

// Scan reads the column PairingSQL.
func (p *Pairing) Scan(column any) error {
	*p = Pairing{}
	text, ok := column.(string)
	if !ok {
		return nil
	}
	return store.FromJSON(text, p)
}

// ChannelType is what events say of a room of that type. If it is bridged, the outside channel's counts (rooms D.1).
func (p Pairing) ChannelType(own ChannelType) ChannelType {
	switch {
	case p.ID == uuid.Nil:
		return own
	case p.Private:
		return ChannelPrivate
	}
	return ChannelPublic
}

// Bridged reports whether the members of an outside channel read the room.
func (r Room) Bridged() bool { return r.Bridge.ID != uuid.Nil }

// BridgeGuest is a person at a chat service who does not act as a user. The negative number matches no row of people, so nothing
// can sign them in or give them a permission.
func BridgeGuest(accountNo int64, id uuid.UUID, name string) Actor {
	return Actor{Kind: KindPerson, No: -accountNo, ID: id, Name: name, Guest: true}
}

// IsBridgeGuest reports whether the actor is a BridgeGuest.
func (a Actor) IsBridgeGuest() bool { return a.No < 0 }

// BridgesKey is the wake.Hub key of changes to bridges and their pairs.
type BridgesKey struct{}
