package identity

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/store"
)

// The addresses of the two people the server makes itself. Nobody receives mail there.
const (
	OperatorEmail  = "operator@localhost"
	BootstrapEmail = "bootstrap@localhost"
)

// peoplePage is how many people one snapshot reads.
const peoplePage = 500

// NewPerson asks for a person.
type NewPerson struct {
	Name, Email string
	Password    secret.Text // empty: the person cannot sign in until one is set
	Role        room.Role   // "": user

	ByRoomInvitation bool
}

// CreatePerson makes a person. Only an admin may. Invalid for a bad field, Conflict when the e-mail address is taken.
func (d *Identity) CreatePerson(ctx context.Context, by room.Actor, n NewPerson) (room.Person, error) {
	if err := adminOnly(by); err != nil {
		return room.Person{}, err
	}
	p, err := n.person()
	if err != nil {
		return room.Person{}, err
	}
	var s Secrets
	if !n.Password.IsZero() {
		if s.PasswordHash, err = d.HashPassword(ctx, n.Password); err != nil {
			return room.Person{}, err
		}
	}
	err = d.st.Update(ctx, "create person", func(tx *store.Tx) error { return d.insertPerson(ctx, tx, by, &p, s) })
	if err != nil {
		return room.Person{}, err
	}
	return p, nil
}

// person checks the fields and gives the person an id.
func (n NewPerson) person() (room.Person, error) {
	p := room.Person{ID: room.NewID(), Kind: room.PersonOrdinary, Name: strings.TrimSpace(n.Name), Role: cmp.Or(n.Role, room.RoleUser),
		ByRoomInvitation: n.ByRoomInvitation}
	err := checkLine("name", p.Name, 1, maxName)
	if err == nil {
		p.Email, err = newEmail(n.Email)
	}
	if err == nil {
		err = checkRole(p.Role)
	}
	return p, err
}

// StorePerson is CreatePerson for somebody who chooses their own name, in the transaction of a caller who has checked the right
// to it, with a hash from HashPassword.
func (d *Identity) StorePerson(ctx context.Context, tx *store.Tx, n NewPerson, hash string) (room.Person, error) {
	p, err := n.person()
	if err == nil && (p.Email == OperatorEmail || p.Email == BootstrapEmail) {
		err = fault.Field("email", "is one that Signalbox keeps for itself")
	}
	if err == nil {
		err = checkOwnName(tx, p)
	}
	if err == nil {
		err = d.insertPerson(ctx, tx, p.Actor(), &p, Secrets{PasswordHash: hash})
	}
	return p, err
}

// standsForOthers matches an e-mail address, an id or its beginning, and the names that the server gives.
var standsForOthers = regexp.MustCompile(`(?i)@|^([0-9a-f-]{8,}|local|operator|bootstrap)$`)

// checkOwnName keeps a newcomer from getting what is meant for another: roles and places in rooms are given by name, e-mail
// address or id.
func checkOwnName(tx store.Reader, p room.Person) error {
	if standsForOthers.MatchString(p.Name) && !strings.EqualFold(p.Name, p.Email) {
		return fault.Field("name", "looks like an e-mail address, an id or a built-in name; choose another name")
	}
	for after := int64(0); ; {
		page, err := listPeople(tx, after, peoplePage)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, other := range page {
			if strings.EqualFold(other.Name, p.Name) {
				return fault.Field("name", "is taken; add your last name, or choose another name")
			}
			after = other.No
		}
	}
}

// insertPerson stores a person and its audit row.
func (d *Identity) insertPerson(ctx context.Context, tx *store.Tx, by room.Actor, p *room.Person, s Secrets) error {
	p.CreatedAt, p.UpdatedAt = tx.Now(), tx.Now()
	s.SessionsAfter, p.HasPassword = tx.Now(), s.PasswordHash != ""
	var err error
	if p.No, err = insertPerson(tx, *p, s); fault.Is(err, fault.Conflict) {
		return fault.Wrap(fault.Conflict, err, "a person with this address exists already").At("email")
	}
	if err != nil {
		return err
	}
	return d.record(ctx, tx, by, "person.created", "person", p.ID,
		map[string]any{"kind": p.Kind, "role": p.Role, "name": p.Name})
}

// Operator returns the person that whoever holds the admin socket or an operator API key speaks as, and makes it when it
// is not there yet: an admin who cannot sign in until given a password.
func (d *Identity) Operator(ctx context.Context) (room.Person, error) {
	p, err := store.Get(ctx, d.st, OperatorIn)
	if !fault.Is(err, fault.NotFound) {
		return p, err
	}
	err = d.st.Update(ctx, "create operator", func(tx *store.Tx) (err error) {
		p, err = d.ensurePerson(ctx, tx, room.PersonOperator)
		return err
	})
	return p, err
}

// OperatorIn is Operator within a transaction, once that person exists.
func OperatorIn(tx store.Reader) (room.Person, error) { return personOfKind(tx, room.PersonOperator) }

// ensurePerson returns one of the people the server makes itself, making it when it is not there.
func (d *Identity) ensurePerson(ctx context.Context, tx *store.Tx, kind room.PersonKind) (room.Person, error) {
	p, err := personOfKind(tx, kind)
	if !fault.Is(err, fault.NotFound) {
		return p, err
	}
	// Neither is an admin: their agents would be too (rooms A.6), and make themselves at home in every private room.
	p = room.Person{ID: room.NewID(), Kind: kind, Name: "Operator", Email: OperatorEmail, Role: room.RoleUser}
	if kind == room.PersonBootstrap {
		p.Name, p.Email = "Bootstrap", BootstrapEmail
	}
	return p, d.insertPerson(ctx, tx, room.Platform(), &p, Secrets{})
}

// Person finds a person by its id.
func (d *Identity) Person(ctx context.Context, id uuid.UUID) (room.Person, error) {
	p, err := store.Get(ctx, d.st, func(tx store.Reader) (room.Person, error) { return PersonByID(tx, id) })
	return p, fault.Named(err, "person")
}

// People returns everybody in the order they were made.
func (d *Identity) People(ctx context.Context) ([]room.Person, error) {
	out := []room.Person{}
	for after := int64(0); ; {
		page, err := store.Get(ctx, d.st, func(tx store.Reader) ([]room.Person, error) { return listPeople(tx, after, peoplePage) })
		if err != nil {
			return nil, err
		}
		out = append(out, page...)
		if len(page) < peoplePage {
			return out, nil
		}
		after = page[len(page)-1].No
	}
}

// PersonNamed finds a person by id, by e-mail address, or by a name that only one has. NotFound when there is none,
// Conflict when the name is not unique.
func (d *Identity) PersonNamed(ctx context.Context, text string) (p room.Person, err error) {
	err = d.st.View(ctx, func(tx store.Reader) error {
		if id, bad := uuid.Parse(text); bad == nil {
			p, err = PersonByID(tx, id)
			return err
		}
		if email, bad := CleanEmail(text); bad == nil {
			p, _, err = personSecrets(tx, email)
			return err
		}
		found, err := PeopleNamed(tx, text, 2)
		switch {
		case err != nil:
			return err
		case len(found) == 0:
			return fault.New(fault.NotFound, "person not found")
		case len(found) > 1:
			return fault.New(fault.Conflict, "several people are called %q: use the e-mail address or the id", text)
		}
		p = found[0]
		return nil
	})
	return p, fault.Named(err, "person")
}

// SetPassword gives a person a password, which voids every cookie of that person. An admin or the person itself may.
func (d *Identity) SetPassword(ctx context.Context, by room.Actor, id uuid.UUID, password secret.Text) error {
	if !by.Admin && (by.Kind != room.KindPerson || by.ID != id) {
		return fault.New(fault.Forbidden, "only an admin sets somebody else's password")
	}
	hash, err := d.HashPassword(ctx, password)
	if err != nil {
		return err
	}
	return d.changePerson(ctx, "set password", id, func(tx *store.Tx, p *room.Person) error {
		if err := d.mayActAs(ctx, tx, by, id); err != nil {
			return err
		}
		return d.StorePassword(ctx, tx, by, *p, hash)
	})
}

// StorePassword is SetPassword in the transaction of a caller who has checked the right to it, with a hash from HashPassword.
func (d *Identity) StorePassword(ctx context.Context, tx *store.Tx, by room.Actor, p room.Person, hash string) error {
	if err := setPersonPassword(tx, p.No, hash); err != nil {
		return err
	}
	if err := d.endSessions(tx, &p); err != nil {
		return err
	}
	return d.record(ctx, tx, by, "person.password.set", "person", p.ID, map[string]any{"name": p.Name})
}

// changePerson runs fn on a person inside a transaction.
func (d *Identity) changePerson(ctx context.Context, op string, id uuid.UUID, fn func(*store.Tx, *room.Person) error) error {
	return d.st.Update(ctx, op, func(tx *store.Tx) error {
		p, err := PersonByID(tx, id)
		if err != nil {
			return fault.Named(err, "person")
		}
		return fn(tx, &p)
	})
}

// updatePerson stores a person whose rights changed; what was cached of its agents is dropped.
func (d *Identity) updatePerson(tx *store.Tx, p *room.Person) error {
	p.UpdatedAt = tx.Now()
	tx.Hint(d.cache.clear)
	return updatePerson(tx, *p)
}

// mayActAs keeps whoever opens a way into an account from gaining rights by it.
func (d *Identity) mayActAs(ctx context.Context, tx store.Reader, by room.Actor, person uuid.UUID) error {
	if d.opts.MayActAs == nil || by.Kind == room.KindPlatform {
		return nil
	}
	return d.opts.MayActAs(tx, cmp.Or(room.OriginOf(ctx).Principal, by.ParticipantID()), person)
}

func adminOnly(by room.Actor) error {
	if !by.Admin {
		return fault.New(fault.Forbidden, "only an admin may do this")
	}
	return nil
}
