package notify

import (
	"slices"
	"time"
)

// A channel gets at most maxAtOnce separate alerts from one check, and ceiling of them within ceilingTime. The overflow comes as a
// summary, of which there is one every summaryEvery at most.
const (
	maxAtOnce    = 5
	ceiling      = 12
	ceilingTime  = 10 * time.Minute
	summaryEvery = time.Minute
)

// applyCeiling returns the messages to send now. What it leaves out stays untold, and is planned again by the next round.
func (o *outlet) applyCeiling(alerts []*alert) []*alert {
	o.sent = slices.DeleteFunc(o.sent, func(at time.Duration) bool { return o.elapsed-at >= ceilingTime })
	var old, separate, openings, closings []*alert
	room := min(maxAtOnce, ceiling-len(o.sent))
	if len(alerts) > room {
		room-- // for the summary
	}
	for _, a := range alerts {
		switch {
		case a.fromBefore:
			old = append(old, a)
		case len(separate) < room:
			separate = append(separate, a)
		case len(a.ended) > 0:
			closings = append(closings, a)
		default:
			openings = append(openings, a)
		}
	}
	separate = appendSummary(separate, old)
	if len(o.sent) >= ceiling && o.elapsed-o.sent[len(o.sent)-1] < summaryEvery {
		return separate
	}
	return appendSummary(appendSummary(separate, openings), closings)
}

func appendSummary(alerts, parts []*alert) []*alert {
	if len(parts) < 2 {
		return append(alerts, parts...)
	}
	return append(alerts, &alert{to: parts[0].to, rule: parts[0].rule, phase: Summary, parts: parts})
}

func (o *outlet) countSent() { o.sent = append(o.sent, o.elapsed) }
