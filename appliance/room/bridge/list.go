package bridge

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// List returns all bridges to an admin. Others get the pairs of the rooms that they may know of, without URLs and errors.
func (s *Service) List(ctx context.Context, by room.Actor) (out []Bridge, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		all, err := selectBridges(tx)
		for _, b := range all {
			b.Status = s.status(b)
			if b.Agents, err = selectAgents(tx, by, b.no); err != nil {
				return err
			}
			if err := b.restrictTo(tx, by); err != nil {
				return err
			}
			if isAdmin(by) || len(b.Pairs) > 0 {
				out = append(out, b)
			}
		}
		return err
	})
	return out, err
}

func (b *Bridge) restrictTo(tx store.Reader, by room.Actor) error {
	if isAdmin(by) {
		return nil
	}
	pairs := b.Pairs
	b.Pairs, b.URL, b.Error = nil, "", ""
	for _, p := range pairs {
		visible, err := room.RoomVisible(tx, by, p.Room.ID)
		if err != nil {
			return err
		}
		if visible {
			p.Error = ""
			b.Pairs = append(b.Pairs, p)
		}
	}
	return nil
}

// Get returns one bridge of List.
func (s *Service) Get(ctx context.Context, by room.Actor, id uuid.UUID) (Bridge, error) {
	all, err := s.List(ctx, by)
	if err != nil {
		return Bridge{}, err
	}
	return find(all, id)
}

func find(all []Bridge, id uuid.UUID) (Bridge, error) {
	i := slices.IndexFunc(all, func(b Bridge) bool { return b.ID == id })
	if i < 0 {
		return Bridge{}, fault.New(fault.NotFound, "bridge not found")
	}
	return all[i], nil
}

func (s *Service) status(b Bridge) Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !b.Enabled:
		return Disabled
	case len(b.Pairs) == 0:
		return Idle
	case !s.running:
		return Stopped
	case b.IsFailing():
		return Failing
	case s.connected[b.no] == b.revision:
		return Connected
	}
	return Connecting
}

// IsFailing reports whether a bridge should work, and its connection or one of its pairs does not.
func (b *Bridge) IsFailing() bool {
	return b.Enabled && slices.ContainsFunc(b.Pairs, func(p Pair) bool { return p.Error != "" || b.Error != "" })
}

// All returns the bridges with their pairs and errors. The caller checks permissions.
func All(tx store.Reader) ([]Bridge, error) { return selectBridges(tx) }
