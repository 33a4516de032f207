// Package identity keeps who takes part in rooms: people, the keys that register agents, and agents with their own keys.
// It says who a credential proves. See docs/protocol/rooms.md.
package identity

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Secrets are what a person's sign-in is checked against.
type Secrets struct {
	PasswordHash  string    // PHC form; "": cannot sign in
	SessionsAfter time.Time // cookies issued before are void
}

// Keys are the master secrets: Current makes and proves, Previous only prove, newest first.
type Keys struct {
	Current  secret.Bytes
	Previous []secret.Bytes
}

// Options are the Identity's settings.
type Options struct {
	Clock clock.Clock // nil is the system's
	// OnDelete removes what other parts keep of an agent, inside the transaction that deletes it, while its memberships
	// are still there. nil removes nothing.
	OnDelete func(tx *store.Tx, a room.Agent) error
	// Closed is told, after COMMIT and on the writer's goroutine, that an agent is gone and its connections must end
	// (rooms A.4). nil tells nobody.
	Closed func(agentNo int64, why string)
	// Suspended is Closed for an agent that may come back: its owner was disabled.
	Suspended func(agentNo int64, why string)
	// MayActAs refuses a principal that lacks rights which the person has outside rooms. It is asked inside the transaction that
	// sets the person's password or enables them. nil refuses nobody.
	MayActAs func(tx store.Reader, principal string, person uuid.UUID) error
	// OnDisable runs inside the transaction that disables a person. nil does nothing.
	OnDisable func(tx *store.Tx, p room.Person) error
	// RightsChanging is told, inside the transaction, that a person's sessions or role may end with it. nil tells nobody.
	RightsChanging func(tx *store.Tx)
	// Trouble is told of a failure that its caller is not. nil tells nobody. It must not block.
	Trouble func(op string, err error)
	// NoPasswords refuses to check or set any password.
	NoPasswords bool
	// CheapHashes makes passwords cost next to nothing, for tests that are about something else. No setting leads here.
	CheapHashes bool
}

// Identity keeps people, keys and agents. Its methods are safe for concurrent use; those that write return only when the
// write is durable, and have written their audit row with it. Whoever acts is named by a room.Actor; the origin of the
// request comes from the context (room.WithOrigin).
type Identity struct {
	st       store.Lane
	log      *audit.Log
	clock    clock.Clock
	opts     Options
	sessions sessions
	hasher   *hasher
	attempts *attempts
	cache    *keyCache
	rights   *wake.Hub // of the rights that are held
}

// New returns an Identity on the store.
func New(st store.Lane, log *audit.Log, keys Keys, o Options) *Identity {
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.OnDelete == nil {
		o.OnDelete = func(*store.Tx, room.Agent) error { return nil }
	}
	if o.Closed == nil {
		o.Closed = func(int64, string) {}
	}
	if o.Suspended == nil {
		o.Suspended = func(int64, string) {}
	}
	if o.RightsChanging == nil {
		o.RightsChanging = func(*store.Tx) {}
	}
	if o.Trouble == nil {
		o.Trouble = func(string, error) {}
	}
	hasher := newHasher(hashers)
	if o.CheapHashes {
		hasher.params = cheap
	}
	return &Identity{st: st, log: log, clock: o.Clock, opts: o, sessions: newSessions(keys),
		hasher: hasher, attempts: newAttempts(o.Clock), cache: newKeyCache(o.Clock), rights: wake.New()}
}

// record audits a change.
func (d *Identity) record(ctx context.Context, tx *store.Tx, by room.Actor, action, targetType string, target uuid.UUID,
	metadata map[string]any) error {
	who := room.OriginOf(ctx).Principal
	if who == "" && by.ID != uuid.Nil {
		who = by.ParticipantID()
	}
	return room.Audit(ctx, tx, d.log, who, audit.Done(action, targetType, target), metadata)
}
