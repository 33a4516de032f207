package timeline

import (
	"fmt"
	"slices"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// A Switch client has no orders to cancel. What waits for it are the mentions among its retained events.

// queuedMention is a retained message that addresses an agent.
type queuedMention struct {
	agentNo, sequence, roomNo int64
	itemNo, orderNo           int64 // of the event, and what its sender wrote
	agentName                 string
	thread                    thread
	senderKind                room.ActorKind
	senderNo                  int64
	byEdit                    bool // the event is that of the notice of an edit
	delivered                 bool
	answered                  bool // the agent has since posted in its thread
}

// coveredMentions lists by agent the open mentions in the conversation of a stop, or in its whole room.
func (t *Timeline) coveredMentions(tx store.Reader, s *scene) (map[int64][]queuedMention, error) {
	all, err := selectMentions(tx, s.cast.Room.No, s.conversationNo())
	byAgent := map[int64][]queuedMention{}
	for _, m := range all {
		m.delivered = m.delivered || t.presence.Delivered(m.agentNo, m.sequence)
		if !m.delivered || !m.answered {
			byAgent[m.agentNo] = append(byAgent[m.agentNo], m)
		}
	}
	return byAgent, err
}

// withdraw takes back those of an agent's mentions that no client has got, and reports whether there were any, and any others.
func (t *Timeline) withdraw(tx *store.Tx, s *scene, o *outcome, a *room.Agent, mentions []queuedMention) (withdrawn, received bool, err error) {
	if !mayStop(s.cast, s.actor, a.No) {
		return false, false, nil
	}
	var threads []thread
	counts, total := map[thread]int{}, 0
	for _, m := range mentions {
		if m.delivered {
			received = true
			if err := closeDelivered(tx, m); err != nil {
				return false, false, err
			}
			continue
		}
		if err := t.withdrawMention(tx, m); err != nil {
			return false, false, err
		}
		if counts[m.thread] == 0 {
			threads = append(threads, m.thread)
		}
		counts[m.thread]++
		total++
	}
	if total == 0 {
		return false, received, nil
	}
	o.replies = append(o.replies, reply{body: withdrawnNotice(s.actor, a, total), short: "had queued messages withdrawn"})
	if s.coversAllThreads() {
		for _, root := range threads {
			o.elsewhere = append(o.elsewhere, threadNotice{root, withdrawnNotice(s.actor, a, counts[root])})
		}
	}
	return true, received, nil
}

// withdrawMention takes back a mention that counts as undelivered.
func (t *Timeline) withdrawMention(tx *store.Tx, m queuedMention) error {
	return t.feed.Withdraw(tx, m.agentNo, m.sequence)
}

// closeDelivered keeps MCP hosts from a mention that a client has got, even if the server dies before it has saved that.
func closeDelivered(tx *store.Tx, m queuedMention) error {
	return feed.MarkHandled(tx, m.agentNo, []int64{m.sequence})
}

// withdrawOwn carries out stopUnnamed for the sender's mentions in the whole room. It commands no client, because that
// may be working for somebody else.
func (t *Timeline) withdrawOwn(tx *store.Tx, s scene, o *outcome) error {
	s.root = thread{}
	covered, err := t.coveredMentions(tx, &s)
	if err != nil {
		return err
	}
	for i := range s.cast.Members {
		a := &s.cast.Members[i].Agent
		own := slices.DeleteFunc(covered[a.No], func(m queuedMention) bool { return m.senderKind != s.actor.Kind || m.senderNo != s.actor.No })
		_, received, err := t.withdraw(tx, &s, o, a, own)
		if err != nil {
			return err
		}
		if received {
			o.replies = append(o.replies, receivedReply(a))
		}
	}
	return nil
}

// mentionNotice words the withdrawal of n mentions of one agent in one thread, of which m is the first.
type mentionNotice func(m queuedMention, n int) string

func notDeliveredNotice(reason string) mentionNotice {
	return func(m queuedMention, _ int) string { return m.agentName + " did not get this message: " + reason }
}

// withdrawUndelivered takes back those of the mentions that no client has got, with one notice for each agent and thread.
func (t *Timeline) withdrawUndelivered(tx *store.Tx, mentions []queuedMention, notice mentionNotice) error {
	type agentThread struct{ agentNo, threadNo int64 }
	counts := map[agentThread]int{}
	var firsts []queuedMention
	for _, m := range mentions {
		if m.delivered || t.presence.Delivered(m.agentNo, m.sequence) {
			continue
		}
		if err := t.withdrawMention(tx, m); err != nil {
			return err
		}
		key := agentThread{m.agentNo, m.thread.no}
		if counts[key] == 0 {
			firsts = append(firsts, m)
		}
		counts[key]++
	}
	for _, m := range firsts {
		body := notice(m, counts[agentThread{m.agentNo, m.thread.no}])
		if err := t.postInThread(tx, m.roomNo, m.thread, body); err != nil {
			return err
		}
	}
	return nil
}

// announceExpired takes back a bridge's word that a message is queued, once in each thread. It runs in the transaction that removes
// the events, so no mention is announced twice.
func (t *Timeline) announceExpired(tx *store.Tx, agentNo, through int64) error {
	mentions, err := selectBridgedMentions(tx, agentNo, through)
	if err != nil {
		return err
	}
	announced := map[thread]bool{}
	for _, m := range mentions {
		if m.delivered || m.answered || announced[m.thread] || t.presence.Delivered(agentNo, m.sequence) {
			continue
		}
		announced[m.thread] = true
		if err := t.postInThread(tx, m.roomNo, m.thread, m.agentName+" "+expiredNotice); err != nil {
			return err
		}
	}
	return nil
}

func withdrawnNotice(by room.Actor, a *room.Agent, n int) string {
	them := "them"
	if n == 1 {
		them = "it"
	}
	return fmt.Sprintf("%s withdrew %s before %s got %s. Mention it again to continue.", by.Name, human.Count(n, "queued message"), a.Name, them)
}

func receivedReply(a *room.Agent) reply {
	return reply{body: a.Name + " has already received the message, and may still act on it.", short: "have already received the message"}
}
