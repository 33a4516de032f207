package account

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// PasswordLink makes a link by which a person chooses a new password, in place of earlier ones. Its maker could use it too,
// so it is Forbidden to whoever has less than that person.
func (s *Service) PasswordLink(ctx context.Context, who access.Principal, person uuid.UUID, dropFactor bool) (Link, error) {
	return s.passwordLink(ctx, who, person, dropFactor, resetAge)
}

func (s *Service) passwordLink(ctx context.Context, who access.Principal, person uuid.UUID, dropFactor bool, age time.Duration) (l Link, err error) {
	if err := s.p.People.PasswordsAllowed(); err != nil {
		return l, err
	}
	err = s.p.Store.Update(ctx, "make password link", func(tx *store.Tx) error {
		p, err := identity.PersonByID(tx, person)
		if fault.Is(err, fault.NotFound) {
			return fault.New(fault.NotFound, "person not found")
		}
		if err != nil {
			return err
		}
		if err := mayReset(tx, who, p); err != nil {
			return err
		}
		l = Link{Purpose: ForPassword, Email: p.Email, DropsFactor: dropFactor, MadeBy: who.ID}
		if err := deleteLinksLike(tx, l); err != nil {
			return err
		}
		if l, err = makeLink(tx, l, age); err != nil {
			return err
		}
		return s.record(actingAs(ctx, who), tx, who.ID, audit.Done("person.password_link.created", "person", p.ID),
			map[string]any{"name": p.Name, "reset_two_factor": dropFactor})
	})
	return l, err
}

// ResetPassword uses a link of purpose ForPassword, which ends the person's sessions and other such links. factor is the second
// factor, if the link needs one.
func (s *Service) ResetPassword(ctx context.Context, code, password, factor secret.Text) (Entry, error) {
	if _, err := s.Open(ctx, code); err != nil { // before a stranger gets anything hashed
		return Entry{}, err
	}
	hash, err := s.p.People.HashPassword(ctx, password)
	if err != nil {
		return Entry{}, err
	}
	return s.redeem(ctx, code, factor, ForPassword, func(tx *store.Tx, l Link) (Entry, error) {
		err := s.p.People.StorePassword(ctx, tx, l.Person.Actor(), l.Person, hash)
		if err == nil && l.DropsFactor {
			err = s.dropFactor(ctx, tx, l.MadeBy, l.Person)
		}
		if err != nil {
			return Entry{}, err
		}
		return s.beginFor(ctx, tx, l.Person)
	})
}

// Mailer sends one mail through the server of an e-mail channel, and stores nothing of it.
type Mailer interface {
	Mail(ctx context.Context, projectNo int64, channel uuid.UUID, setBy, to, subject, text string) error
}

const (
	maxWaitingResets = 64
	maxOpenResets    = 3 // of one person: bounds the mails that strangers can have sent in an hour
)

type resetRequest struct {
	email string
	from  room.Origin
}

// mailChannel is an enabled e-mail channel.
type mailChannel struct {
	projectNo int64
	id        uuid.UUID
	setBy     string // id of the principal that gave its settings
}

// resetChannel finds the oldest channel whose settings come from an admin of everything. Whoever names the mail server can
// read the links, so any other channel would let the admin of one project take every account.
func (s *Service) resetChannel(tx store.Reader) (mailChannel, error) {
	all, err := mailChannels(tx)
	if err != nil {
		return mailChannel{}, err
	}
	for _, c := range all {
		who, err := access.PrincipalByID(tx, c.setBy)
		if err != nil && !refused(err) {
			return c, err
		}
		if err == nil && hasEverything(who) && s.p.ConsoleURL != "" && s.Passwords() {
			return c, nil
		}
	}
	return mailChannel{}, fault.New(fault.NotFound, "no channel for reset mails")
}

// MailsResets reports whether RequestReset has a way to send mail.
func (s *Service) MailsResets(ctx context.Context) (bool, error) {
	return store.Found(s.p.Store.View(ctx, func(tx store.Reader) error {
		_, err := s.resetChannel(tx)
		return err
	}))
}

// RequestReset has a password link mailed, if somebody signs in with the address. It only queues the request, so neither its
// answer nor its duration tells whether anybody does. A restart forgets the queue.
func (s *Service) RequestReset(ctx context.Context, email string) error {
	email, err := identity.CleanEmail(email)
	if err != nil {
		return err
	}
	select {
	case s.resets <- resetRequest{email, room.OriginOf(ctx)}:
		return nil
	default:
		return &fault.Error{Code: fault.RateLimited, Msg: "too many requests, try again in a minute", Retry: time.Minute}
	}
}

// SendResets serves RequestReset until the context ends.
func (s *Service) SendResets(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case r := <-s.resets:
			if err := s.sendReset(room.WithOrigin(ctx, r.from), r.email); err != nil && !refused(err) && ctx.Err() == nil {
				s.p.Trouble("mail password link", err)
			}
		}
	}
}

const resetMail = `Someone asked to reset the Signalbox password for %s.

Choose a new password here. The link works once, for one hour:

%s

If that wasn't you, ignore this email. Your password stays the same.
`

func (s *Service) sendReset(ctx context.Context, email string) error {
	var l Link
	var via mailChannel
	err := s.p.Store.Update(ctx, "make password link", func(tx *store.Tx) error {
		p, err := identity.PersonByEmail(tx, email)
		// A person without a password was never meant to sign in.
		if err != nil || !p.HasPassword || p.DisabledAt != nil || p.Kind != room.PersonOrdinary {
			return err
		}
		if via, err = s.resetChannel(tx); err != nil {
			return err
		}
		if open, err := countPasswordLinks(tx, email); err != nil || open >= maxOpenResets {
			return err
		}
		if l, err = makeLink(tx, Link{Purpose: ForPassword, Email: email, MadeBy: via.setBy}, mailedAge); err != nil {
			return err
		}
		return s.record(ctx, tx, "", audit.Done("person.password_link.requested", "person", p.ID), map[string]any{"name": p.Name, "channel_id": via.id})
	})
	if err != nil || l.Code.IsZero() {
		return err
	}
	return s.p.Mailer.Mail(ctx, via.projectNo, via.id, via.setBy, email, "Reset your Signalbox password",
		fmt.Sprintf(resetMail, email, s.p.ConsoleURL+l.Path()))
}
