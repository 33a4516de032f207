package bridge

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

// setupTimeout bounds each call to a service for which an admin waits.
const setupTimeout = 20 * time.Second

var errNotAdmin = fault.New(fault.Forbidden, "only an admin can manage bridges")

func isAdmin(by room.Actor) bool { return by.Admin && !by.PublicOnly && by.Kind != room.KindAgent }

// NewBridge describes a bridge, and optionally its first pair.
type NewBridge struct {
	Name        string // "": the kind
	Kind, URL   string
	Credentials Credentials
	RoomID      uuid.UUID
	Channel     string
}

// Create checks the credentials and joins the channel before it stores anything.
func (s *Service) Create(ctx context.Context, by room.Actor, n NewBridge) (Bridge, error) {
	if !isAdmin(by) {
		return Bridge{}, errNotAdmin
	}
	b := Bridge{ID: uuid.New(), Name: cmp.Or(n.Name, n.Kind), Kind: n.Kind, URL: strings.TrimRight(n.URL, "/"), Enabled: true}
	pairs := n.RoomID != uuid.Nil || n.Channel != ""
	err := s.o.Store.View(ctx, func(tx store.Reader) error {
		if err := s.check(tx, b); err != nil || !pairs {
			return err
		}
		return checkPairing(tx, by, b, n.RoomID, n.Channel)
	})
	if err != nil {
		return Bridge{}, err
	}
	service, err := s.signIn(ctx, &b, n.Credentials)
	if err != nil {
		return Bridge{}, err
	}
	var channel chat.Channel
	if pairs {
		if channel, err = join(ctx, service, n.Channel); err != nil {
			return Bridge{}, err
		}
	}
	err = s.o.Store.Update(ctx, "create bridge", func(tx *store.Tx) (err error) {
		if err := s.check(tx, b); err != nil {
			return err
		}
		if b.no, err = insertBridge(tx, b); err != nil {
			return err
		}
		if err := s.record(ctx, tx, by, "bridge.created", b, map[string]any{"account": b.Account.ID}); err != nil || !pairs {
			return err
		}
		return s.storePair(ctx, tx, by, b, n.RoomID, channel, corrections{})
	})
	if err != nil {
		return Bridge{}, err
	}
	return s.getPaired(ctx, by, b.ID, channel)
}

func (s *Service) adapter(kind string) (Adapter, error) {
	a, ok := s.o.Adapters[kind]
	if !ok {
		return a, fault.Field("kind", "must be %s", strings.Join(slices.Sorted(maps.Keys(s.o.Adapters)), " or "))
	}
	return a, nil
}

func (s *Service) check(tx store.Reader, b Bridge) error {
	if _, err := s.adapter(b.Kind); err != nil {
		return err
	}
	if err := room.ValidName("name", b.Name); err != nil {
		return err
	}
	u, err := url.Parse(b.URL)
	if err != nil || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return fault.Field("url", "must be a URL without user, password, query or fragment")
	}
	others, err := selectBridges(tx)
	for _, other := range others {
		switch {
		case other.ID == b.ID:
		case other.Name == b.Name:
			return fault.New(fault.Conflict, "a bridge named %s exists; pair the room with it, or choose another name", b.Name)
		case other.Kind == b.Kind && other.URL == b.URL && other.Account.ID == b.Account.ID:
			return fault.New(fault.Conflict, "bridge %s already uses this account; pair the room with it", other.Name)
		}
	}
	return err
}

// signIn checks credentials, and sets the bridge's account and sealed tokens.
func (s *Service) signIn(ctx context.Context, b *Bridge, c Credentials) (chat.Service, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	adapter := s.o.Adapters[b.Kind]
	if c.User != "" || !c.Password.IsZero() {
		switch {
		case adapter.Login == nil:
			return nil, fault.Field("password", "%s takes only tokens", adapter.Title)
		case c.User == "" || c.Password.IsZero() || !c.Token.IsZero():
			return nil, fault.Field("password", "give either a user and a password, or a token")
		}
		token, err := adapter.Login(ctx, b.URL, c.User, c.Password.Reveal())
		if err != nil {
			return nil, invalid("password", err)
		}
		c.Token = secret.NewText(token)
	}
	if c.Token.IsZero() {
		return nil, fault.Field("token", "is required")
	}
	s.seal(b, c)
	service, err := s.open(*b)
	if err == nil {
		b.Account, err = service.Identify(ctx)
	}
	return service, invalid("token", err)
}

// invalid blames a field for an adapter's error, unless that names one itself.
func invalid(field string, err error) error {
	if err == nil || fault.Is(err, fault.Invalid) {
		return err
	}
	rule := describe(err)
	named, rest, _ := strings.Cut(rule, ": ")
	if named == "url" || named == field {
		field, rule = named, rest
	}
	return fault.Field(field, "%s", rule)
}

// Change leaves alone what is nil.
type Change struct {
	Name        *string
	Enabled     *bool        // while it is off, messages wait on both sides
	Credentials *Credentials // of the same account; a token that is left out stays
}

// Update keeps cursors and outboxes.
func (s *Service) Update(ctx context.Context, by room.Actor, id uuid.UUID, c Change) (Bridge, error) {
	if !isAdmin(by) {
		return Bridge{}, errNotAdmin
	}
	renewed, err := s.Get(ctx, by, id)
	if err == nil && c.Credentials != nil {
		err = s.renew(ctx, &renewed, *c.Credentials)
	}
	if err != nil {
		return Bridge{}, err
	}
	err = s.change(ctx, id, func(tx *store.Tx, b Bridge) error {
		if c.Name != nil {
			b.Name = *c.Name
		}
		if c.Enabled != nil && *c.Enabled && !b.Enabled {
			if err := s.announceResumption(tx, b); err != nil {
				return err
			}
		}
		if c.Enabled != nil {
			b.Enabled = *c.Enabled
		}
		if c.Credentials != nil {
			b.sealed = renewed.sealed
		}
		if err := s.check(tx, b); err != nil {
			return err
		}
		if err := s.save(tx, b); err != nil {
			return err
		}
		return s.record(ctx, tx, by, "bridge.updated", b, map[string]any{"enabled": b.Enabled, "signed_in_again": c.Credentials != nil})
	})
	if err != nil {
		return Bridge{}, err
	}
	return s.Get(ctx, by, id)
}

func (s *Service) renew(ctx context.Context, b *Bridge, c Credentials) error {
	old, _, _ := s.unseal(*b) // unreadable tokens must all be given again
	if c.Token.IsZero() && c.Password.IsZero() {
		c.Token = old.Token
	}
	if c.AppToken.IsZero() {
		c.AppToken = old.AppToken
	}
	account := b.Account.ID
	_, err := s.signIn(ctx, b, c)
	if err == nil && b.Account.ID != account {
		return fault.Field("token", "must belong to %s, not %s; another account needs a new bridge", account, b.Account.ID)
	}
	return err
}

// Delete removes a bridge with its pairs and links. Messages stay on both sides.
func (s *Service) Delete(ctx context.Context, by room.Actor, id uuid.UUID) error {
	if !isAdmin(by) {
		return errNotAdmin
	}
	return s.change(ctx, id, func(tx *store.Tx, b Bridge) error {
		for _, p := range b.Pairs {
			if err := s.removePair(tx, by, b, p); err != nil {
				return err
			}
		}
		if err := deleteBridge(tx, b.no); err != nil {
			return err
		}
		return s.record(ctx, tx, by, "bridge.deleted", b, nil)
	})
}

func (s *Service) change(ctx context.Context, id uuid.UUID, apply func(*store.Tx, Bridge) error) error {
	return s.o.Store.Update(ctx, "change bridge", func(tx *store.Tx) error {
		all, err := selectBridges(tx)
		if err != nil {
			return err
		}
		b, err := find(all, id)
		if err != nil {
			return err
		}
		return apply(tx, b)
	})
}

// save stores a bridge and has it reconnect.
func (s *Service) save(tx *store.Tx, b Bridge) error {
	s.wake(tx, room.BridgesKey{})
	if err := updateBridge(tx, b); err != nil {
		return err
	}
	return s.reportBehind(tx, b) // a disabled bridge is behind
}

func (s *Service) record(ctx context.Context, tx *store.Tx, by room.Actor, action string, b Bridge, more map[string]any) error {
	who := cmp.Or(room.OriginOf(ctx).Principal, by.ParticipantID())
	metadata := map[string]any{"name": b.Name, "kind": b.Kind}
	maps.Copy(metadata, more)
	return room.Audit(ctx, tx, s.o.Audit, who, audit.Done(action, "bridge", b.ID), metadata)
}
