// Package account signs people, API keys and the machine's administrator in to the console and the gateway. It keeps
// sessions, one-time links, second factors and single sign-on identities.
// Passwords belong to room/identity, and rights to agent.
//
// A session is checked against its person or key whenever it is used, and a link against the rights that its maker has then.
package account

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// Parts are what a Service is made of.
type Parts struct {
	Store, Upkeep store.Lane
	People        *identity.Identity
	Rooms         *directory.Directory
	Directory     *access.Directory
	Audit         *audit.Log
	Hub           *wake.Hub
	Clock         clock.Clock
	Mailer        Mailer
	SSO           map[Method]Policy // the methods that are on
	SuspendAfter  time.Duration     // without a single sign-on; 0: never
	Epoch         string            // of the database
	Rehearsal     bool              // of a server that the same browser may be signed in to
	// The master secrets.
	Secret          secret.Bytes
	PreviousSecrets []secret.Bytes
	// ConsoleURL is the console's public address; "" when none is configured, which turns reset mails off.
	ConsoleURL string
	// Trouble is told of a failure that its caller is not. It must not block.
	Trouble func(op string, err error)
}

// Service is safe for concurrent use. Where a request came from is read from the context (room.WithOrigin).
type Service struct {
	p      Parts
	cookie string
	sealer *secret.Sealer
	resets chan resetRequest
}

// New returns a Service. It seals again what a previous master secret sealed, so that this can be dropped afterwards.
func New(ctx context.Context, p Parts) (*Service, error) {
	sealer, err := secret.NewSealer(p.Secret, p.PreviousSecrets...)
	if err != nil {
		return nil, fmt.Errorf("key of second factors: %w", err)
	}
	s := &Service{p: p, sealer: sealer, resets: make(chan resetRequest, maxWaitingResets)}
	instance, err := s.start(ctx)
	if err != nil {
		return nil, err
	}
	s.cookie = fmt.Sprintf("signalbox_%08x", instance)
	if p.Rehearsal {
		s.cookie += "_rehearsal"
	}
	return s, s.reseal(ctx)
}

// CookieName is the name of the console's cookie. Cookies ignore ports, so it differs between two servers on one host.
func (s *Service) CookieName() string { return s.cookie }

const pruneRows = 200

// Prune removes sessions and links that have expired.
func (s *Service) Prune(ctx context.Context) (int, error) {
	return sliced.Update(ctx, s.p.Upkeep, "prune sessions", pruneRows, func(tx *store.Tx) (int, error) {
		return deleteExpired(tx, pruneRows)
	})
}

// record audits what the principal with the id did; "" is a stranger.
func (s *Service) record(ctx context.Context, tx *store.Tx, by string, e audit.Entry, metadata map[string]any) error {
	return room.Audit(ctx, tx, s.p.Audit, by, e, metadata)
}

// actingAs notes a principal as the origin of what follows.
func actingAs(ctx context.Context, who access.Principal) context.Context {
	return room.WithOrigin(ctx, room.Origin{Principal: who.ID, SourceIP: who.SourceIP, UserAgent: who.UserAgent})
}

// digest is how a token or code is stored. They are random and long, so it needs neither salt nor key.
func digest(text string) []byte {
	sum := sha256.Sum256([]byte(text))
	return sum[:]
}

// refused reports whether err says no, as opposed to a failure to find out.
func refused(err error) bool {
	return fault.Is(err, fault.Unauthenticated) || fault.Is(err, fault.Forbidden) || fault.Is(err, fault.NotFound)
}
