package bridge

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// The room and the channel each have their own members, so whoever is shut out on one side goes on reading on the other.

// handleRemoval drops the queued orders of an account that was removed from the channel. If it is that of a member here, it notifies
// the room, and with it the channel.
func (a *arrival) handleRemoval(tx *store.Tx) error {
	if err := a.skip(tx); err != nil {
		return err
	}
	if err := a.c.o.Timeline.DropRequestsFromAccount(tx, a.pair.Room.No, a.Sender.ID); err != nil || !a.account.actsAsUser {
		return err
	}
	notice := fmt.Sprintf("%s is no longer in %s on %s, but can still read this room in Signalbox. "+
		"To end that, run: signalbox rooms remove %s --person %s", a.account.userName, a.pair.Channel.Name, a.c.title, a.pair.Room.ID, a.actor.ID)
	return a.c.o.Timeline.Notice(tx, a.pair.Room.No, notice)
}

// ChannelWarnings name the channels in which a disabled user may go on reading: those of their rooms, and of the bridges at which
// they have linked an account.
func (s *Service) ChannelWarnings(ctx context.Context, by room.Actor, user room.Person) (warnings []string, err error) {
	var hidden bool
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		channels, err := selectChannelsOf(tx, user.No)
		for _, c := range channels {
			visible, err := room.RoomVisible(tx, by, c.roomID)
			if err != nil {
				return err
			}
			if !visible {
				hidden = true
				continue
			}
			if !isAdmin(by) { // others do not see links
				c.accounts = ""
			}
			warnings = append(warnings, c.warning(user.Name, s.o.Adapters[c.kind].Title))
		}
		return err
	})
	if hidden {
		warnings = append(warnings, user.Name+" may go on reading private rooms in their chat channels. Ask an admin of rooms to check that.")
	}
	return warnings, err
}

// userChannel is a paired channel that a user may be in.
type userChannel struct {
	roomID               uuid.UUID
	roomName, name, kind string
	accounts             string // that the user has linked
}

func (c userChannel) warning(user, service string) string {
	who := "them"
	if c.accounts != "" {
		who = oneLine(c.accounts)
	}
	return fmt.Sprintf("If %s is in %s on %s, they can still read the room %s there. Remove %s from that channel too.",
		user, c.name, service, c.roomName, who)
}
