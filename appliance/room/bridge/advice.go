package bridge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/appliance/room/timeline"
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

// An account gets a limited number of explanations in an advicePeriod, since it may be a program that responds to each.
const (
	advicePeriod   = time.Hour
	maxGuestAdvice = 10
	maxUserAdvice  = 60
)

func (a account) adviceLimit() int {
	if a.actsAsUser {
		return maxUserAdvice
	}
	return maxGuestAdvice
}

// explainSilence says why no agent responds, unless the sender has recently read that in this thread.
func (a *arrival) explainSilence(tx *store.Tx, text string) error {
	return a.adviseOnce(tx, a.rootID, text)
}

// adviseOnce gives advice about a thread or a single message.
func (a *arrival) adviseOnce(tx *store.Tx, aboutID, text string) error {
	if a.pair.replaying || a.Sender.Bot {
		return nil
	}
	return a.c.adviseAccount(tx, a.pair, a.account, aboutID, a.rootID, text)
}

// adviseAccount replies in a thread, unless the account has recently had that advice about the same thing, or too much other.
func (c *connection) adviseAccount(tx *store.Tx, p Pair, to account, aboutID, rootID, text string) error {
	if text == "" {
		return nil
	}
	due, err := markAdvised(tx, to.no, aboutID, text, to.adviceLimit())
	if err != nil || !due {
		return err
	}
	return c.enqueue(tx, p, entry{action: actionAdvise, advice: text, rootID: rootID})
}

func (a *arrival) adviseGuest(tx *store.Tx) error {
	if a.account.barred() {
		return a.explainSilence(tx, "Agents did not act on this: your Signalbox user is not an active member of this room. Ask an admin.")
	}
	return a.explainSilence(tx, "Agents did not act on this, because you are a guest here. "+a.howToLink()+" Then ask again.")
}

// whyUnanswered explains a mention of the bridge that has addressed no agent; "" if there is nothing to explain.
func (a *arrival) whyUnanswered(p timeline.Posted) string {
	mentionsBridge := slices.ContainsFunc(a.Mentions, func(m chat.Mention) bool { return m.UserID == a.c.bridge.Account.ID })
	if !mentionsBridge || len(a.cast.Members) == 1 || len(p.Answers) > 0 || len(p.Statuses) > 0 {
		return ""
	}
	var names []string
	for _, m := range a.cast.Members {
		names = append(names, m.Agent.Name)
	}
	if len(names) == 0 {
		return "There is no agent in this room."
	}
	return "This room has several agents. Ask again and type the name of one: " + listAgents(names) + "."
}

// whomMissed warns of a mention or a reply that reaches nobody; "" if there is none.
func (a *arrival) whomMissed(ctx context.Context, p timeline.Posted) (string, error) {
	if a.passive() {
		return "", nil
	}
	outside := []string{"room", "channel", "here"}
	for _, m := range a.Mentions[:min(len(a.Mentions), maxMentions)] {
		outside = append(outside, strings.TrimPrefix(m.Text, "@"))
	}
	warnings, err := a.c.o.Timeline.Missed(ctx, p, outside)
	return strings.Join(warnings, " "), err
}

// adviseLateEdit answers an edit that no agent will act on. A guest has been told why they addressed nobody.
func (a *arrival) adviseLateEdit(tx *store.Tx, it room.Item, body string) error {
	if a.passive() || !a.account.actsAsUser && !a.welcomesGuests() {
		return nil
	}
	it.Body = body
	late, err := a.c.o.Timeline.IsLateEdit(tx, a.cast, it)
	if err != nil || !late {
		return err
	}
	return a.adviseOnce(tx, a.MessageID, "No agent starts on this edit. If you want the new text done, ask again in a new message.")
}

func listAgents(names []string) string {
	const limit = 20
	list := "`@" + strings.Join(names[:min(len(names), limit)], "`, `@") + "`"
	if len(names) > limit {
		list += fmt.Sprintf(" and %d more", len(names)-limit)
	}
	return list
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
