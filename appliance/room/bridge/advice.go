package bridge

import (
	"context"
	"fmt"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/store"
)

// advise replies in the channel only.
func (a *arrival) advise(tx *store.Tx, text string) error {
	if a.pair.replaying || a.Sender.Bot {
		return nil
	}
	return a.c.enqueue(tx, a.pair, entry{action: actionAdvise, advice: text, rootID: a.rootID})
}

func (a *arrival) howToLink() string {
	return fmt.Sprintf("To link your %s account, open [Bridges in the console](%s/bridges).", a.c.title, a.c.o.ConsoleURL)
}

// adviseGuest explains once why agents do not respond.
func (a *arrival) adviseGuest(tx *store.Tx) error {
	if a.pair.replaying {
		return nil
	}
	first, err := markAdvised(tx, a.pair.Room.No, a.account.no)
	switch {
	case err != nil || !first:
		return err
	case a.account.barred():
		return a.advise(tx, "Agents did not act on this: your Signalbox user is not an active member of this room. Ask an admin.")
	}
	return a.advise(tx, "Agents did not act on this, because you are a guest here. "+a.howToLink()+" Then ask again.")
}

func (a *arrival) refuseArchived(tx *store.Tx) error {
	if err := a.skip(tx); err != nil || a.pair.replaying || a.Sender.Bot {
		return err
	}
	first, err := noteArchived(tx, a.pair.no)
	if err != nil || !first {
		return err
	}
	return a.advise(tx, "The Signalbox room is archived. Messages from this channel are not copied until it is unarchived.")
}

// skip records a message as handled without relaying it.
func (a *arrival) skip(tx *store.Tx) error {
	return putMessage(tx, a.pair, message{id: a.MessageID, rootID: a.rootID, authorID: a.Sender.ID})
}

// unquoted removes the code formatting that copying a command can bring along.
func unquoted(text string) string { return strings.Trim(text, "` \n") }

func isAboutLinking(text string) bool {
	name, _, _ := room.ParseTyped(unquoted(text))
	return name == "link" || name == "unlink" || linkCode.MatchString(text)
}

// link handles !link and !unlink. History can unlink, which a restore would otherwise undo, but it cannot link.
func (a *arrival) link(ctx context.Context, tx *store.Tx) error {
	if err := a.skip(tx); err != nil {
		return err
	}
	name, _, _ := room.ParseTyped(unquoted(a.Text))
	if name == "unlink" {
		return a.unlink(ctx, tx)
	}
	hash := secret.RoomKeyHash(strings.ToLower(linkCode.FindString(a.Text)))
	reply := "That is not a valid link code, or it has expired or been used. Confirm only your own account. " + a.howToLink()
	// A code that is merely quoted claims nothing.
	isClaim := name == "link" || unquoted(a.Text) == linkCode.FindString(a.Text)
	if a.account.userID.Valid {
		reply = "Your account is already linked. Send `!unlink` first to link it to another user."
	} else if isClaim && !a.passive() {
		user, err := claimCode(tx, a.pair.bridgeNo, a.account.no, hash)
		if err == nil {
			reply = fmt.Sprintf("To link `%s` to the Signalbox user `%s`, [confirm it in the console](%s/bridges). "+
				"If you are not that user, send `!unlink` now.", oneLine(a.Sender.ID), oneLine(user), a.c.o.ConsoleURL)
		} else if !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if err := deleteUnclaimedCode(tx, hash); err != nil { // the channel has seen it
		return err
	}
	return a.advise(tx, reply)
}

func (a *arrival) unlink(ctx context.Context, tx *store.Tx) error {
	if a.account.userDisabled { // as a plain guest they could address more agents
		return a.advise(tx, "Your Signalbox user is disabled, so only an admin can unlink your account.")
	}
	if err := setLink(tx, a.account.no, 0); err != nil {
		return err
	}
	if err := a.advise(tx, "Your account is not linked any more."); err != nil || !a.account.userID.Valid {
		return err
	}
	user := room.Actor{Kind: room.KindPerson, ID: a.account.userID.UUID}
	return a.c.record(ctx, tx, user, "bridge.link.removed", a.c.bridge, map[string]any{"account": a.Sender.ID, "user_id": user.ID})
}
