package account

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// Purpose says what a link does.
type Purpose string

// The purposes of links.
const (
	ForLocal      Purpose = "local"      // signs in as the machine's administrator
	ForPassword   Purpose = "password"   // lets a person choose a password
	ForInvitation Purpose = "invitation" // gives a role, and an account if there is none
	forSecondStep Purpose = "second_step"
)

// How long links work.
const (
	localLinkAge  = 15 * time.Minute
	resetAge      = 24 * time.Hour
	mailedAge     = time.Hour
	invitationAge = 7 * 24 * time.Hour
	secondStepAge = 10 * time.Minute
)

// Link is a code that works once.
type Link struct {
	ID      uuid.UUID
	Purpose Purpose
	Code    secret.Text // known only when the link is made
	Email   string      // whom it is for
	Person  room.Person // who has that address, when the link is opened; zero: nobody
	// NeedsFactor is set when a link is opened that works only with its person's second factor.
	NeedsFactor bool
	// DropsFactor has a password link turn off two-factor authentication.
	DropsFactor bool
	Role        access.Role // that an invitation gives; "": none
	ProjectID   *uuid.UUID  // where; nil: in all projects
	Project     string      // its slug
	RoomID      uuid.UUID   // that an invitation leads into, or uuid.Nil
	Room        string      // its name
	Guest       bool        // an account that the invitation creates is a guest's
	MadeBy      string      // id of a principal
	CreatedAt   time.Time
	ExpiresAt   time.Time

	projectNo  int64
	identityNo int64     // that passed the first step; 0: a password did
	since      time.Time // as of identity.Proof
	maker      access.Principal
	host       room.Actor // the maker in rooms
}

// Path is the link below the console's address. The code stands behind #, so it reaches no log and no Referer.
func (l Link) Path() string { return "/in#" + l.Code.Reveal() }

// Maker is the name of who made a link that was opened or listed.
func (l Link) Maker() string { return l.maker.Name }

var errLinkGone = fault.New(fault.Gone, "this link has expired or was already used")

func makeLink(tx *store.Tx, l Link, age time.Duration) (Link, error) {
	l.ID, l.Code, l.CreatedAt, l.ExpiresAt = uuid.New(), secret.NewText(strings.ToLower(rand.Text())), tx.Now(), tx.Now().Add(age)
	return l, insertLink(tx, l, digest(l.Code.Reveal()))
}

// openLink finds a link that still works.
func openLink(tx store.Reader, code secret.Text, purposes ...Purpose) (Link, error) {
	l, err := linkByCode(tx, digest(input.Code(code.Reveal())))
	if err == nil {
		err = l.check(tx)
	}
	if refused(err) || err == nil && !slices.Contains(purposes, l.Purpose) {
		return Link{}, errLinkGone
	}
	if err == nil && !l.DropsFactor {
		_, l.NeedsFactor, err = factorOf(tx, l.Person.No)
	}
	return l, err
}

// check reads the link's person and maker, and refuses it unless the maker could make it now.
func (l *Link) check(tx store.Reader) (err error) {
	if l.maker, err = access.PrincipalByID(tx, l.MadeBy); err != nil || l.Purpose == ForLocal {
		return err
	}
	if l.Person, err = identity.PersonByEmail(tx, l.Email); store.NoRowIsZero(err) != nil {
		return err
	}
	if l.Purpose == ForInvitation {
		if err := mayInvite(l.maker, *l); err != nil {
			return err
		}
		return l.checkRoom(tx)
	}
	if _, err := identity.StillProved(tx, l.Person.ID, l.since); err != nil || l.Purpose == forSecondStep {
		return err
	}
	return mayReset(tx, l.maker, l.Person)
}

// Open tells what a link is for, without using it up. Gone when it does not work, for whatever reason.
func (s *Service) Open(ctx context.Context, code secret.Text) (Link, error) {
	return store.Get(ctx, s.p.Store, func(tx store.Reader) (Link, error) {
		return openLink(tx, code, ForLocal, ForPassword, ForInvitation)
	})
}

// redeem uses a link up, unless fn fails. The second factor of the link's person is checked first.
func (s *Service) redeem(ctx context.Context, code, factor secret.Text, purpose Purpose, fn func(*store.Tx, Link) (Entry, error)) (Entry, error) {
	field := FactorField
	if purpose == forSecondStep {
		field = "code"
	}
	var l Link
	return s.withSecondFactor(ctx, "use link", field, factor, func(tx *store.Tx) (_ room.Person, err error) {
		if l, err = openLink(tx, code, purpose); !l.NeedsFactor {
			return room.Person{}, err
		}
		return l.Person, err
	}, func(tx *store.Tx) (Entry, error) {
		if err := deleteLink(tx, l.ID); err != nil {
			return Entry{}, err
		}
		return fn(tx, l)
	})
}
