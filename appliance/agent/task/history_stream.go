package task

import (
	"time"
)

// No key is common to an event of Celery's stream and an agent's report of it. These rules match the two, and in doubt take them for
// the same: an attempt too few is corrected by the next report, but one too many fires a rule again.

const (
	// receiptDelay bounds the time from a worker's signal, which its agent reports, to the event of that receipt. One clock dates both.
	receiptDelay = 10 * time.Second
	// gapMargin is how much older than a subscription a step must be to have happened before it.
	gapMargin = 5 * time.Second
)

// sameReceipt finds the receipt that the sighting is the other report of. Only the stream and the agent that takes the task know of one.
func (h *history) sameReceipt(in *sighting) *step {
	var nearest, nearestOpen, anyOpen *step
	least, leastOpen := receiptDelay, receiptDelay
	for i := range h.steps {
		s := &h.steps[i]
		delay, hasOther := s.delayOfReceipt(in)
		if !hasOther {
			continue
		}
		isOpen := len(s.reports) == 1
		if isOpen {
			anyOpen = s
		}
		if delay >= 0 && delay < least {
			nearest, least = s, delay
		}
		if isOpen && delay >= 0 && delay < leastOpen {
			nearestOpen, leastOpen = s, delay
		}
	}
	if nearestOpen == nil && nearest != nil { // the report of a worker with another clock has taken its place
		return anyOpen
	}
	return nearestOpen
}

// delayOfReceipt is the time from the agent's report to the stream's, where the sighting is one of them and the step has the other.
func (s *step) delayOfReceipt(in *sighting) (delay time.Duration, hasOther bool) {
	ofAgent, ofStream := &in.report, s.reportOf(streamReporter)
	if in.process == streamReporter {
		ofAgent, ofStream = s.agentReport(), &in.report
	}
	if s.kind != stepReceived || ofAgent == nil || ofStream == nil {
		return 0, false
	}
	return time.Duration(ofStream.at-ofAgent.at) * time.Microsecond, true
}

// precedes reports whether the step happened before the subscription that made the sighting, which has no replay. A worker can hold
// an event back for minutes, so the step must also be older than the event itself.
func (s *step) precedes(in *sighting) bool {
	margin := gapMargin.Microseconds()
	return s.heard < in.since-margin && s.reports[0].at < in.at-margin
}

// taker is the agent's report of the last receipt; nil if there is none.
func (h *history) taker() *report {
	receipt := h.last(func(s *step) bool { return s.kind == stepReceived })
	if receipt == nil {
		return nil
	}
	return receipt.agentReport()
}

func (s *step) agentReport() *report {
	for i := range s.reports {
		if s.reports[i].process != streamReporter {
			return &s.reports[i]
		}
	}
	return nil
}

// hasAgentReceipt reports whether an agent has reported the task, whose name and arguments are better than the stream's.
func (h *history) hasAgentReceipt() bool {
	return h.last(func(s *step) bool { return s.kind == stepReceived && s.agentReport() != nil }) != nil
}

// streamHeardLastReceipt reports whether the task waits for an attempt of which Celery's events have told.
func (h *history) streamHeardLastReceipt() bool {
	last := h.last(func(*step) bool { return true })
	return last != nil && last.kind == stepReceived && last.reportOf(streamReporter) != nil
}

// restsOnStream reports whether the task's worker has no agent that would tell of it after a gap in the stream.
func (h *history) restsOnStream() bool {
	return h.taker() == nil && h.last(func(s *step) bool { return s.reportOf(streamReporter) != nil }) != nil
}

// heardBy counts the starts and ends that a process has reported.
func (h *history) heardBy(process uint32) (n int) {
	for i := range h.steps {
		if s := &h.steps[i]; s.kind != stepReceived && s.reportOf(process) != nil {
			n++
		}
	}
	return n
}
