// Package invite keeps the one-time codes by which a new machine gets the token of daemons.
package invite

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/archive"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/store"
)

// Lifetime is how long a code works.
const Lifetime = archive.InvitationLifetime

// Service creates and redeems invitations. Safe for concurrent use.
type Service struct {
	Store store.Lane
	Audit *audit.Log
	// Epoch of the database is hashed with each code, so that restoring a backup revives no used one.
	Epoch string
}

// Invitation is a new code, which is not known afterwards.
type Invitation struct {
	ID        uuid.UUID
	Code      secret.Text
	ExpiresAt time.Time
}

// Machine is who redeems a code.
type Machine struct {
	ID                        uuid.UUID // the client ID that its daemon will have
	Name, SourceIP, UserAgent string
	// Voucher stands in for the code; may be zero. The caller has seen the token with it.
	Voucher Voucher
	// Others are the machine's daemons that come with it from another server. Only a code admits them.
	Others []uuid.UUID
}

// Voucher is a daemon that has joined already. The other daemons of its machine redeem their invitations through it, so that a
// machine needs one link. With the token, it is all that this daemon shows to register, so it gives nobody more than they had.
type Voucher struct {
	ClientID   uuid.UUID `json:"client_id"`
	StateEpoch uuid.UUID `json:"state_epoch"`
}

var errGone = fault.New(fault.Gone, "this link has expired or was already used")

// CheckName allows only names that are safe in a link, a shell and a path.
func CheckName(name string) error {
	plain := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }
	first, _ := utf8.DecodeRuneInString(name)
	if len(name) > 63 || !plain(first) || strings.ContainsFunc(name, func(r rune) bool { return !plain(r) && !strings.ContainsRune("._-", r) }) {
		return fault.Field("name", "must be up to 63 bytes of letters, digits, dots, dashes and underscores, beginning with a letter or digit")
	}
	return nil
}

func (s *Service) hash(code secret.Text) []byte {
	sum := sha256.Sum256([]byte(s.Epoch + code.Reveal()))
	return sum[:]
}

// Create replaces any earlier invitation of the name. An empty name leaves the choice to the machine. Conflict: a daemon has the name.
func (s *Service) Create(ctx context.Context, name, by string) (inv Invitation, err error) {
	if name != "" {
		if err := CheckName(name); err != nil {
			return inv, err
		}
	}
	inv = Invitation{ID: uuid.New(), Code: secret.NewText(strings.ToLower(rand.Text()))}
	err = s.Store.Update(ctx, "invite daemon", func(tx *store.Tx) error {
		if err := deleteReplaced(tx, name); err != nil {
			return err
		}
		if err := checkFree(tx, name, uuid.Nil); err != nil {
			return err
		}
		inv.ExpiresAt = tx.Now().Add(Lifetime)
		if err := insert(tx, row{id: inv.ID, name: name, madeBy: by}, s.hash(inv.Code), inv.ExpiresAt); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, inv.ID.String())
	})
	return inv, err
}

// Admit invites a daemon that has the token already. It lasts until that daemon has registered.
func (s *Service) Admit(ctx context.Context, daemon uuid.UUID, by string) error {
	return s.Store.Update(ctx, "admit daemon", func(tx *store.Tx) error {
		if err := s.admit(tx, daemon, by); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, daemon.String())
	})
}

func (s *Service) admit(tx *store.Tx, daemon uuid.UUID, by string) error {
	r := row{id: uuid.New(), madeBy: by}
	if err := insert(tx, r, s.hash(secret.NewText(rand.Text())), tx.Now().Add(Lifetime)); err != nil {
		return err
	}
	return claim(tx, r.id, Machine{ID: daemon})
}

func checkFree(tx store.Reader, name string, self uuid.UUID) error {
	names, err := selectNames(tx, self)
	if name != "" && slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) }) {
		return fault.New(fault.Conflict, "a daemon is already named %s; choose another name, or remove it with `signalbox daemons forget DAEMON`", name).At("name")
	}
	return err
}

// Redeem binds a code to the machine. In case the response is lost, that machine alone may repeat it until its daemon has registered.
// Gone: the code does not work, for whatever reason. Conflict: the name is taken, and the code stays valid.
func (s *Service) Redeem(ctx context.Context, code secret.Text, m Machine) error {
	if err := CheckName(m.Name); err != nil {
		return err
	}
	// Anybody can send a code, and a wrong one must not occupy the writer.
	if err := s.Store.View(ctx, func(tx store.Reader) error { _, err := s.open(tx, code, m); return err }); err != nil {
		return err
	}
	return s.Store.Update(ctx, "redeem daemon invitation", func(tx *store.Tx) error {
		r, err := s.open(tx, code, m)
		if err != nil {
			return err
		}
		if err := claim(tx, r.id, m); err != nil {
			return err
		}
		for _, other := range m.Others {
			if err := s.admit(tx, other, r.madeBy); err != nil {
				return err
			}
		}
		// The client ID stays out of the log, because it lets a holder of the link repeat this.
		facts, _ := json.Marshal(map[string]string{"name": m.Name})
		return s.Audit.Append(tx, audit.Entry{UserID: &r.madeBy, Action: "daemon.invitation.redeemed", TargetType: "daemon_invitation",
			TargetID: new(r.id.String()), Result: audit.Success, Outcome: audit.Allow, SourceIP: optional.Of(m.SourceIP),
			UserAgent: optional.Of(m.UserAgent), Metadata: facts})
	})
}

func (s *Service) find(tx store.Reader, code secret.Text, m Machine) (row, error) {
	if m.Voucher == (Voucher{}) {
		return selectOpen(tx, s.hash(code), m.ID)
	}
	voucher, err := selectName(tx, m.Voucher)
	if machine := archive.MachineOf(voucher); err != nil || machine == "" || machine != archive.MachineOf(m.Name) {
		return row{}, cmp.Or(err, error(fault.New(fault.Forbidden, "the voucher is of another machine")))
	}
	return selectNamed(tx, m.Name, m.ID)
}

// open finds the invitation if the machine may redeem it, and its maker could still create it.
func (s *Service) open(tx store.Reader, code secret.Text, m Machine) (row, error) {
	r, err := s.find(tx, code, m)
	var maker access.Principal
	if err == nil {
		maker, err = access.PrincipalByID(tx, r.madeBy)
	}
	if err == nil {
		err = access.Authorize(maker, "archive", true, access.Admin, nil)
	}
	switch code := fault.CodeOf(err); {
	case err == nil:
	case code == fault.NotFound, code == fault.Unauthenticated, code == fault.Forbidden:
		return r, errGone
	default:
		return r, err
	}
	isItsMachine := archive.MachineOf(m.Name) != "" && archive.MachineOf(m.Name) == archive.MachineName(r.name)
	if r.name != "" && r.name != m.Name && !isItsMachine {
		return r, fault.Field("name", "this link is for %s", r.name)
	}
	return r, checkFree(tx, m.Name, m.ID)
}
