package bridge

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// settle rewrites a batch so that no text is ever stored that its sender has replaced or deleted in the same batch. A crash halfway
// does no harm, since the cursor moves last and the whole batch comes again.
func settle(events []chat.Event) []chat.Event {
	type version struct{ messageID, senderID string }
	lastEdit := map[version]int{}
	deleted := map[string]bool{}
	var settled []chat.Event
	for _, e := range events {
		if e.Kind == chat.Deleted {
			deleted[e.MessageID] = true
			settled = append(settled, e) // first, because a message that is known to be deleted is not posted
		}
	}
	for i, e := range events {
		if e.Kind == chat.Edited && !deleted[e.EditID] {
			v := version{e.MessageID, e.Sender.ID}
			if last, found := lastEdit[v]; !found || replaces(e, events[last]) {
				lastEdit[v] = i
			}
		}
	}
	parents := map[string]string{}
	for i, e := range events {
		last, edited := lastEdit[version{e.MessageID, e.Sender.ID}]
		_, repeated := parents[e.MessageID]
		switch {
		case e.Kind == chat.FileDeleted, e.Kind == chat.Removed, e.Kind == chat.StopReaction:
			settled = append(settled, e)
		case e.Kind == chat.Edited && edited && i == last: // the first version may be stored already
			settled = append(settled, e)
		case e.Kind == chat.Posted && !repeated:
			if edited && !isAboutLinking(e.Text) { // a link code must be used up once the channel has seen it
				edit := events[last]
				e.Text, e.Mentions, e.Age, e.WasEdited = edit.Text, edit.Mentions, edit.Age, true
			}
			if root := parents[e.ThreadID]; root != "" {
				e.ThreadID = root
			}
			parents[e.MessageID] = e.ThreadID
			settled = append(settled, e)
		}
	}
	return markFollowed(settled)
}

// markFollowed marks the approvals after which their batch goes on. What follows may take them back, in any words, and an agent
// acts on an approval at once.
func markFollowed(events []chat.Event) []chat.Event {
	goesOn := false
	for i, e := range slices.Backward(events) {
		if name, _, _ := room.ParseTyped(e.Text); e.Kind == chat.Posted && name == room.CommandApprove {
			events[i].IsFollowed = goesOn
		} else {
			goesOn = true
		}
	}
	return events
}

// replaces reports whether an edit is newer than one that was delivered before it. Slack dates edits only to the second.
func replaces(edit, earlier chat.Event) bool {
	return edit.At.After(earlier.At) || edit.At.Equal(earlier.At) && edit.Text != earlier.Text
}

// laterStop is a command such as !stop at its place in a batch.
type laterStop struct {
	*timeline.Stop
	index             int
	messageID, rootID string
	mayOvertake       bool // the room has its thread, if any, and it has not overtaken a download yet
}

// findStops reads ahead for the commands that stop agents.
func (c *connection) findStops(ctx context.Context, channelID string, events []chat.Event) (stops []laterStop, err error) {
	for i, e := range events {
		if i == 0 || e.Kind != chat.Posted || len(e.Files) > 0 || !mayBeStop(e) {
			continue
		}
		found := laterStop{index: i, messageID: e.MessageID}
		err := c.inPair(ctx, channelID, func(tx *store.Tx, p Pair) (err error) {
			a := &arrival{Event: e, c: c, pair: p}
			found.Stop, err = a.readStop(tx)
			if err != nil {
				return err
			}
			found.rootID = a.rootID
			sibling, err := selectInOutsideThread(tx, p, a.rootID)
			found.mayOvertake = e.ThreadID == "" || sibling.itemID.Valid
			return err
		})
		if err != nil {
			return nil, err
		}
		if found.Stop != nil {
			stops = append(stops, found)
		}
	}
	return stops, nil
}

// handleStopsEarly lets a batch's interrupts overtake a download. They still withhold the messages that they overtake, and are
// skipped as known when their turn comes. A reset keeps its place, because that decides which messages the agent forgets.
func (c *connection) handleStopsEarly(ctx context.Context, channelID string, events []chat.Event, stops []laterStop) error {
	for i, stop := range stops {
		if stop.Command != room.CommandInterrupt || !stop.mayOvertake {
			continue
		}
		if err := c.handle(ctx, channelID, events[stop.index], stops[i:]); err != nil {
			return err
		}
		stops[i].mayOvertake = false
	}
	return nil
}

// applyReactionsEarly lets a batch's reactions overtake its downloads.
func (c *connection) applyReactionsEarly(ctx context.Context, channelID string, events []chat.Event) error {
	for i, e := range events {
		if i == 0 || e.Kind != chat.StopReaction {
			continue
		}
		err := c.inPair(ctx, channelID, func(tx *store.Tx, p Pair) error {
			a := &arrival{Event: e, c: c, pair: p}
			if err := a.read(tx); err != nil {
				return err
			}
			return a.reactEarly(tx)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// lastCorrection is the index of the last event that may cancel or pause an order of its own batch; 0 if there is none.
func lastCorrection(events []chat.Event) (last int) {
	threads, senders := map[string]bool{}, map[string]bool{}
	for i, e := range events {
		isStop := e.Kind == chat.StopReaction || e.Kind == chat.Posted && mayBeStop(e)
		if isStop && len(threads) > 0 || e.Kind == chat.Posted && (threads[e.ThreadID] || senders[e.Sender.ID]) {
			last = i
		}
		if e.Kind == chat.Posted || e.Kind == chat.Edited {
			threads[e.MessageID], threads[cmp.Or(e.ThreadID, e.MessageID)], senders[e.Sender.ID] = true, true, true
		}
	}
	return last
}

// holdOrders marks the bridge as behind, so that no agent takes what comes from it, and reports whether it was not so already.
func (c *connection) holdOrders(ctx context.Context) (held bool, err error) {
	err = c.update(ctx, func(tx *store.Tx) error {
		behind, err := isBehind(tx, c.bridge.no)
		if held = !behind; err != nil {
			return err
		}
		return c.markBehind(tx, c.bridge, true)
	})
	return held, err
}

// mayBeStop spares most messages a transaction. A mention before the command parses only once it has the room's spelling.
func mayBeStop(e chat.Event) bool {
	return timeline.ParseStop(e.Text) != nil || len(e.Mentions) > 0 && strings.Contains(e.Text, " !")
}

// readStop returns nil unless the message is a stop that its sender may type.
func (a *arrival) readStop(tx *store.Tx) (*timeline.Stop, error) {
	if err := a.read(tx); err != nil {
		return nil, err
	}
	body, err := a.body(tx)
	stop := timeline.ParseStop(body)
	if err != nil || stop == nil || !a.mayCommand(stop.Command) {
		return nil, err
	}
	stop.By = a.actor
	stop.InThread = a.ThreadID != ""
	return stop, nil
}

// stopFromHistory applies a stop that was typed while the bridge was disabled to the runs that were held meanwhile.
func (a *arrival) stopFromHistory(tx *store.Tx, body string, threadNo int64) error {
	stop := timeline.ParseStop(body)
	if stop == nil || len(a.Files) > 0 || !a.senderMayCommand(stop.Command) {
		return nil
	}
	stop.By = a.actor
	stop.InThread = a.ThreadID != ""
	return a.c.o.Timeline.StopBridgedRuns(tx, a.cast, threadNo, stop)
}

// delay describes what happened between the writing of the event and now.
func (a *arrival) delay(now time.Time) timeline.Delay {
	d := timeline.Delay{WrittenAt: now.Add(-max(a.Age, 0))}
	for _, stop := range a.stops {
		if !stop.InThread || stop.rootID == a.rootID {
			d.Stops = append(d.Stops, stop.Stop)
		}
	}
	return d
}

// stoppedEarlier reports whether the message is a stop that has already withheld a message of its batch.
func (a *arrival) stoppedEarlier() bool {
	return slices.ContainsFunc(a.stops, func(s laterStop) bool { return s.messageID == a.MessageID && s.Applied })
}
