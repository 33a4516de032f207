package command

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/term"
)

// pending explains a command that nobody has taken.
func (e *explanation) pending() {
	e.out.WaitingFor, e.out.Summary = e.whyPending()
	e.say("%s", e.out.Summary)
	for _, c := range e.out.Candidates {
		verb := "is not eligible"
		if c.Eligible {
			verb = "is eligible"
		}
		e.say("%s %s: %s.", describeSession(c), verb, c.Reason)
	}
	if e.ready() {
		e.out.Next = NextStep{What: "it is delivered"}
	}
	e.deadline()
}

// ready reports whether a session takes the command without waiting for anything.
func (e *explanation) ready() bool {
	for i, c := range e.out.Candidates {
		if c.Eligible && (c.Transport == agent.WebSocket && !e.sessions[i].Silent || e.sessions[i].Polling) {
			return true
		}
	}
	return false
}

// whyPending finds the cause that keeps a command pending.
func (e *explanation) whyPending() (waits, summary string) {
	a := &e.agent
	switch {
	case a.RevokedAt != nil:
		return WaitsForAgent, fmt.Sprintf("It cannot be delivered: agent %s was revoked at %s.", a.Name, e.when(*a.RevokedAt))
	case !a.ProjectActive:
		return WaitsForAgent, fmt.Sprintf("It is waiting for agent %s, which is refused while its project is archived.", a.Name)
	case len(e.sessions) == 0:
		return e.whyAbsent()
	case e.awaitsProbe:
		return WaitsForAgent, fmt.Sprintf("It is waiting for agent %s to check in the result backend that the task has not succeeded.", a.Name)
	case e.ready():
		return WaitsForAgent, fmt.Sprintf("It is about to be delivered to agent %s, which is connected.", a.Name)
	}
	for i, c := range e.out.Candidates {
		if c.Eligible && e.sessions[i].Silent {
			return WaitsForAgent, fmt.Sprintf("It is waiting for agent %s, which is connected but does not respond.", a.Name)
		}
		if c.Eligible {
			return WaitsForPoll, fmt.Sprintf("It is waiting for the next poll of agent %s, which is not polling right now.", a.Name)
		}
	}
	engine := e.cmd.RetryEngine
	if engine == "" {
		return WaitsForEngine, fmt.Sprintf("It is waiting for a process of agent %s that offers %s.", a.Name, e.needText())
	}
	if a.ReportedInventory() && !slices.Contains(a.Engines, engine) {
		return WaitsForEngine, fmt.Sprintf("It is waiting for agent %s to run the engine %s, which it does not report any more.", a.Name, engine)
	}
	return WaitsForRetryContract, fmt.Sprintf("It is waiting for a session of agent %s that states the retry contract of %s; none of its %s does.",
		a.Name, engine, human.Count(len(e.sessions), "session"))
}

// whyAbsent explains an agent without a session.
func (e *explanation) whyAbsent() (waits, summary string) {
	a := &e.agent
	switch {
	case a.LastSeenAt == nil && a.LastConnectAt == nil:
		return WaitsForAgent, fmt.Sprintf("It is waiting for agent %s, which has never connected.", a.Name)
	case a.LastSeenAt == nil:
		return WaitsForAgent, fmt.Sprintf("It is waiting for agent %s, which is %s and last connected at %s.", a.Name, a.State, e.when(*a.LastConnectAt))
	case a.State == agent.Online:
		return WaitsForAgent, fmt.Sprintf("It is waiting for agent %s, which has no session right now and was last seen at %s.", a.Name, e.when(*a.LastSeenAt))
	}
	return WaitsForAgent, fmt.Sprintf("It is waiting for agent %s, which is %s and was last seen at %s.", a.Name, a.State, e.when(*a.LastSeenAt))
}

// dispatched explains a command that was handed over and has no result.
func (e *explanation) dispatched() {
	d := e.lastDelivery()
	e.handOver(d)
	switch {
	case e.agent.RevokedAt != nil:
		e.out.WaitingFor = WaitsForAgent
		e.out.Summary = fmt.Sprintf("It was delivered, but agent %s was revoked at %s: its result is not accepted any more.", e.agent.Name,
			e.when(*e.agent.RevokedAt))
	case !e.agent.ProjectActive:
		e.out.WaitingFor = WaitsForAgent
		e.out.Summary = fmt.Sprintf("It was delivered, but agent %s is refused while its project is archived.", e.agent.Name)
	case e.cmd.awaitsEffect():
		e.out.WaitingFor = WaitsForResult
		e.out.Summary = fmt.Sprintf("Agent %s has broadcast it. It is waiting for the worker to report new processes, which takes about a minute; %s.",
			e.agent.Name, restartSetting)
	case e.cmd.AckedAt != nil:
		e.out.WaitingFor = WaitsForResult
		e.out.Summary = fmt.Sprintf("Agent %s accepted it at %s and has sent no result: the command is running or queued there.", e.agent.Name,
			e.when(*e.cmd.AckedAt))
	case d != nil && d.Outcome == DeliverySendFailed:
		e.out.WaitingFor = WaitsForResult
		e.out.Summary = fmt.Sprintf("%s%s; agent %s may or may not have received it.", lostFrame(d), Because(d.Reason), e.agent.Name)
	default:
		e.out.WaitingFor = WaitsForAck
		e.out.Summary = fmt.Sprintf("It was sent to agent %s at %s, which has not acked it.", e.agent.Name, e.when(*e.cmd.DispatchedAt))
	}
	e.say("%s", e.out.Summary)
	e.again()
	e.deadline()
}

// handOver says where the newest attempt went.
func (e *explanation) handOver(d *Delivery) {
	if d == nil {
		e.say("It was acked without a recorded attempt: the ack overtook its claim.")
		return
	}
	sent := "; there is no record that it was sent"
	if d.SentAt != nil {
		sent = " and sent at " + e.when(*d.SentAt)
	}
	e.say("Attempt %d was claimed by %s at %s%s.", d.Attempt, describeDelivery(*d), e.when(d.ClaimedAt), sent)
	for _, s := range e.sessions {
		if s.Transport == d.Transport && s.Session == d.Session {
			return
		}
	}
	e.say("That session is gone.")
}

// again says whether, when and to whom the command will be handed over once more.
func (e *explanation) again() {
	if !action.Redeliverable(e.cmd.Action) {
		e.say("%s is delivered at most once: it will not be sent again.", e.cmd.Action)
		return
	}
	due, until, ok := e.redispatch()
	switch {
	case !action.SafeToRepeat(e.cmd.Action) && !slices.ContainsFunc(e.sessions, e.mayGetAgain):
		e.say("No other session will get it, because that could run its task twice.")
	case !ok:
		e.say("It will not be sent again: its deadline comes before another delivery would be due.")
	case until.Before(e.now):
		e.say("It will not be sent again: the redelivery window closed at %s.", e.when(until))
	case due.After(e.now):
		e.say("A long poll of the agent gets it again from %s until %s.", e.when(due), e.when(until))
		e.nextRedelivery(&due)
	default:
		e.say("The next long poll of the agent gets it again, until %s.", e.when(until))
		e.nextRedelivery(nil)
	}
}

// nextRedelivery announces another delivery when a long-poll session is there to get it.
func (e *explanation) nextRedelivery(at *time.Time) {
	for _, s := range e.sessions {
		if e.mayGetAgain(s) && e.agent.RevokedAt == nil && e.agent.ProjectActive {
			e.out.Next = NextStep{What: "a long poll gets it again", At: at}
			return
		}
	}
}

// ended explains a terminal command.
func (e *explanation) ended() {
	d := e.lastDelivery()
	if d != nil {
		e.say("Attempt %d was claimed by %s at %s.", d.Attempt, describeDelivery(*d), e.when(d.ClaimedAt))
	}
	parent := e.bulk.ParentNo == e.cmd.No && e.cmd.No != 0 // no agent sees it: the mark is the server's own
	if e.cmd.AckedAt != nil && !parent {
		e.say("The agent acked it at %s.", e.when(*e.cmd.AckedAt))
	}
	at := e.cmd.IssuedAt
	if e.cmd.CompletedAt != nil {
		at = *e.cmd.CompletedAt
	}
	took := human.Span(at.Sub(e.cmd.IssuedAt))
	switch e.cmd.Status {
	case Completed:
		e.out.Summary = fmt.Sprintf("It completed at %s, %s after it was issued.", e.when(at), took)
	case Failed:
		e.out.Summary = fmt.Sprintf("It failed at %s, %s after it was issued%s.", e.when(at), took, Because(e.cmd.Error))
	case Cancelled:
		by := ""
		if t := e.last(EventCancelled); t != nil && t.Detail != nil {
			by = " " + *t.Detail
		}
		e.out.Summary = fmt.Sprintf("It was cancelled%s at %s.", by, e.when(at))
		if d != nil {
			e.out.Summary += " It had been sent already and may still run."
		}
	default:
		e.out.Summary = fmt.Sprintf("It timed out at %s, %s after it was issued: %s.", e.when(at), took, e.whyTimeout(d))
	}
	e.say("%s", e.out.Summary)
	if caveat := e.cmd.Caveat(); caveat != "" {
		e.say("Caveat: %s.", caveat)
	}
	e.afterwards(d)
	e.out.Next = NextStep{Code: term.CodeNothing, What: "nothing: it has finished"}
}

// whyTimeout says what had not happened at the deadline.
func (e *explanation) whyTimeout(d *Delivery) string {
	switch {
	case e.cmd.ByServer && e.cmd.DispatchedAt == nil:
		return "the server did not send it"
	case e.cmd.ByServer:
		return "the server stopped while it was sending it, so the broker may or may not have received it"
	case e.cmd.DispatchedAt == nil:
		return "it was never delivered to the agent"
	case e.cmd.Action == "restart_worker" && e.cmd.Result != nil:
		return restartUnseen
	case e.cmd.AckedAt != nil:
		return "the agent acked it and sent no result"
	case d != nil && d.Outcome == DeliverySendFailed:
		return lowerFirst(lostFrame(d)) + Because(d.Reason)
	}
	return "the agent neither acked it nor sent a result"
}

// afterwards says what can still come of a command that ended without a result.
func (e *explanation) afterwards(d *Delivery) {
	if e.cmd.Status != TimedOut && e.cmd.Status != Cancelled {
		return
	}
	if d != nil {
		e.say("The agent may have executed it anyway; a late result does not change its state.")
	}
	if e.cmd.Status != TimedOut {
		return
	}
	switch {
	case action.Redeliverable(e.cmd.Action) && !e.cmd.mayRequeue():
		e.say("Check whether the task ran before you run it again.")
	case action.Redeliverable(e.cmd.Action) && e.cmd.IdempotencyKey != nil:
		e.say("Repeating the request under its idempotency key puts it back into the queue.")
	case action.Redeliverable(e.cmd.Action):
		e.say("%s is safe to issue again.", e.cmd.Action)
	case d != nil:
		e.say("%s is delivered at most once: make sure it did not take effect before you issue it again.", e.cmd.Action)
	}
}

// lostFrame says how an attempt was lost: before its frame was written, or after.
func lostFrame(d *Delivery) string {
	if d.SentAt != nil {
		return "Its frame was sent and its delivery lost"
	}
	return "Its frame could not be sent"
}

func lowerFirst(s string) string { return strings.ToLower(s[:1]) + s[1:] }

// when writes a time with its distance from now.
func (e *explanation) when(t time.Time) string { return term.Time(t, e.now) }

// Because turns a recorded reason into the end of a sentence.
func Because(reason *string) string {
	if reason == nil || *reason == "" {
		return ""
	}
	return ": " + truncate.Runes(*reason, 200)
}

func describeDelivery(d Delivery) string {
	return describePeer(agent.Peer{Transport: d.Transport, Session: d.Session, Worker: d.Worker})
}

func describeSession(c Candidate) string {
	return "The " + describePeer(agent.Peer{Transport: c.Transport, Session: c.Session, Worker: c.Worker})
}
