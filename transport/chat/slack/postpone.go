package slack

import (
	"context"
	"slices"
	"sync"

	"signalbox/appliance/room/bridge/chat"
)

// Slack wants each event acknowledged within 3 seconds, and turns off the events of an app that is too often late. A download can take
// minutes, and the events behind it must keep their order. So these are committed to the cursor as ids, and acknowledged then. After a
// crash the first catch-up fetches them.

// maxWaiting bounds the frames in memory, and the size of a cursor.
const maxWaiting = 500

// storeSlowly stores a batch with files, and postpones all events until that is done.
func (r *receiver) storeSlowly(ctx context.Context, b chat.Batch) error {
	for _, f := range r.waiting {
		if err := r.postpone(ctx, f); err != nil {
			return err
		}
	}
	var storing sync.WaitGroup
	defer storing.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stored := make(chan error, 1)
	storing.Go(func() { stored <- r.inbox.Store(ctx, b) })
	for len(r.waiting) < maxWaiting {
		select {
		case err := <-stored:
			return err
		case f := <-r.frames:
			r.waiting = append(r.waiting, &f)
			if err := r.postpone(ctx, &f); err != nil {
				return err
			}
		}
	}
	return <-stored
}

// postpone acknowledges an event that still waits. One without changes is safe to lose, since each catch-up finds what it says.
func (r *receiver) postpone(ctx context.Context, f *frame) error {
	if f.EnvelopeID == "" || f.acknowledged {
		return nil
	}
	for _, postponed := range r.changesIn(&f.Payload.Event) {
		postponed.envelopeID = f.EnvelopeID
		c := r.cursors[postponed.channelID]
		c.Postponed = append(c.Postponed, postponed)
		if err := r.saveCursor(ctx, chat.Batch{ChannelID: postponed.channelID}); err != nil {
			return err
		}
	}
	f.acknowledge()
	return nil
}

// forgetPostponed does not save the cursors, since fetching a change again does no harm.
func (r *receiver) forgetPostponed(envelopeID string) {
	for _, c := range r.cursors {
		c.Postponed = slices.DeleteFunc(c.Postponed, func(p change) bool { return p.envelopeID == envelopeID })
	}
}

// isLeftOver reports whether a postponed change is from an earlier call of Receive.
func (c change) isLeftOver() bool { return c.envelopeID == "" }

// resume extends a catch-up to the posts, edits and reactions that were left over, and returns the other changes.
func (r *receiver) resume(c *cursor, from *reading) (events []chat.Event) {
	for _, p := range c.Postponed {
		switch {
		case !p.isLeftOver():
		case p.Kind == chat.StopReaction:
			from.threads = append(from.threads, p.ID)
		case !p.hasContent():
			events = append(events, r.bareEvent(p))
		default:
			from.include(p)
			if r.self.now.Sub(timeOf(p.ID)) <= minRetention { // it may have been stored, and deleted since
				from.watched = append(from.watched, delivered{p.ID, p.Thread, p.User})
			}
		}
	}
	return events
}
