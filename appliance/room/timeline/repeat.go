package timeline

import (
	"fmt"

	"signalbox/appliance/room"
	"signalbox/store"
)

// While a bridge is cut off, nothing answers in its channel, so people send their order again. They want it done once.

// withholdResent removes the agents with a runner that have a delayed order already, and returns a notice for each.
func (s *scene) withholdResent(tx *store.Tx, it room.Item, addressed map[int64]bool) (notices []reply, err error) {
	if s.writtenAt.IsZero() || it.Attachments != nil {
		return nil, nil
	}
	for i := range s.cast.Members {
		a := &s.cast.Members[i].Agent
		if !addressed[a.No] {
			continue
		}
		first, err := selectResent(tx, it, a.No, s.writtenAt)
		found, err := store.Found(err)
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		if err := dateRuns(tx, first.itemNo, s.writtenAt); err != nil { // or it could expire although its repeat is recent
			return nil, err
		}
		delete(addressed, a.No)
		body := fmt.Sprintf("%s takes this order only once: it repeats one that %s had no answer to yet. "+
			"To run it twice, send it again now.", a.Name, s.actor.Name)
		notices = append(notices, reply{body: body, short: "already have the order", stops: s.elsewhere([]Run{first})})
	}
	return notices, nil
}

// closeRepeated lets an order replace the same one that an MCP host has received and not confirmed. That host may have died, which is
// why people ask again, and the next one would then get both.
func (s *scene) closeRepeated(tx *store.Tx, it room.Item, addressed map[int64]bool) error {
	if it.SenderKind != room.KindPerson || it.Attachments != nil {
		return nil
	}
	for i := range s.cast.Members {
		a := &s.cast.Members[i].Agent
		if !addressed[a.No] {
			continue
		}
		repeated, err := selectRepeatedMentions(tx, it, a.No)
		if err != nil {
			return err
		}
		for _, m := range repeated {
			if err := closeDelivered(tx, m); err != nil {
				return err
			}
			body := fmt.Sprintf(notAgainNotice, a.Name, s.actor.Name, "repeated it") + " It gets the new message instead."
			s.otherThreads = append(s.otherThreads, threadNotice{m.thread, body})
		}
	}
	return nil
}
