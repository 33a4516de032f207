package bridge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room/bridge/chat"
	"signalbox/store"
)

// correctionsTimeout is short because an admin waits for the response to the pairing.
const correctionsTimeout = 8 * time.Second

const howToDelete = "To delete a message here, choose Delete on it, or run: signalbox rooms delete-message MESSAGE"

// corrections are the deletions and edits that a pair missed while it was broken.
type corrections struct {
	events  []chat.Event
	current map[string]chat.Event // what the channel shows instead of a deleted edit, by the edit's id
	fetched bool                  // the service gave all that it can
}

// fetchCorrections finds none unless the room has a broken pair with this channel. A failure of the service is no error, since it
// would keep the pair broken. The notice reports it instead.
func (s *Service) fetchCorrections(ctx context.Context, service chat.Service, b Bridge, roomID uuid.UUID, channelID string) (corrections, error) {
	at := slices.IndexFunc(b.Pairs, func(p Pair) bool { return p.Broken && p.Room.ID == roomID && p.Channel.ID == channelID })
	corrector, ok := service.(chat.Corrector)
	if at < 0 || !ok {
		return corrections{}, nil
	}
	p := b.Pairs[at]
	limited, cancel := context.WithTimeout(ctx, correctionsTimeout)
	defer cancel()
	events, err := corrector.Corrections(limited, chat.Subscription{ChannelID: channelID, Cursor: p.Channel.Cursor})
	found := corrections{current: map[string]chat.Event{}, fetched: err == nil}
	deletedEdits, err := s.keepNew(ctx, p, settle(events), &found)
	editDeleter, ok := service.(chat.EditDeleter)
	if err != nil || !ok {
		return found, err
	}
	// Reading the history may have used up its time, and without the earlier text a placeholder replaces the message.
	limited, cancel = context.WithTimeout(ctx, correctionsTimeout)
	defer cancel()
	for _, edit := range deletedEdits {
		current, err := editDeleter.Current(limited, channelID, edit.rootID)
		if err == nil {
			found.current[edit.id] = current
		}
	}
	return found, nil
}

// keepNew adds the events that concern a known message and have not been handled, and returns the edits that they delete.
func (s *Service) keepNew(ctx context.Context, p Pair, events []chat.Event, found *corrections) (deletedEdits []message, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		for _, e := range events {
			m, err := selectMessage(tx, p, e.MessageID)
			if err != nil {
				return err
			}
			edit, err := selectMessage(tx, p, e.EditID)
			if err != nil {
				return err
			}
			if m.id == "" || m.deleted || edit.id != "" {
				continue
			}
			found.events = append(found.events, e)
			if e.Kind == chat.Deleted && m.part == editPart {
				deletedEdits = append(deletedEdits, m)
			}
		}
		return nil
	})
	return deletedEdits, err
}

// applyCorrections runs in the transaction that repairs the pair, so that a crash cannot leave it repaired without them.
func (s *Service) applyCorrections(ctx context.Context, tx *store.Tx, b Bridge, p Pair, missed corrections) error {
	c := &connection{Service: s, bridge: b, title: s.o.Adapters[b.Kind].Title}
	p.replaying = true // an old edit must not address an agent
	for _, e := range missed.events {
		a := &arrival{Event: e, c: c, pair: p}
		err := a.read(tx)
		switch {
		case err != nil:
		case e.Kind == chat.Edited:
			_, err = a.edit(tx)
		case a.deletesEdit():
			err = a.revertEdit(tx, p, missed.current[e.MessageID])
		case e.Kind == chat.Deleted:
			err = a.delete(ctx, tx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// repairNotice always warns, because no service says whether it has shown everything.
func repairNotice(service string, missed corrections) string {
	outcome := fmt.Sprintf("could not be fetched from %s, so they may be missing", service)
	if missed.fetched {
		outcome = fmt.Sprintf("were applied only as far as %s shows them, so some may be missing", service)
	}
	return "The bridge was repaired. Messages posted in the channel while it was broken are missing here and must be sent again. " +
		"Deletions and edits made meanwhile " + outcome + ". " + howToDelete
}
