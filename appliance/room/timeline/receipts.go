package timeline

import (
	"context"
	"fmt"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// A mention that counts as handled is never delivered again, but that does not show that anybody worked on it. So each mention
// that an MCP host receives gets a receipt, which stays until the host has answered or acknowledged it. If the host is gone and
// the mention cannot come again, the receipt becomes a notice to the sender (rooms G.3).

// Host is an MCP host, known by its connection.
type Host struct {
	AgentNo      int64
	ConnectionID string
}

// Received is a mention that was returned to a host.
type Received struct {
	Sequence int64
	ItemNo   int64
}

// receipt is a row of room_receipts, with the room and thread of its message.
type receipt struct {
	Host
	Received
	roomNo, threadNo       int64
	threadPosts, roomPosts int
}

// NoteReceived gives a host the receipts for mentions, including those that an earlier host had. Their senders get a notice, since
// the work may now be done twice.
func (t *Timeline) NoteReceived(ctx context.Context, h Host, mentions []Received) error {
	if len(mentions) == 0 {
		return nil
	}
	return t.store.Update(ctx, "rooms.note_received", func(tx *store.Tx) error {
		var again []int64
		for _, m := range mentions {
			isTakenOver, err := hasReceiptOfOtherHost(tx, h, m)
			if err != nil {
				return err
			}
			if isTakenOver {
				again = append(again, m.ItemNo)
			}
			if err := putReceipt(tx, h, m); err != nil {
				return err
			}
		}
		return t.announceToSenders(tx, h.AgentNo, again, redeliveredNotice)
	})
}

// Receipts lists the event numbers of the mentions that a host has neither answered nor acknowledged.
func (t *Timeline) Receipts(ctx context.Context, h Host) (sequences []int64, err error) {
	err = t.store.View(ctx, func(tx store.Reader) error {
		receipts, err := selectReceipts(tx, h)
		for _, r := range receipts {
			sequences = append(sequences, r.Sequence)
		}
		return err
	})
	return sequences, err
}

// SettleReceipts removes the receipts that a host has acknowledged. Those that it has abandoned stay, but no longer belong to it.
func (t *Timeline) SettleReceipts(ctx context.Context, h Host, acknowledged, abandoned []int64) error {
	if len(acknowledged)+len(abandoned) == 0 {
		return nil
	}
	return t.store.Update(ctx, "rooms.settle_receipts", func(tx *store.Tx) error {
		for _, sequence := range abandoned {
			if err := abandonReceipt(tx, h, sequence); err != nil {
				return err
			}
		}
		for _, sequence := range acknowledged {
			if err := deleteReceipt(tx, h.AgentNo, sequence); err != nil {
				return err
			}
		}
		return nil
	})
}

// EndReceipts is for a host that ends its session. Those of its mentions that a post may have answered count as acknowledged.
// The others stay, because a host also ends its session when it fails or is stopped.
func (t *Timeline) EndReceipts(ctx context.Context, h Host) error {
	return t.changeHeld(ctx, h, "rooms.end_receipts", func(tx *store.Tx) error { return deleteReceiptsWithPosts(tx, h) })
}

// changeHeld spares the database a write if the host has no receipts.
func (t *Timeline) changeHeld(ctx context.Context, h Host, op string, change func(*store.Tx) error) error {
	held, err := t.Receipts(ctx, h)
	if err != nil || len(held) == 0 {
		return err
	}
	return t.store.Update(ctx, op, change)
}

// CountPost counts a host's post as the answer to one mention in its thread, or in its room if threadNo is 0. Nothing says to
// which one, so all their receipts stay until there is a post for each.
func (t *Timeline) CountPost(ctx context.Context, h Host, roomNo, threadNo int64) error {
	return t.changeHeld(ctx, h, "rooms.count_post", func(tx *store.Tx) error {
		if err := addPost(tx, h, roomNo, threadNo); err != nil {
			return err
		}
		receipts, err := selectReceipts(tx, h)
		if err != nil {
			return err
		}
		inRoom := slices.DeleteFunc(receipts, func(r receipt) bool { return r.roomNo != roomNo })
		for _, r := range answeredReceipts(inRoom) {
			if err := deleteReceipt(tx, r.AgentNo, r.Sequence); err != nil {
				return err
			}
		}
		return nil
	})
}

// answeredReceipts picks those of a host's receipts in one room for which there are enough posts.
func answeredReceipts(receipts []receipt) []receipt {
	mentions, replies := map[int64]int{}, map[int64]int{} // by thread
	roomPosts := 0
	for _, r := range receipts {
		mentions[r.threadNo]++
		replies[r.threadNo] = max(replies[r.threadNo], r.threadPosts)
		roomPosts = max(roomPosts, r.roomPosts)
	}
	withoutReply := 0
	for no, n := range mentions {
		withoutReply += max(0, n-replies[no])
	}
	if roomPosts >= withoutReply {
		return receipts
	}
	return slices.DeleteFunc(receipts, func(r receipt) bool { return replies[r.threadNo] < mentions[r.threadNo] })
}

// forgetReceipt is for a mention whose sender has been notified in another way.
func forgetReceipt(tx *store.Tx, m queuedMention) error {
	return deleteReceipt(tx, m.agentNo, m.sequence)
}

// SweepReceipts posts the notices for mentions whose host is gone and that no other host will get. It returns how many receipts
// it has removed.
func (t *Timeline) SweepReceipts(ctx context.Context, isConnected func(Host) bool) (removed int, err error) {
	var receipts []receipt
	err = t.store.View(ctx, func(tx store.Reader) (err error) {
		receipts, err = selectAllReceipts(tx)
		return err
	})
	if err != nil {
		return 0, err
	}
	leftByAgent := map[int64][]receipt{}
	for _, r := range receipts {
		if !isConnected(r.Host) {
			leftByAgent[r.AgentNo] = append(leftByAgent[r.AgentNo], r)
		}
	}
	for agentNo, left := range leftByAgent {
		due, err := t.withoutPending(ctx, agentNo, left)
		if err != nil {
			return removed, err
		}
		if len(due) == 0 {
			continue
		}
		err = t.store.Update(ctx, "rooms.announce_unanswered", func(tx *store.Tx) error { return t.announceUnanswered(tx, agentNo, due) })
		if err != nil {
			return removed, err
		}
		removed += len(due)
	}
	return removed, nil
}

// withoutPending leaves out the mentions that the next host would get. A sender who repeated one of those would have it done twice.
func (t *Timeline) withoutPending(ctx context.Context, agentNo int64, receipts []receipt) ([]receipt, error) {
	unhandled, _, err := t.feed.Unhandled(ctx, agentNo)
	if fault.Is(err, fault.NotFound) { // the agent has just been deleted, and its receipts with it
		return nil, nil
	}
	return slices.DeleteFunc(receipts, func(r receipt) bool {
		return slices.ContainsFunc(unhandled, func(m feed.Mention) bool { return m.Sequence == r.Sequence && !m.Dropped })
	}), err
}

// announceUnanswered replaces receipts with one notice in each of their threads.
func (t *Timeline) announceUnanswered(tx *store.Tx, agentNo int64, due []receipt) error {
	var items []int64
	for _, r := range due {
		deleted, err := deleteUnchangedReceipt(tx, r)
		if err != nil {
			return err
		}
		if deleted { // else a host has answered or received it since the sweep read it
			items = append(items, r.ItemNo)
		}
	}
	return t.announceToSenders(tx, agentNo, items, unansweredNotice)
}

// announceToSenders posts one notice in each thread where some of the items await the agent's answer.
func (t *Timeline) announceToSenders(tx *store.Tx, agentNo int64, items []int64, notice func(agentName string, n int) string) error {
	var firsts []queuedMention
	counts := map[thread]int{}
	for _, itemNo := range items {
		m, awaited, err := selectAwaitedMention(tx, agentNo, itemNo)
		if err != nil {
			return err
		}
		if !awaited {
			continue
		}
		if counts[m.thread] == 0 {
			firsts = append(firsts, m)
		}
		counts[m.thread]++
	}
	for _, m := range firsts {
		if err := t.postInThread(tx, m.roomNo, m.thread, notice(m.agentName, counts[m.thread])); err != nil {
			return err
		}
	}
	return nil
}

func countMessages(n int) (messages, them string) {
	if n > 1 {
		return fmt.Sprintf("%d messages", n), "them"
	}
	return "a message", "it"
}

func redeliveredNotice(agentName string, n int) string {
	messages, them := countMessages(n)
	return fmt.Sprintf("%s did not confirm %s in this thread, so Signalbox has delivered %s again. Some of the work may be done twice.",
		agentName, messages, them)
}

func unansweredNotice(agentName string, n int) string {
	messages, them := countMessages(n)
	return fmt.Sprintf("%s received %s in this thread, but then went offline or did not confirm %s. It is not known whether it handled %s. "+
		"Check that before you ask again.", agentName, messages, them, them)
}
