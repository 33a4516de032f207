package room

import "signalbox/appliance/kit/fault"

// This file is the ownership rule (rooms A.6); sight_sql.go has its form for queries. A guest gets nothing from it, neither from
// a public room nor from one that they own: all they have is that members of a room read it and post in it.

// MayRead reports whether the actor may know of the room without being in it.
func (r Room) MayRead(a Actor) bool { return r.allows(a, r.ReadVisibility) }

// MayWrite reports whether the actor may join, invite and attach.
func (r Room) MayWrite(a Actor) bool { return !r.ClosedTo(a) && r.allows(a, r.WriteVisibility) }

// MayDelete reports whether the actor may delete.
func (r Room) MayDelete(a Actor) bool { return !r.ClosedTo(a) && r.allows(a, Private) }

func (r Room) allows(a Actor, v Visibility) bool {
	return !a.Guest && !r.HiddenFrom(a) && (a.Admin || v == Public || r.OwnerNo != 0 && a.OwnerNo == r.OwnerNo)
}

// HiddenFrom reports whether the actor's key rules the room out. A chat or a private channel is not public, whoever may see it.
func (r Room) HiddenFrom(a Actor) bool {
	return a.PublicOnly && (r.ReadVisibility != Public || r.Channel != ChannelPublic)
}

// ClosedTo reports whether the actor's key rules the room's messages out. Only members read messages, so they are public only
// where every user may join. Such a key cannot change the room either, or it could open it or let its holder in.
func (r Room) ClosedTo(a Actor) bool {
	return r.HiddenFrom(a) || a.PublicOnly && r.WriteVisibility != Public
}

// ErrClosed is the response where ClosedTo holds for a room that is not hidden.
var ErrClosed = fault.New(fault.Forbidden, "not every user may join this room, so a key needs the scope rooms:read to read or manage it")

// ErrGuest is the response to a guest who tries to create or change something.
var ErrGuest = fault.New(fault.Forbidden, "a guest can only read and post in their rooms; an admin can promote them to user")

// RefuseGuest is the check before creating or changing a room, an agent or a key that registers agents.
func RefuseGuest(a Actor) error {
	if a.Guest {
		return ErrGuest
	}
	return nil
}
