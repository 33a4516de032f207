package bridge

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// Linking has three steps: StartLink, sending its code in a paired channel, and ConfirmLink. The code spells out whose it is, so
// that nobody sends another's unawares. The confirmation makes it useless to a bystander who sends it first.

// linkLifetime is how long a code can be sent, and then how long it can be confirmed.
const linkLifetime = 10 * time.Minute

var (
	linkCode  = regexp.MustCompile(`(?i)i-am-[\pL\pN-]*-[0-9a-f]{16}`)
	notInCode = regexp.MustCompile(`[^\pL\pN]+`)
)

// LinkCode is shown once.
type LinkCode struct {
	Message   secret.Text // to send in a paired channel, as it is
	ExpiresAt time.Time
}

// Link ties a chat account to a user.
type Link struct {
	ID         uuid.UUID // of the chat account
	BridgeID   uuid.UUID
	BridgeName string
	Account    chat.User
	UserID     uuid.UUID
	UserName   string
	Confirmed  bool      // false: the account has sent the code, and is a guest until ConfirmLink
	LinkedAt   time.Time // zero until then

	accountNo int64
}

// StartLink returns a code for the user, which replaces their last one.
func (s *Service) StartLink(ctx context.Context, by room.Actor, id uuid.UUID) (out LinkCode, err error) {
	if _, err := s.Get(ctx, by, id); err != nil {
		return out, err
	}
	var random [8]byte
	rand.Read(random[:])
	code := fmt.Sprintf("i-am-%s-%x", notInCode.ReplaceAllString(strings.ToLower(truncate.Runes(by.Name, 40)), "-"), random)
	err = s.change(ctx, id, func(tx *store.Tx, b Bridge) error {
		user, err := identity.PersonByID(tx, by.ID)
		if store.NoRowIsZero(err) != nil {
			return err
		}
		if user.Kind != room.PersonOrdinary {
			return fault.New(fault.Forbidden, "only a user can link a chat account; sign in to the console as one")
		}
		out = LinkCode{secret.NewText("!link " + code), tx.Now().Add(linkLifetime)}
		if err := putCode(tx, b.no, by.No, secret.RoomKeyHash(code), out.ExpiresAt); err != nil {
			return err
		}
		return s.record(ctx, tx, by, "bridge.link.started", b, nil)
	})
	return out, err
}

// Links lists the user's own links, confirmed or not; for an admin, everybody's.
func (s *Service) Links(ctx context.Context, by room.Actor) ([]Link, error) {
	return store.Get(ctx, s.o.Store, func(tx store.Reader) ([]Link, error) { return selectLinks(tx, by.ID, isAdmin(by)) })
}

// ConfirmLink links the account that has sent the user's code. Not even an admin can do it for them.
func (s *Service) ConfirmLink(ctx context.Context, by room.Actor, linkID uuid.UUID) error {
	by.Admin = false
	return s.changeLink(ctx, by, linkID, func(tx *store.Tx, b Bridge, l Link) error {
		if l.Confirmed {
			return nil
		}
		if err := setLink(tx, l.accountNo, by.No); err != nil {
			return err
		}
		return s.record(ctx, tx, by, "bridge.link.confirmed", b, map[string]any{"account": l.Account.ID})
	})
}

// Unlink removes a link, or declines one that is not confirmed: the user's own, or any for an admin.
func (s *Service) Unlink(ctx context.Context, by room.Actor, linkID uuid.UUID) error {
	return s.changeLink(ctx, by, linkID, func(tx *store.Tx, b Bridge, l Link) error {
		if err := setLink(tx, l.accountNo, 0); err != nil {
			return err
		}
		return s.record(ctx, tx, by, "bridge.link.removed", b, map[string]any{"account": l.Account.ID, "user_id": l.UserID})
	})
}

func (s *Service) changeLink(ctx context.Context, by room.Actor, id uuid.UUID, apply func(*store.Tx, Bridge, Link) error) error {
	return s.o.Store.Update(ctx, "change bridge link", func(tx *store.Tx) error {
		links, err := selectLinks(tx, by.ID, isAdmin(by))
		if err != nil {
			return err
		}
		bridges, err := selectBridges(tx)
		if err != nil {
			return err
		}
		for _, l := range links {
			b, err := find(bridges, l.BridgeID)
			if err == nil && l.ID == id {
				return apply(tx, b, l)
			}
		}
		return fault.New(fault.NotFound, "link not found; its code may have expired")
	})
}

// AllowGuests sets whether a bridge's unlinked people may address an agent. Its policy applies to them as well.
func (s *Service) AllowGuests(ctx context.Context, by room.Actor, id, agentID uuid.UUID, allow bool) error {
	if _, err := s.Get(ctx, by, id); err != nil {
		return err
	}
	if err := room.RefuseGuest(by); err != nil {
		return err
	}
	return s.change(ctx, id, func(tx *store.Tx, b Bridge) error {
		a, err := identity.AgentByID(tx, agentID)
		switch {
		case err != nil:
			return fault.Named(err, "room agent")
		case !isAdmin(by) && (by.Kind != room.KindPerson || by.No != a.OwnerNo):
			return fault.New(fault.Forbidden, "only the owner of %s or an admin can change who may address it", a.Name)
		case allow && a.Policy.OwnerOnly():
			return fault.New(fault.Conflict, "%s answers only its owner; first run `signalbox roomagents policy %[1]s --open`", a.Name)
		}
		if err := setAllowed(tx, b.no, a.No, allow); err != nil {
			return err
		}
		for i := 0; i < len(b.Pairs) && !allow; i++ {
			if err := s.o.Timeline.DropGuestRequests(tx, b.Pairs[i].Room.No, a.No); err != nil {
				return err
			}
		}
		return s.record(ctx, tx, by, "bridge.guests.set", b, map[string]any{"agent": a.Name, "allowed": allow})
	})
}
