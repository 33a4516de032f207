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
	Sequence int64 `json:"sequence"`
	ItemNo   int64 `json:"item_no"`
}

// receipt is stored as JSON, which the next release reads too.
type receipt struct {
	Received
	RoomNo       int64  `json:"room_no"`
	ThreadNo     int64  `json:"thread_no"`
	ConnectionID string `json:"connection_id"` // empty once another host may be using the connection
	ThreadPosts  int    `json:"thread_posts"`  // by the host in the mention's thread, since it received the mention
	RoomPosts    int    `json:"room_posts"`    // the same at the top level of the room
}

// NoteReceived gives a host the receipts for mentions, including those that an earlier host had.
func (t *Timeline) NoteReceived(ctx context.Context, h Host, mentions []Received) error {
	if len(mentions) == 0 {
		return nil
	}
	return t.store.Update(ctx, "rooms.note_received", func(tx *store.Tx) error {
		receipts, err := selectReceipts(tx, h.AgentNo)
		if err != nil {
			return err
		}
		for _, m := range mentions {
			r := receipt{Received: m, ConnectionID: h.ConnectionID}
			found, err := locateReceipt(tx, &r)
			if err != nil {
				return err
			}
			receipts = withoutItem(receipts, m.ItemNo)
			if found {
				receipts = append(receipts, r)
			}
		}
		return storeReceipts(tx, h.AgentNo, receipts)
	})
}

func withoutItem(receipts []receipt, itemNo int64) []receipt {
	return slices.DeleteFunc(receipts, func(r receipt) bool { return r.ItemNo == itemNo })
}

// Receipts lists the event numbers of the mentions that a host has neither answered nor acknowledged.
func (t *Timeline) Receipts(ctx context.Context, h Host) (sequences []int64, err error) {
	err = t.store.View(ctx, func(tx store.Reader) error {
		receipts, err := selectReceipts(tx, h.AgentNo)
		for _, r := range receipts {
			if r.ConnectionID == h.ConnectionID {
				sequences = append(sequences, r.Sequence)
			}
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
		return changeReceipts(tx, h.AgentNo, func(receipts []receipt) []receipt {
			for i, r := range receipts {
				if r.ConnectionID == h.ConnectionID && slices.Contains(abandoned, r.Sequence) {
					receipts[i].ConnectionID = ""
				}
			}
			return slices.DeleteFunc(receipts, func(r receipt) bool { return slices.Contains(acknowledged, r.Sequence) })
		})
	})
}

// EndReceipts is for a host that ends its session. Those of its mentions that a post may have answered count as acknowledged.
// The others stay, because a host also ends its session when it fails or is stopped.
func (t *Timeline) EndReceipts(ctx context.Context, h Host) error {
	return t.changeHeld(ctx, h, "rooms.end_receipts", func(receipts []receipt) []receipt {
		return slices.DeleteFunc(receipts, func(r receipt) bool { return r.ConnectionID == h.ConnectionID && r.ThreadPosts+r.RoomPosts > 0 })
	})
}

// changeHeld spares the database a write if the host has no receipts.
func (t *Timeline) changeHeld(ctx context.Context, h Host, op string, change func([]receipt) []receipt) error {
	held, err := t.Receipts(ctx, h)
	if err != nil || len(held) == 0 {
		return err
	}
	return t.store.Update(ctx, op, func(tx *store.Tx) error { return changeReceipts(tx, h.AgentNo, change) })
}

// CountPost counts a host's post as the answer to one mention in its thread, or in its room if threadNo is 0. Nothing says to
// which one, so all their receipts stay until there is a post for each.
func (t *Timeline) CountPost(ctx context.Context, h Host, roomNo, threadNo int64) error {
	return t.changeHeld(ctx, h, "rooms.count_post", func(receipts []receipt) []receipt {
		return countPost(receipts, h.ConnectionID, roomNo, threadNo)
	})
}

func countPost(receipts []receipt, connectionID string, roomNo, threadNo int64) []receipt {
	inRoom := func(r receipt) bool { return r.ConnectionID == connectionID && r.RoomNo == roomNo }
	mentions, replies := map[int64]int{}, map[int64]int{} // by thread
	roomPosts := 0
	for i := range receipts {
		r := &receipts[i]
		if !inRoom(*r) {
			continue
		}
		switch threadNo {
		case 0:
			r.RoomPosts++
		case r.ThreadNo:
			r.ThreadPosts++
		}
		mentions[r.ThreadNo]++
		replies[r.ThreadNo] = max(replies[r.ThreadNo], r.ThreadPosts)
		roomPosts = max(roomPosts, r.RoomPosts)
	}
	withoutReply := 0
	for no, n := range mentions {
		withoutReply += max(0, n-replies[no])
	}
	return slices.DeleteFunc(receipts, func(r receipt) bool {
		return inRoom(r) && (replies[r.ThreadNo] >= mentions[r.ThreadNo] || roomPosts >= withoutReply)
	})
}

// forgetReceipt is for a mention whose sender has been notified in another way.
func forgetReceipt(tx *store.Tx, m queuedMention) error {
	return changeReceipts(tx, m.agentNo, func(receipts []receipt) []receipt {
		return slices.DeleteFunc(receipts, func(r receipt) bool { return r.Sequence == m.sequence })
	})
}

func hasReceipt(tx store.Reader, m queuedMention) (bool, error) {
	receipts, err := selectReceipts(tx, m.agentNo)
	return slices.ContainsFunc(receipts, func(r receipt) bool { return r.Sequence == m.sequence }), err
}

// SweepReceipts posts the notices for mentions whose host is gone and that no other host will get. It returns how many receipts
// it has removed.
func (t *Timeline) SweepReceipts(ctx context.Context, isConnected func(Host) bool) (removed int, err error) {
	var byAgent map[int64][]receipt
	err = t.store.View(ctx, func(tx store.Reader) (err error) {
		byAgent, err = selectAllReceipts(tx)
		return err
	})
	if err != nil {
		return 0, err
	}
	for agentNo, receipts := range byAgent {
		left := slices.DeleteFunc(receipts, func(r receipt) bool { return isConnected(Host{agentNo, r.ConnectionID}) })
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
	if len(receipts) == 0 {
		return nil, nil
	}
	unhandled, _, err := t.feed.Unhandled(ctx, agentNo)
	if fault.Is(err, fault.NotFound) { // the agent was deleted
		return receipts, nil
	}
	return slices.DeleteFunc(receipts, func(r receipt) bool {
		return slices.ContainsFunc(unhandled, func(m feed.Mention) bool { return m.Sequence == r.Sequence && !m.Dropped })
	}), err
}

// announceUnanswered replaces receipts with one notice in each of their threads.
func (t *Timeline) announceUnanswered(tx *store.Tx, agentNo int64, due []receipt) error {
	receipts, err := selectReceipts(tx, agentNo)
	if err != nil {
		return err
	}
	var firsts []queuedMention
	counts := map[thread]int{}
	for _, r := range due {
		if !slices.Contains(receipts, r) { // a host has answered or received it since the sweep looked
			continue
		}
		receipts = withoutItem(receipts, r.ItemNo)
		m, awaited, err := selectAwaitedMention(tx, agentNo, r.ItemNo)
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
		if err := t.postInThread(tx, m.roomNo, m.thread, NewItem{Body: unansweredNotice(m.agentName, counts[m.thread])}); err != nil {
			return err
		}
	}
	return storeReceipts(tx, agentNo, receipts)
}

func unansweredNotice(agentName string, n int) string {
	messages, them := "a message", "it"
	if n > 1 {
		messages, them = fmt.Sprintf("%d messages", n), "them"
	}
	return fmt.Sprintf("%s received %s in this thread, but then went offline or did not confirm %s. It is not known whether it handled %s. "+
		"Check that before you ask again.", agentName, messages, them, them)
}
