package bridge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

// The members of a channel need no Signalbox account, so only the channel itself can show them whether they are being read.

// farewellTimeout is short because changes to all bridges wait for it.
const farewellTimeout = 5 * time.Second

// announcePairing notifies the channel that a room has just been paired with.
func (s *Service) announcePairing(tx *store.Tx, by room.Actor, roomNo int64) error {
	p, err := selectPairOfRoom(tx, roomNo)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("`%s` paired this channel with the Signalbox room `%s`. From now on, messages and files are copied both ways and "+
		"stored in Signalbox, where the room's users and agents can read them.", oneLine(by.Name), oneLine(p.Room.Name))
	return s.enqueue(tx, p, entry{action: actionAdvise, advice: text})
}

func (s *Service) announceResumption(tx *store.Tx, b Bridge) error {
	for _, p := range b.Pairs {
		if p.Broken {
			continue
		}
		if err := s.enqueue(tx, p, entry{action: actionAdvise, advice: "The bridge to Signalbox is running again."}); err != nil {
			return err
		}
	}
	return nil
}

// sayFarewell notifies the channels of a closed connection that the bridge, as it is now, no longer serves. It bypasses the outbox,
// which is gone or paused, and gives up on a channel that it cannot reach.
func (c *connection) sayFarewell(ctx context.Context, now Bridge) {
	ctx, cancel := context.WithTimeout(ctx, farewellTimeout)
	defer cancel()
	for _, p := range c.bridge.Pairs {
		m := chat.Outgoing{Key: uuid.New(), ChannelID: p.Channel.ID, SenderName: room.Platform().Name, Text: farewell(p, now), Farewell: true}
		for again := m.Text != "" && c.service != nil; again; {
			_, err := c.service.Send(ctx, m)
			pause := retryAfter(err)
			again = pause > 0 && pause < farewellTimeout && loop.Sleep(ctx, c.o.Clock, pause)
		}
	}
}

// farewell is "" if the pair's channel is still served.
func farewell(was Pair, now Bridge) string {
	at := slices.IndexFunc(now.Pairs, func(p Pair) bool { return p.Channel.ID == was.Channel.ID })
	switch {
	case at < 0:
		return "This channel is no longer paired with Signalbox. New messages, edits and deletions are not copied in either direction."
	case now.Pairs[at].Broken:
		return "The bridge to Signalbox has stopped. Alerts do not arrive here, and what you write is not copied, " +
			"until an admin pairs the room again."
	case !now.Enabled:
		return "The bridge to Signalbox is paused, so alerts do not arrive here. What you write meanwhile is copied when it resumes, " +
			"but agents do not act on it."
	}
	return ""
}
