package bridge

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/directory"
	"signalbox/store"
)

// Pair bridges a room from now on; neither side gets the other's history. Pairing the room of a broken pair again, with
// any channel, resumes it with its backlog.
func (s *Service) Pair(ctx context.Context, by room.Actor, id, roomID uuid.UUID, channelName string) (Bridge, error) {
	if !isAdmin(by) {
		return Bridge{}, errNotAdmin
	}
	b, err := s.Get(ctx, by, id)
	if err != nil {
		return Bridge{}, err
	}
	err = s.o.Store.View(ctx, func(tx store.Reader) error { return checkPairing(tx, by, b, roomID, channelName) })
	if err != nil {
		return Bridge{}, err
	}
	service, err := s.open(b)
	if err != nil {
		return Bridge{}, err
	}
	channel, err := join(ctx, service, channelName)
	if err != nil {
		return Bridge{}, err
	}
	missed, err := s.fetchCorrections(ctx, service, b, roomID, channel.ID)
	if err != nil {
		return Bridge{}, err
	}
	err = s.change(ctx, id, func(tx *store.Tx, b Bridge) error { return s.storePair(ctx, tx, by, b, roomID, channel, missed) })
	if err != nil {
		return Bridge{}, err
	}
	return s.getPaired(ctx, by, id, channel)
}

// getPaired is Get with the warning about a channel that was just joined.
func (s *Service) getPaired(ctx context.Context, by room.Actor, id uuid.UUID, channel chat.Channel) (Bridge, error) {
	b, err := s.Get(ctx, by, id)
	for i, p := range b.Pairs {
		if p.Channel.ID == channel.ID {
			b.Pairs[i].Warning = deletionWarning(channel)
		}
	}
	return b, err
}

func deletionWarning(channel chat.Channel) string {
	if channel.CannotDelete == "" {
		return ""
	}
	return fmt.Sprintf("A message that was written in %s stays there if it is deleted in Signalbox. %s", channel.Name, channel.CannotDelete)
}

func join(ctx context.Context, service chat.Service, name string) (chat.Channel, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	channel, err := service.Join(ctx, strings.TrimSpace(name))
	channel.Name = oneLine(cmp.Or(channel.Name, channel.ID))
	return channel, invalid("channel", err)
}

func pairable(tx store.Reader, by room.Actor, id uuid.UUID) (room.Room, error) {
	if id == uuid.Nil {
		return room.Room{}, fault.Field("room_id", "is required")
	}
	r, err := directory.Readable(tx, by, id)
	switch {
	case err != nil:
	case r.ArchivedAt != nil:
		err = fault.Field("room_id", "room %q is archived; unarchive it first", r.Name)
	case r.InternalOnly:
		err = fault.Field("room_id", "room %q is internal_only, so it cannot be bridged", r.Name)
	case r.Chat || r.Channel == room.ChannelDirect:
		err = fault.Field("room_id", "%q is a chat; only rooms can be bridged", r.Name)
	}
	return r, err
}

func checkPairing(tx store.Reader, by room.Actor, b Bridge, roomID uuid.UUID, channel string) error {
	r, err := pairable(tx, by, roomID)
	switch {
	case err != nil:
		return err
	case strings.TrimSpace(channel) == "":
		return fault.Field("channel", "is required")
	case r.Bridged() && r.Bridge.ID != b.ID:
		return errPaired(r.Name, r.Bridge.Channel)
	}
	return nil
}

func errPaired(roomName, channel string) error {
	return fault.New(fault.Conflict, "room %q is already paired with %s; unpair it first", roomName, channel)
}

func (s *Service) storePair(ctx context.Context, tx *store.Tx, by room.Actor, b Bridge, roomID uuid.UUID, channel chat.Channel,
	missed corrections) error {
	r, err := pairable(tx, by, roomID)
	if err != nil {
		return err
	}
	old, err := existingPair(tx, b, r.No, channel.ID)
	if err != nil || old != nil && !old.Broken {
		return err
	}
	if channel.Private {
		if err := s.o.Rooms.RestrictJoining(ctx, tx, by, roomID); err != nil {
			return err
		}
	}
	notice := fmt.Sprintf("%s paired this room with %s on %s. Its members can read what is posted here from now on.",
		by.Name, channel.Name, s.o.Adapters[b.Kind].Title)
	switch {
	case old == nil:
	case old.Channel.ID == channel.ID:
		notice = repairNotice(s.o.Adapters[b.Kind].Title, missed)
		if err := s.applyCorrections(ctx, tx, b, *old, missed); err != nil {
			return err
		}
	default:
		notice = fmt.Sprintf("%s moved the bridge to %s. Messages that were waiting in Signalbox are sent there. "+
			"What people wrote in %[2]s before this pairing did not arrive and must be sent again. "+
			"Edits and deletions no longer reach the old channel, and those made there since the pair broke are missing here. %[3]s",
			by.Name, channel.Name, howToDelete)
		if err := movePair(tx, old.no, channel.ID); err != nil {
			return err
		}
	}
	// Before the pair, because the channel of a new pair gets its own announcement.
	if err := s.o.Timeline.Notice(tx, r.No, strings.TrimSpace(notice+" "+deletionWarning(channel))); err != nil {
		return err
	}
	if err := putPair(tx, b.no, r.No, channel); err != nil {
		return err
	}
	if old == nil || old.Channel.ID != channel.ID {
		if err := s.announcePairing(tx, by, r.No); err != nil {
			return err
		}
	}
	if err := s.save(tx, b); err != nil {
		return err
	}
	return s.record(ctx, tx, by, "bridge.paired", b, map[string]any{"room_id": r.ID, "channel": channel.ID})
}

// existingPair returns the room's pair if it has this channel or is broken, and an error if the room or channel is in another.
func existingPair(tx store.Reader, b Bridge, roomNo int64, channelID string) (found *Pair, err error) {
	all, err := selectBridges(tx)
	for _, other := range all {
		for _, p := range other.Pairs {
			sameRoom := p.Room.No == roomNo
			sameChannel := other.Kind == b.Kind && other.URL == b.URL && p.Channel.ID == channelID
			if sameRoom && other.ID == b.ID && (sameChannel || p.Broken) {
				found = &p
			} else if sameRoom || sameChannel {
				return nil, errPaired(p.Room.Name, p.Channel.Name)
			}
		}
	}
	return found, err
}

// Unpair ends a pair and drops its outbox. The room is notified of both.
func (s *Service) Unpair(ctx context.Context, by room.Actor, id, roomID uuid.UUID) error {
	if !isAdmin(by) {
		return errNotAdmin
	}
	return s.change(ctx, id, func(tx *store.Tx, b Bridge) error {
		for _, p := range b.Pairs {
			if p.Room.ID != roomID {
				continue
			}
			if err := s.removePair(tx, by, b, p); err != nil {
				return err
			}
			return s.record(ctx, tx, by, "bridge.unpaired", b, map[string]any{"room_id": roomID, "channel": p.Channel.ID})
		}
		return fault.New(fault.NotFound, "bridge %s is not paired with that room", b.Name)
	})
}

func (s *Service) removePair(tx *store.Tx, by room.Actor, b Bridge, p Pair) error {
	if err := deletePair(tx, p); err != nil {
		return err
	}
	if !p.Broken && (b.behind || s.awaitsCheck(b.no)) {
		if err := s.o.Timeline.DropBridgedRuns(tx, p.Room.No, "the room was unpaired"); err != nil {
			return err
		}
	}
	notice := fmt.Sprintf("%s unpaired this room from %s.", by.Name, p.Channel.Name)
	if p.Waiting > 0 {
		notice += " " + human.Plural(p.Waiting, "message or change was", "messages or changes were") + " still waiting and will not be sent."
	}
	if err := s.o.Timeline.Notice(tx, p.Room.No, notice); err != nil {
		return err
	}
	return s.save(tx, b)
}

// Exposure is what the members of a channel can learn once a room is paired with it.
type Exposure struct {
	Room          room.Ref
	Grants        []Grant
	Notifications []string // channels that post in the room, as "project/name"
	Sentences     []string // all of it, for people
}

// Grant is something that an agent of the room reads and may quote.
type Grant struct {
	Agent   string
	Project string // "": the archive
}

// Preview contacts nobody. It refuses a room that cannot be paired.
func (s *Service) Preview(ctx context.Context, by room.Actor, roomID uuid.UUID) (e Exposure, err error) {
	if !isAdmin(by) {
		return e, errNotAdmin
	}
	var paired bool
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		r, err := pairable(tx, by, roomID)
		if err != nil {
			return err
		}
		e.Room, paired = r.Ref(), r.Bridged()
		if e.Grants, err = selectGrants(tx, r.No); err != nil {
			return err
		}
		e.Notifications, err = s.o.Notifications(tx, r.ID)
		return err
	})
	e.Sentences = []string{fmt.Sprintf("Everyone who can read the channel, now or later, can read all new messages and files in %s, "+
		"without a Signalbox account. So can the chat service.", e.Room.Name)}
	for _, g := range e.Grants {
		what := "the archive's jobs and file names"
		if g.Project != "" {
			what = "tasks, arguments and errors of project " + g.Project
		}
		e.Sentences = append(e.Sentences, fmt.Sprintf("Answers and proposals of %s can quote %s.", g.Agent, what))
	}
	for _, name := range e.Notifications {
		e.Sentences = append(e.Sentences, fmt.Sprintf("Notification channel %s posts alerts here, with task names and errors.", name))
	}
	e.Sentences = append(e.Sentences, "Earlier messages are not copied, but agents can quote them and the room's documents.")
	if paired {
		e.Sentences = append(e.Sentences, "The exception is the backlog of the room's present pair, which the channel gets too.")
	}
	return e, err
}
