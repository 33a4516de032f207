package command

import (
	"context"
	"fmt"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// ClaimRequest is what one session may take.
type ClaimRequest struct {
	Limit        int      // most commands
	RetryEngines []string // engines whose retry contract it states; nil withholds the retry family
	Serves       []Need   // what it takes outside the retry family; nil: anything
	leaves       []string // see enginesOfOthers
	// Redispatch also hands over again what was possibly lost (agents F.6): long-poll only.
	Redispatch bool
	// Stop, when closed, ends the claiming: a session that is no longer valid takes nothing more. nil never stops.
	Stop <-chan struct{}
	// Outranked, unless nil, is asked inside the claim's transaction: a session whose place a newer one has taken, or whose
	// last sign of life is too old, takes nothing more.
	Outranked func() bool
}

func (r *ClaimRequest) stopped() bool {
	select {
	case <-r.Stop:
		return true
	default:
		return r.Outranked != nil && r.Outranked()
	}
}

// ClaimResult is what a session took.
type ClaimResult struct {
	Claimed []Claimed // durable; sign and send every one
	// Revoked and Archived tell that the agent is no longer valid. Nothing is claimed then.
	Revoked, Archived bool
	// Withheld tells that commands wait which the session would have got, had it not been stopped or outranked.
	Withheld bool
	// NextDue is when the next redispatch of this agent becomes eligible; nil when nothing will by time alone. A parked
	// poll waits for AgentKey and for this, and need not look in between. Only set when nothing was claimed.
	NextDue *time.Time
}

// maxClaimBytes bounds the payloads of one call, so that a session with a long queue costs bounded memory: the call stops
// after the command that passes it.
const maxClaimBytes = 8 << 20

// claimRounds bounds how often a pass that lost every row to others looks again.
const claimRounds = 3

// ClaimPending takes commands for a session, in the order of issue (agents E.3, E.6, F.6), possibly fewer than
// are there: a session that means to drain its queue calls until nothing is claimed. Each claim is durable, with its
// ledger row, before it is returned. All are one transaction, which looks at the agent first. When nothing is there
// it writes nothing.
func (c *Commands) ClaimPending(ctx context.Context, p agent.Peer, r ClaimRequest) (ClaimResult, error) {
	var res ClaimResult
	c.flight.claims.RLock()
	defer c.flight.claims.RUnlock()
	if r.Limit <= 0 || c.flight.quiet {
		return res, nil
	}
	c.route(p, &r)
	for range claimRounds {
		rows, err := c.deliverable(ctx, p, r, &res)
		if err != nil || len(rows) == 0 || res.Revoked || res.Archived {
			return res, err
		}
		err = c.claimAll(ctx, p, r, rows, &res)
		if err != nil || len(res.Claimed) > 0 || res.Revoked || res.Archived {
			return res, err
		}
		if res.Withheld = r.stopped(); res.Withheld {
			return res, nil
		}
	}
	// Others took every row, round after round. There may be more: look again without waiting for a hint.
	if r.Redispatch {
		now := c.opts.Clock.Now()
		res.NextDue = &now
	}
	return res, nil
}

// deliverable looks, on a snapshot, for what may be claimed, and sets Revoked, Archived and NextDue.
func (c *Commands) deliverable(ctx context.Context, p agent.Peer, r ClaimRequest, res *ClaimResult) (rows []int64, err error) {
	res.NextDue = nil
	err = c.st.View(ctx, func(tx store.Reader) error {
		res.Revoked, res.Archived, err = agentAlive(tx, p.AgentNo)
		if err != nil || res.Revoked || res.Archived {
			return err
		}
		sentUpTo := tx.Now().Add(-c.opts.RedispatchMinInterval)
		if rows, err = selectDeliverable(tx, p, r, tx.Now().Add(-c.opts.RedispatchWindow), sentUpTo); err != nil || len(rows) > 0 || !r.Redispatch {
			return err
		}
		last, err := nextDispatchedAt(tx, p.AgentNo, sentUpTo, c.opts.RedispatchMinInterval)
		if err != nil {
			return err
		}
		if !last.IsZero() {
			due := last.Add(c.opts.RedispatchMinInterval)
			res.NextDue = &due
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("look for commands of agent %s: %w", p.AgentID, err)
	}
	return rows, nil
}

// claimAll claims every row in one transaction.
func (c *Commands) claimAll(ctx context.Context, p agent.Peer, r ClaimRequest, rows []int64, res *ClaimResult) error {
	var taken []Claimed
	err := c.st.Update(ctx, "claim commands", func(tx *store.Tx) (err error) {
		taken = taken[:0]
		bytes := 0
		res.Revoked, res.Archived, err = agentAlive(tx, p.AgentNo)
		if err != nil || res.Revoked || res.Archived || r.stopped() {
			return err
		}
		for _, no := range rows {
			cl, ok, err := c.claim(tx, p, no)
			if err != nil {
				return fmt.Errorf("claim command %d: %w", no, err)
			}
			if !ok {
				continue
			}
			taken = append(taken, cl)
			if bytes += len(cl.Command.Payload); bytes > maxClaimBytes {
				break
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	res.Claimed = append(res.Claimed, taken...)
	return nil
}

// claim hands one command to the peer: row, ledger, timeline. ok is false when somebody else was faster or it is not
// eligible any more, or when the peer uses another project's broker.
func (c *Commands) claim(tx *store.Tx, p agent.Peer, no int64) (cl Claimed, ok bool, err error) {
	cmd, err := ByNo(tx, no)
	if err != nil {
		return Claimed{}, false, store.NoRowIsZero(err)
	}
	return c.claimAsRead(tx, p, cmd)
}

// claimAsRead is claim for a command that the transaction has read or written.
func (c *Commands) claimAsRead(tx *store.Tx, p agent.Peer, cmd Command) (cl Claimed, ok bool, err error) {
	if isBarred, err := isMisplaced(tx, p); err != nil || isBarred {
		return Claimed{}, false, err
	}
	no, now := cmd.No, tx.Now()
	if err := c.skipRetried(tx, &cmd, atClaim); err != nil {
		return Claimed{}, false, err
	}
	event := EventClaimed
	var next Command
	if cmd.Status == Pending {
		next, err = cmd.Claim(now, c.opts.Timeout)
	} else {
		if may, err := mayGetAgain(tx, no, p.Session, now.Add(-c.opts.RedispatchWindow)); err != nil || !may {
			return Claimed{}, false, err
		}
		event = EventRedelivered
		next, err = cmd.Redispatch(now, c.opts.RedispatchWindow, c.opts.RedispatchMinInterval)
	}
	if err != nil { // lost to another session, or ended meanwhile
		return Claimed{}, false, nil
	}
	payload, err := c.opts.Arguments.OpenPayload(cmd.ProjectID, cmd.Payload, cmd.Sealed)
	if err != nil {
		return Claimed{}, false, c.failUnreadable(tx, cmd, fault.Message(err))
	}
	delivery, detail := int64(0), "the server"
	if !cmd.ByServer {
		detail = describePeer(p)
		if delivery, err = insertDelivery(tx, Delivery{CommandNo: no, Transport: p.Transport, Session: p.Session,
			Worker: p.Worker, ClaimedAt: now, Outcome: DeliveryInFlight}); err != nil {
			return Claimed{}, false, err
		}
	}
	if err := c.put(tx, cmd, next, event, &detail); err != nil {
		return Claimed{}, false, err
	}
	next.Payload = payload
	if next.Payload, err = withoutSkipped(tx, next); err != nil {
		return Claimed{}, false, err
	}
	transport := p.Transport
	once := transport == agent.WebSocket && !action.SafeToRepeat(cmd.Action)
	tx.AfterCommit(func() {
		if once {
			c.flight.add(p.AgentNo, no)
		}
		c.opts.Observer.CommandClaimed(transport, event == EventRedelivered)
	})
	return Claimed{Command: next, DeliveryNo: delivery, TimeoutSeconds: c.frameTimeoutSeconds(next), transport: transport}, true, nil
}

// failUnreadable ends a command whose real arguments are lost, because the agent must not get the masked ones.
func (c *Commands) failUnreadable(tx *store.Tx, cmd Command, reason string) error {
	failed, err := cmd.Fail(&reason, nil, tx.Now())
	if err != nil {
		return err
	}
	tx.Hint(func() { c.hub.Wake(agent.AgentKey(cmd.AgentNo)) }) // a session that got nothing would not ask for the next command
	return c.finish(tx, cmd, failed, DeliverySignFailed, &reason)
}

// describePeer names the session for the timeline.
func describePeer(p agent.Peer) string {
	s := string(p.Transport) + " session " + shorten(p.Session)
	if p.Worker != "" {
		s += ", worker " + shorten(p.Worker)
	}
	return s
}

// shorten keeps what strangers named short enough for a sentence.
func shorten(s string) string {
	if s == "" {
		return "without a name"
	}
	return truncate.Excerpt(s, 60)
}

// MarkSent records that the frames of these deliveries were given to the socket or the response.
func (c *Commands) MarkSent(ctx context.Context, deliveries ...int64) error {
	if len(deliveries) == 0 {
		return nil
	}
	return c.st.Update(ctx, "mark deliveries sent", func(tx *store.Tx) error {
		for _, no := range deliveries {
			if err := markDeliverySent(tx, no, tx.Now()); err != nil {
				return fmt.Errorf("mark delivery %d sent: %w", no, err)
			}
		}
		return nil
	})
}

// SendFailed records that the frame of a claim could not be sent (agents E.6). A redeliverable command that has
// not moved on meanwhile goes back to pending and wakes the agent's sessions; any other stays dispatched until its
// result or its deadline. Unless the command is SafeToRepeat, the caller must know that its frame never left. reason is for people.
func (c *Commands) SendFailed(ctx context.Context, cl Claimed, reason string) error {
	reason = truncate.Runes(reason, maxErrorRunes)
	c.flight.remove(cl.Command.AgentNo, cl.Command.No) // nobody can answer it
	err := c.st.Update(ctx, "record a failed send", func(tx *store.Tx) error {
		open, err := finishDelivery(tx, cl.DeliveryNo, tx.Now(), DeliverySendFailed, &reason)
		if err != nil || !action.Redeliverable(cl.Command.Action) {
			return err
		}
		cmd, err := ByNo(tx, cl.Command.No)
		if err != nil {
			return err
		}
		// The deadline may have passed while the send was failing: that attempt is still the last one.
		if !open && cmd.Status != TimedOut {
			return nil
		}
		if !sameHandOver(cmd, cl.Command) || cmd.AckedAt != nil { // acked: the frame arrived after all
			return nil
		}
		next, err := cmd.Revert(tx.Now(), c.opts.Timeout)
		if err != nil {
			return nil // it ended meanwhile
		}
		return c.put(tx, cmd, next, EventReverted, &reason)
	})
	if err != nil {
		return fmt.Errorf("record failed send of command %s: %w", cl.Command.ID, err)
	}
	return nil
}

// SignFailed ends a claimed command whose frame could not be signed (agents F.6).
func (c *Commands) SignFailed(ctx context.Context, cl Claimed) error {
	err := c.st.Update(ctx, "record a failed signature", func(tx *store.Tx) error {
		cmd, err := ByNo(tx, cl.Command.No)
		if err != nil {
			return err
		}
		reason := string(cl.transport) + " sign failed"
		open, err := finishDelivery(tx, cl.DeliveryNo, tx.Now(), DeliverySignFailed, &reason)
		if err != nil || !open || !sameHandOver(cmd, cl.Command) {
			return err
		}
		next, err := cmd.Fail(&reason, nil, tx.Now())
		if err != nil {
			return nil // it ended meanwhile
		}
		return c.finish(tx, cmd, next, DeliverySignFailed, &reason)
	})
	if err != nil {
		return fmt.Errorf("record failed signature of command %s: %w", cl.Command.ID, err)
	}
	return nil
}

// sameHandOver reports whether the stored command still stands where the claim left it.
func sameHandOver(stored, claimed Command) bool {
	return stored.DispatchedAt != nil && claimed.DispatchedAt != nil && stored.DispatchedAt.Equal(*claimed.DispatchedAt)
}
