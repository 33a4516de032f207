package roommcp

import (
	"context"
	"slices"

	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/operation"
)

const redeliveryNotice = "the events in redelivered were returned before and have no reply: skip them if you have dealt with them"

// settle applies what a call shows to the mentions of earlier answers. outcome is called with the lock held.
func (c *session) settle(ctx context.Context, outcome func(sequence int64) connection.OfferOutcome) {
	c.mu.Lock()
	c.owed = slices.DeleteFunc(c.owed, func(sequence int64) bool {
		o := outcome(sequence)
		if o == connection.Confirmed {
			c.srv.svc.Connections.Handled(c.agentNo, sequence)
		}
		return o != connection.Reserved
	})
	if c.stream != nil {
		c.stream.Settle(outcome)
	}
	c.mu.Unlock()
	_ = c.srv.svc.Connections.Commit(ctx, c.agentNo) // a full disk must not stop reading; memory has it until it is saved
}

// byWait judges by the next wait. Only a session id or a cursor shows that it comes from the host that got the last answer.
func (c *session) byWait(after int64) func(int64) connection.OfferOutcome {
	return func(sequence int64) connection.OfferOutcome {
		switch {
		case isPartCursor(after) && (c.part == nil || c.part.sequence == sequence): // the last part was lost
			return connection.NotReceived
		case c.rewinds(after) && sequence > after:
			return connection.NotReceived
		case c.mcp == nil && after < 0:
			return connection.Unconfirmed
		}
		return connection.Confirmed
	}
}

// confirmAnswered confirms the mentions in the thread of a post, or in its whole room if it is in no thread. The post may answer
// any of them, so none must come again. Whether it was enough for all of them is for countPost to say.
func (c *session) confirmAnswered(ctx context.Context, post operation.Posted) {
	unhandled, _, err := c.srv.svc.Feed.Unhandled(ctx, c.agentNo)
	if err != nil { // the post is stored; at worst a mention comes again
		c.srv.log(err).Int64("agent_no", c.agentNo).Msg("answered mentions not confirmed")
		return
	}
	roomNo, threadNo := post.Where()
	outcomes := map[int64]connection.OfferOutcome{}
	for _, m := range unhandled {
		if m.Room.No == roomNo && (threadNo == 0 || m.ThreadNo == threadNo) {
			outcomes[m.Sequence] = connection.Confirmed
		}
	}
	c.mu.Lock()
	begun := c.part.unfinished()
	c.mu.Unlock()
	if outcomes[begun] == connection.Confirmed { // no other session must answer it again; this one still gets the rest
		c.srv.svc.Connections.Handled(c.agentNo, begun)
	}
	c.settle(ctx, func(sequence int64) connection.OfferOutcome { return outcomes[sequence] })
}
