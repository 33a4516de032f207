package roommcp

import (
	"context"

	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/operation"
	"signalbox/appliance/room/timeline"
)

// A receipt that cannot be saved fails no call, because a full disk must not stop reading. A host that hangs up does not cancel
// the write, because that is when a receipt matters.

func (c *session) host() timeline.Host { return timeline.Host{AgentNo: c.agentNo, ConnectionID: c.id} }

func (c *session) logUnsaved(err error) {
	if err != nil {
		c.srv.log(err).Int64("agent_no", c.agentNo).Msg("receipts of mentions not saved; a notice to their senders may be missing or needless")
	}
}

// noteReceived stores the receipts before the host has the mentions, so that no crash can come in between.
func (c *session) noteReceived(ctx context.Context, d *delivery) {
	c.logUnsaved(c.srv.svc.Receipts.NoteReceived(context.WithoutCancel(ctx), c.host(), d.received))
}

func (c *session) countPost(ctx context.Context, post operation.Posted) {
	roomNo, threadNo := post.Where()
	c.logUnsaved(c.srv.svc.Receipts.CountPost(context.WithoutCancel(ctx), c.host(), roomNo, threadNo))
}

// acknowledge is settle for a wait. Unlike a post, a wait speaks for all that the host has received.
func (c *session) acknowledge(ctx context.Context, outcome func(sequence int64) connection.OfferOutcome) {
	c.logUnsaved(c.settleReceipts(context.WithoutCancel(ctx), outcome))
	c.settle(ctx, outcome)
}

func (c *session) settleReceipts(ctx context.Context, outcome func(sequence int64) connection.OfferOutcome) error {
	held, err := c.srv.svc.Receipts.Receipts(ctx, c.host())
	if err != nil {
		return err
	}
	byOutcome := map[connection.OfferOutcome][]int64{}
	c.mu.Lock()
	for _, sequence := range held {
		o := outcome(sequence)
		byOutcome[o] = append(byOutcome[o], sequence)
	}
	c.mu.Unlock()
	return c.srv.svc.Receipts.SettleReceipts(ctx, c.host(), byOutcome[connection.Confirmed], byOutcome[connection.Unconfirmed])
}
