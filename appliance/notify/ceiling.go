package notify

import (
	"slices"
	"time"

	"signalbox/appliance/condition"
)

// A channel gets at most maxAtOnce separate alerts from one check, and ceiling of them within ceilingTime. The overflow comes as a
// summary, of which there is one every summaryEvery at most. New trouble counts only against other trouble, so that all-clears and
// proposals cannot hold it back.
const (
	maxAtOnce    = 5
	ceiling      = 12
	ceilingTime  = 10 * time.Minute
	summaryEvery = time.Minute
)

// applyCeiling returns the messages to send now. What it leaves out stays untold, and is planned again by the next round.
func (o *outlet) applyCeiling(alerts []*alert) []*alert {
	isOld := func(at time.Duration) bool { return o.elapsed-at >= ceilingTime }
	o.sentTrouble = slices.DeleteFunc(o.sentTrouble, isOld)
	o.sentOthers = slices.DeleteFunc(o.sentOthers, isOld)
	var trouble, others []*alert
	for _, a := range alerts {
		if a.isTrouble() {
			trouble = append(trouble, a)
		} else {
			others = append(others, a)
		}
	}
	send, held := o.limit(trouble, maxAtOnce, ceiling-len(o.sentTrouble), o.sentTrouble)
	for _, a := range held {
		o.holdBack(a)
	}
	left := ceiling - len(o.sentTrouble) - len(o.sentOthers) - len(send)
	rest, _ := o.limit(others, maxAtOnce-len(send), left, o.sentOthers)
	return append(send, rest...)
}

// limit sums up or holds back the alerts that exceed what is left of the ceiling. Sent has the times of earlier ones of their kind.
func (o *outlet) limit(alerts []*alert, atOnce, left int, sent []time.Duration) (send, held []*alert) {
	if left <= 0 && len(sent) > 0 && o.elapsed-sent[len(sent)-1] < summaryEvery {
		return nil, alerts
	}
	room := min(atOnce, left)
	if len(alerts) > room {
		room-- // for the summary
	}
	var openings, closings []*alert
	for _, a := range alerts {
		switch {
		case len(send) < room:
			send = append(send, a)
		case len(a.ended) > 0:
			closings = append(closings, a)
		default:
			openings = append(openings, a)
		}
	}
	return appendSummary(appendSummary(send, openings), closings), nil
}

// holdBack enters an alert's cases as missed by the channel. So it hears of them also if they end, or the server stops, before their turn.
func (o *outlet) holdBack(a *alert) {
	for _, c := range a.cases {
		if known := o.entries[c.CaseID]; c.Over || known != nil && known.isOpen {
			continue
		}
		e := o.opened(c, a.incident)
		e.isLost, e.HeldBack = true, true
		e.FollowUps, e.IsBack = a.followUps, o.isBack(c)
		o.put(e)
	}
}

func (o *outlet) isHeldBack(c *Case) bool {
	e := o.entries[c.CaseID]
	return e != nil && e.isOpen && e.HeldBack
}

// isTrouble reports whether the message says that something has gone wrong.
func (a *alert) isTrouble() bool {
	return a.phase != Reminder && slices.ContainsFunc(a.all(), func(part *alert) bool {
		return len(part.cases) > 0 && part.cases[0].Row != condition.ProposalPending
	})
}

func appendSummary(alerts, parts []*alert) []*alert {
	if len(parts) < 2 {
		return append(alerts, parts...)
	}
	return append(alerts, &alert{to: parts[0].to, rule: parts[0].rule, phase: Summary, parts: parts})
}

func (a *alert) countSent() {
	o := a.to
	if a.isTrouble() {
		o.sentTrouble = append(o.sentTrouble, o.elapsed)
	} else {
		o.sentOthers = append(o.sentOthers, o.elapsed)
	}
}
