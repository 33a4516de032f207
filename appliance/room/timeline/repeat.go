package timeline

import (
	"fmt"

	"signalbox/appliance/room"
	"signalbox/store"
)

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
			body := fmt.Sprintf("%s has already received %s's order, and may have acted on it or still do so. "+
				"It will not get it again, because they repeated it. It gets the new message instead.", a.Name, s.actor.Name)
			s.otherThreads = append(s.otherThreads, threadNotice{m.thread, body})
		}
	}
	return nil
}
