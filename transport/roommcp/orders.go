package roommcp

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/timeline"
)

// An order runs from the wait that returns it until the host's next one. It goes to no other host (rooms G.3).

const (
	redeliveryNotice = "the events in redelivered may have been returned before: skip them if you have dealt with them"
	cancelledNotice  = "the orders in cancelled were cancelled: stop working on them"
	runnerNotice     = "this agent's runner takes its mentions, so you get none; to take over, stop the runner and rotate the agent's key"
)

const (
	progressTool        = "report_progress"
	progressDescription = "Show one line in the status of an order that takes long. It notifies nobody. Fails if the order was cancelled."
)

var progressSchema = json.RawMessage(`{"type":"object","properties":{
"order_id":{"type":"string","description":"order.id of the event."},
"text":{"type":"string","description":"What you are doing; the first 200 bytes are shown."}},
"required":["order_id","text"],"additionalProperties":false}`)

func (c *session) host() timeline.Host { return timeline.Host{AgentNo: c.agentNo, ConnectionID: c.id} }

// logUnsaved is for an outcome that a later wait or the sweep records instead. A full disk must not stop reading.
func (c *session) logUnsaved(err error) {
	if err != nil {
		c.srv.log(err).Int64("agent_no", c.agentNo).Msg("outcome of an MCP host's orders not saved")
	}
}

// settle applies what a wait shows about the mentions of earlier answers.
func (c *session) settle(ctx context.Context, after int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	held, err := c.srv.svc.Orders.HeldOrders(ctx, c.host())
	if err != nil {
		return err
	}
	outcomes := map[uuid.UUID]timeline.HostOutcome{}
	returned, lost := map[int64]bool{}, map[int64]bool{}
	for sequence, isOrder := range c.knows.returned {
		if !isOrder && (c.asksAgain(after, sequence) || c.more && c.knows.lost[sequence]) {
			returned[sequence], lost[sequence] = false, true
		}
	}
	for _, o := range held {
		if o.State != room.OrderRunning {
			continue
		}
		if c.knows.returned[o.Sequence] {
			returned[o.Sequence] = true
		}
		switch {
		case !o.Replied && after < 0 && c.mayBeAnother(o.Sequence):
			outcomes[o.ID] = timeline.HostUnconfirmed
		case !o.Replied && c.mayLack(after, o):
			outcomes[o.ID], lost[o.Sequence] = timeline.HostLost, true
		case !c.more: // else the host is still fetching, as it was told to
			outcomes[o.ID] = timeline.HostFinished
		}
	}
	c.knows.returned = returned
	c.knows.lost = lost
	if len(lost) > 0 || c.rewinds(after) {
		c.knows.forgetContext()
	}
	c.logUnsaved(c.srv.svc.Orders.SettleOrders(context.WithoutCancel(ctx), c.host(), outcomes))
	return nil
}

// asksAgain reports whether after shows that the answer with an event was lost. The lock is held.
func (c *session) asksAgain(after, sequence int64) bool {
	if isPartCursor(after) {
		return c.part == nil || c.part.sequence == sequence
	}
	return c.rewinds(after) && sequence > after
}

// mayLack reports whether the host may not have got an order, as when the server died before its answer was out. Until the
// first answer after a restart, the session's cursor says nothing, and after decides alone. The lock is held.
func (c *session) mayLack(after int64, o timeline.HeldOrder) bool {
	isOut := o.IsReturned || c.knows.returned[o.Sequence]
	return c.knows.lost[o.Sequence] || c.asksAgain(after, o.Sequence) || after < o.Sequence && (!isOut || after >= 0 && c.told < 0)
}

// mayBeAnother reports whether the caller may not be the host that got an order. Without sessions, only server/discover tells
// hosts apart. The lock is held.
func (c *session) mayBeAnother(sequence int64) bool {
	return c.mcp == nil && (c.hosts.Load() == 0 || !c.knows.returned[sequence])
}

// addMention notes the mention that the answer has just got. brief is nil if that is no order.
func (w *walk) addMention(e *feed.Event, brief *timeline.Brief) {
	isPartial := w.Part.unfinished() != 0
	if w.knows.lost[e.Sequence] {
		w.Redelivered = append(w.Redelivered, e.Sequence)
	} else {
		w.mentions = append(w.mentions, timeline.Delivery{Sequence: e.Sequence, ItemNo: e.ItemNo, Brief: brief, IsPartial: isPartial})
	}
	if isPartial {
		return
	}
	delete(w.knows.lost, e.Sequence)
	w.knows.returned[e.Sequence] = brief != nil
	if brief != nil {
		w.knows.noteContext(brief)
		w.orders = append(w.orders, brief.ID)
	}
}

func (w *walk) tellOfRunner() {
	if !w.knows.hasRunner {
		w.knows.hasRunner = true
		w.addNotice(runnerNotice)
	}
}

// cancelled lists the host's orders that were cancelled, and that no wait has reported. The lock is held.
func (c *session) cancelled(ctx context.Context) (ids []uuid.UUID, err error) {
	held, err := c.srv.svc.Orders.HeldOrders(ctx, c.host())
	for _, o := range held {
		if o.State == room.OrderCancelled && !slices.Contains(c.knows.cancelled, o.ID) && len(ids) < maxEvents {
			ids = append(ids, o.ID)
		}
	}
	return ids, err
}

func (c *session) tellCancelled(ctx context.Context, w *walk) (err error) {
	if w.Cancelled, err = c.cancelled(ctx); len(w.Cancelled) > 0 {
		w.knows.cancelled = keepLast(append(w.knows.cancelled, w.Cancelled...))
		w.space -= len(encoded(w.Cancelled))
		w.addNotice(cancelledNotice)
	}
	return err
}

// warnOfCancelled adds a text to the result of a call, because a host that works does not wait.
func (c *session) warnOfCancelled(ctx context.Context, res *mcp.CallToolResult) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ids, _ := c.cancelled(ctx); len(ids) > 0 { // after an error, the next wait reports them
		text := fmt.Sprintf("These orders were cancelled, so stop working on them: %s", encoded(ids[:min(len(ids), 10)]))
		res.Content = append(res.Content, &mcp.TextContent{Text: text})
	}
}

func (s *Server) reportProgress(ctx context.Context, c *session, _ caller, p *mcp.CallToolParamsRaw) (any, error) {
	var in struct {
		OrderID string `json:"order_id"`
		Text    string `json:"text"`
	}
	if err := decodeArguments(p.Arguments, &in); err != nil {
		return nil, err
	}
	id, err := uuid.Parse(in.OrderID)
	if err != nil {
		return nil, fault.Field("order_id", "must be the order.id of an event")
	}
	return map[string]room.OrderState{"state": room.OrderRunning}, s.svc.Orders.ReportHostProgress(ctx, c.agentNo, id, in.Text)
}
