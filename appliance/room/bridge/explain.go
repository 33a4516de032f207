package bridge

import (
	"context"
	"fmt"
	"time"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Explanation says what became of an item at its room's bridge.
type Explanation struct {
	Code      string   // not_bridged, not_sent, received, sent, waiting or rejected
	Sentences []string // the last one sums it up
}

func (x *Explanation) say(code, format string, args ...any) {
	x.Code = code
	x.Sentences = append(x.Sentences, fmt.Sprintf(format, args...))
}

// Explain is for a caller who may read the item.
func (s *Service) Explain(ctx context.Context, by room.Actor, it room.Item) (x Explanation, err error) {
	bridges, err := s.List(ctx, by)
	for _, b := range bridges {
		for _, p := range b.Pairs {
			if p.Room.No == it.RoomNo {
				err = s.o.Store.View(ctx, func(tx store.Reader) error { return x.read(tx, b, p, it) })
				return x, err
			}
		}
	}
	x.say("not_bridged", "The room is not bridged.")
	return x, err
}

func (x *Explanation) read(tx store.Reader, b Bridge, p Pair, it room.Item) error {
	copies, err := selectCopies(tx, p, it.No)
	if err != nil {
		return err
	}
	for _, m := range copies {
		x.addCopy(p.Channel.Name, m)
	}
	waits, err := timeline.WaitsForBridge(tx, it.No)
	if err != nil {
		return err
	}
	if waits {
		x.say("received", "No run starts for it until the bridge has caught up, since it may have been corrected in %s.", p.Channel.Name)
	}
	entries, err := selectEntries(tx, it.No)
	for _, e := range entries {
		if e.rejection != "" {
			x.say("rejected", "Bridge %s could not send %s to %s: %s.", b.Name, e.subject(), p.Channel.Name, e.rejection)
			continue
		}
		ahead, err := countAhead(tx, p.no, e.no)
		if err != nil {
			return err
		}
		state := string(b.Status)
		if p.Error != "" {
			state += ": " + p.Error
		}
		x.say("waiting", "Waiting to send %s to %s, behind %s. Bridge %s is %s.", e.subject(), p.Channel.Name,
			human.Count(ahead, "other"), b.Name, state)
	}
	switch {
	case x.Code != "":
	case timeline.IsRepetition(it):
		x.say("not_sent", "It repeats a notification for an agent, so it is not sent to %s again.", p.Channel.Name)
	case staysInside(it):
		x.say("not_sent", "Joins and a card's interim notices are not sent to %s.", p.Channel.Name)
	case it.Deleted():
		x.say("not_sent", "It was deleted without having been sent to %s.", p.Channel.Name)
	case it.IsNotice():
		x.say("not_sent", "It was posted before the room was paired with %s, or was outdated before it could be sent.", p.Channel.Name)
	default:
		x.say("not_sent", "It was posted before the room was paired with %s, so it is not sent.", p.Channel.Name)
	}
	return err
}

func (x *Explanation) addCopy(channel string, m message) {
	at := m.createdAt.UTC().Format(time.RFC3339)
	switch {
	case m.history:
		x.say("received", "It was fetched from the history of %s at %s, so it addressed no agent.", channel, at)
	case m.authorID != "":
		x.say("received", "It came from %s in %s at %s.", oneLine(m.authorID), channel, at)
	default:
		x.say("sent", "Sent %s to %s at %s, as %s.", entry{part: m.part}.subject(), channel, at, oneLine(m.id))
	}
	if m.deleted {
		x.say(x.Code, "It has been deleted in %s.", channel)
	}
}

func (e entry) subject() string {
	switch {
	case e.action == actionEdit:
		return "an edit"
	case e.action == actionDelete:
		return "the deletion"
	case e.part > 0:
		return fmt.Sprintf("file %d", e.part)
	}
	return "the text"
}
