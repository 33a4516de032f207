package room

import (
	"time"

	"github.com/google/uuid"
)

// ActorKind says what kind of participant somebody is.
type ActorKind string

// The kinds of participants.
const (
	KindAgent    ActorKind = "agent"
	KindPerson   ActorKind = "person"
	KindPlatform ActorKind = "platform" // the server itself
)

// Actor is whoever does something: an agent with its own key, or a person. The rights of an agent are those of its
// owner; an agent without one reaches only what is public (rooms A.6).
type Actor struct {
	Kind    ActorKind
	No      int64 // room_agent_no or person_no; 0 for the platform
	ID      uuid.UUID
	Name    string
	OwnerNo int64 // whose rights it has: the agent's owner, the person itself; 0: nobody's
	Admin   bool  // those rights are an admin's (rooms A.6)
	Guest   bool  // they are a guest's: see permission.go

	OrderID uuid.UUID // of an agent that a run token has proved: the order that it is working on

	PublicOnly bool // acts through a key without rooms:read, which overrides being an admin, an owner or a member, except to post
}

// Platform is the server itself.
func Platform() Actor { return Actor{Kind: KindPlatform, Name: "signalbox", Admin: true} }

// ParticipantID is the actor's opaque, stable id on the wire: a UUID.
func (a Actor) ParticipantID() string {
	if a.Kind == KindPlatform {
		return "signalbox"
	}
	return a.ID.String()
}

// PersonKind sets apart the two people the server makes itself.
type PersonKind string

// The kinds of people.
const (
	PersonOrdinary  PersonKind = "person"
	PersonOperator  PersonKind = "operator"
	PersonBootstrap PersonKind = "bootstrap"
)

// Role of a person (rooms A.6).
type Role string

// The roles.
const (
	RoleGuest Role = "guest"
	RoleUser  Role = "user"
	RoleAdmin Role = "admin"
)

// Person is somebody who signs in, speaks in rooms, owns agents.
type Person struct {
	No          int64
	ID          uuid.UUID
	Kind        PersonKind
	Name, Email string
	Role        Role
	HasPassword bool
	HasSSO      bool // linked to single sign-on, or reserved for it
	DisabledAt  *time.Time
	CreatedAt   time.Time
	UpdatedAt   time.Time

	ByRoomInvitation bool // a room's invitation created the account

	Suspension     Suspension // if set, so is DisabledAt
	SSOConfirmedAt *time.Time // of the last single sign-on that was admitted
	// UnverifiedEmail is the address that the provider sent, possibly "". While it is set, Email is a placeholder, so that nothing
	// meant for the address's owner can reach this account.
	UnverifiedEmail *string
}

// DisabledByAdmin reports whether the user is disabled, and not merely suspended.
func (p Person) DisabledByAdmin() bool { return p.DisabledAt != nil && p.Suspension == "" }

// UnconfirmedSince reports whether the user could have used single sign-on since a time, and has not.
func (p Person) UnconfirmedSince(t time.Time) bool {
	return p.HasSSO && !p.DisabledByAdmin() && (p.SSOConfirmedAt == nil || p.SSOConfirmedAt.Before(t))
}

// Suspension is why single sign-on has disabled a user. Unlike an admin's decision, it ends with their next admitted sign-in.
type Suspension string

// The reasons for a suspension.
const (
	SuspendedNotAllowed  Suspension = "not_allowed"
	SuspendedUnconfirmed Suspension = "unconfirmed"
)

// Explain gives the reason as a clause.
func (s Suspension) Explain() string {
	return map[Suspension]string{
		SuspendedNotAllowed:  "their last sign-in matched no allowed group or domain",
		SuspendedUnconfirmed: "their last single sign-on has expired (sign_in.suspend_after), and the next one renews it",
	}[s]
}

// Actor is the person as whoever does something.
func (p Person) Actor() Actor {
	return Actor{Kind: KindPerson, No: p.No, ID: p.ID, Name: p.Name, OwnerNo: p.No, Admin: p.Role == RoleAdmin,
		Guest: p.Role == RoleGuest}
}
