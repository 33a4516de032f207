// Package maker finds what a key or a user has set up and what still acts, over all planes. It only reads: package audit
// records the makers, and each plane disables its own things.
package maker

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// Kind is a kind of thing that acts later.
type Kind string

// The kinds.
const (
	APIKey           Kind = "api_key"
	RegistrationKey  Kind = "registration_key"
	Invitation       Kind = "invitation"
	Channel          Kind = "notification_channel"
	NotificationRule Kind = "notification_rule"
	AutomationRule   Kind = "automation_rule"
	Broker           Kind = "broker"
	Schedule         Kind = "schedule"
	BulkRetry        Kind = "bulk_retry"
	Command          Kind = "command"
	Policy           Kind = "policy"
	Batch            Kind = "batch"
	Job              Kind = "job"
	Route            Kind = "route"
	Worker           Kind = "worker"
	RoomAgent        Kind = "room_agent"
	RoomGrant        Kind = "room_grant"
	Bridge           Kind = "bridge"
	Person           Kind = "person"
)

// Kinds lists the kinds in the order of a Report.
func Kinds() (kinds []Kind) {
	for _, s := range sources {
		kinds = append(kinds, s.kind)
	}
	return slices.Compact(kinds)
}

// Action is what stops a thing.
type Action string

// The actions.
const (
	Disable Action = "disable"
	Cancel  Action = "cancel"
	Revoke  Action = "revoke"
	Remove  Action = "remove"
	Rotate  Action = "rotate"  // replace its key by one that nobody has
	Restore Action = "restore" // bring evicted content back from the trash
)

// Act is a principal's part in a thing.
type Act struct {
	Principal string // "local", or the id of a user, an API key or a registration key
	Name      string
	Kind      string    // user, api_key or registration_key; "" for "local"
	Created   bool      // false: it only changed the thing
	At        time.Time // of its last act
}

// Setup is a thing that acts later.
type Setup struct {
	Kind            Kind
	Action          Action
	ID              uuid.UUID
	Name, Detail    string
	ProjectID       *uuid.UUID // nil: it belongs to the whole server
	Project         string     // slug
	ProjectArchived bool
	OwnerID         uuid.UUID // the user whose permissions it has, or uuid.Nil
	Guest           bool      // it is a guest's account
	By              Act       // why it is listed; zero when its maker is unknown
	Later           *Act      // the last change, if somebody else made that

	acts    []Act // oldest first
	unknown bool  // nothing says who created it
}

// Report is what a key or a user has set up. What stops other things from starting comes before those.
type Report struct {
	Setups []Setup
	// Unknown may be theirs too: it is older than the record of makers, and so are they.
	Unknown []Setup
}

// Service answers from one snapshot of the database. Safe for concurrent use.
type Service struct{ st store.Lane }

// New returns the service.
func New(st store.Lane) *Service { return &Service{st} }

// SetUpBy lists what still acts and was created or changed by a user, an API key or a registration key, or by any key that
// descends from it. The key with the id caller is not followed, since it survives the revocation of its maker. A user's own keys
// and agents are left out: they stop with the user.
func (s *Service) SetUpBy(ctx context.Context, subject uuid.UUID, caller string) (out Report, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		out = Report{}
		family, recorded, err := selectFamily(tx, subject, caller)
		if err != nil {
			return err
		}
		for _, src := range sources {
			all, err := src.active(tx)
			if err != nil {
				return err
			}
			for _, it := range all {
				switch {
				case it.OwnerID == subject || it.ID == subject || it.ID.String() == caller:
				case it.attribute(family):
					out.Setups = append(out.Setups, it)
				case it.unknown && !recorded:
					out.Unknown = append(out.Unknown, it)
				}
			}
		}
		return out.name(tx)
	})
	return out, err
}

// KindOf is the Kind of an Act by the principal.
func (s *Service) KindOf(ctx context.Context, principal string) (kind string, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		kind, _, err = selectPrincipal(tx, principal)
		return err
	})
	return kind, err
}

// name fills in who the principals and the listed users are.
func (r *Report) name(tx store.Reader) (err error) {
	for i := range r.Setups {
		it := &r.Setups[i]
		if it.By.Kind, it.By.Name, err = selectPrincipal(tx, it.By.Principal); err == nil && it.Later != nil {
			it.Later.Kind, it.Later.Name, err = selectPrincipal(tx, it.Later.Principal)
		}
		if err == nil && it.Kind == Person {
			it.Guest, err = isGuest(tx, it.ID)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// attribute reports whether one of the principals has a part in the thing, and notes the first such part.
func (it *Setup) attribute(family map[string]bool) bool {
	at := slices.IndexFunc(it.acts, func(a Act) bool { return family[a.Principal] })
	if at < 0 {
		return false
	}
	it.By = it.acts[at]
	if last := it.acts[len(it.acts)-1]; !family[last.Principal] && last.Principal != "" && last.Principal != it.ID.String() {
		it.Later = &last
	}
	return true
}
