package task

import (
	"slices"
	"time"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// A task that succeeds twice has done its work twice. That is reported if both runs came from one message, but not if the application
// has used the id again, or the task has sent itself.

// DuplicateCause says what makes one message run more than once, and DuplicateAdvice how to prevent it.
const (
	DuplicateCause = "The broker probably delivered it again before a worker had acknowledged it. On Redis and SQS that happens when a " +
		"countdown, an ETA or a run with `acks_late` is longer than Celery's `visibility_timeout`. A restart of the broker can also cause it."
	DuplicateAdvice = "Set `visibility_timeout` in `broker_transport_options` above your longest countdown or run, on every worker."

	countdownCause = "Its countdown or ETA is probably longer than Celery's `visibility_timeout`, which is an hour by default on Redis. " +
		"The broker then delivers the task again while a worker still holds it, and every copy runs. A restart of the broker can also cause it."
)

// secondSuccess is what a history shows of two runs that succeeded. It is zero if there is no proof of two.
type secondSuccess struct {
	isProven bool
	overlaps bool      // its message was delivered before the success ahead of it
	firstAt  time.Time // of the first success
}

// secondSuccess asks for a receipt and a start for each run, so that no second report of one run passes for another.
func (h *history) secondSuccess() (found secondSuccess) {
	if c := h.counts(); c.receipts < 2 || c.starts < 2 {
		return found
	}
	var previous *step
	var held int // receipts without an end
	var wasHeld, isReceivedSince bool
	for _, s := range h.inOrder() {
		switch {
		case s.kind == stepReceived:
			held++
			isReceivedSince = true
		case s.kind.ends():
			held--
		}
		if s.kind != stepSucceeded || s.onlyReconciled() {
			continue
		}
		if previous == nil {
			found.firstAt = time.UnixMicro(s.heard)
		} else if s.isOtherThan(previous) {
			// A run that was killed also leaves a receipt without an end, so a later receipt may be that of a new message.
			beganBefore := s.heard-s.runtimeMS*1000 < previous.heard
			found.isProven = true
			found.overlaps = found.overlaps || wasHeld && (!isReceivedSince || beganBefore)
		}
		previous, wasHeld, isReceivedSince = s, held > 0, false
	}
	return found
}

// isOtherThan reports whether two steps cannot be reports of the same: they name different workers, or one process has heard both.
func (s *step) isOtherThan(other *step) bool {
	if s.worker != "" && other.worker != "" && s.worker != other.worker {
		return true
	}
	return slices.ContainsFunc(s.reports, func(r report) bool { return other.reportOf(r.process) != nil })
}

// hasWaitedTwice reports whether workers have had two copies of the task that neither had started. A task cannot cause that by
// sending itself once in each run.
func (h *history) hasWaitedTwice() bool {
	waiting := 0
	for _, s := range h.inOrder() {
		switch s.kind {
		case stepReceived:
			waiting++
		case stepStarted:
			waiting--
		}
		if waiting > 1 {
			return true
		}
	}
	return false
}

// wasReceivedTwiceAtOnce reports whether the last two receipts are less than a second apart. That is too soon for a redelivery, and
// the log keeps only one receipt for each second, so it may not show who sent the later one.
func (h *history) wasReceivedTwiceAtOnce() bool {
	last := h.last(func(s *step) bool { return s.kind == stepReceived })
	before := h.last(func(s *step) bool { return s.kind == stepReceived && s != last })
	return before != nil && time.UnixMicro(last.heard).Sub(time.UnixMicro(before.heard)).Abs() < time.Second
}

// hasSentItself reports whether the task's last receipt is its own doing, as with retry(throw=False), and no copy of such a message.
func hasSentItself(tx store.Reader, taskNo int64, h *history) (bool, error) {
	hasLaterParent, _, err := selectResendings(tx, taskNo, time.UnixMicro(h.steps[0].heard))
	if err != nil || !hasLaterParent {
		return false, err
	}
	messages, err := lastReceivedMessages(tx, taskNo)
	isCopy := len(messages) == 2 && messages[0].Parent == messages[1].Parent && h.hasWaitedTwice()
	return !isCopy, err
}

// isOfOneMessage reports whether the successes of a Celery task came from a single message.
func (second secondSuccess) isOfOneMessage(tx store.Reader, projectNo, taskNo int64, h *history) (bool, error) {
	if h.wasReceivedTwiceAtOnce() {
		return false, nil
	}
	sends, lastSentAt, err := selectSends(tx, taskNo)
	if err != nil || sends >= h.counts().ends {
		return false, err
	}
	isOwnDoing, err := hasSentItself(tx, taskNo, h)
	if err != nil || isOwnDoing {
		return false, err
	}
	if second.overlaps {
		return true, nil
	}
	// One run after the other looks like an id that is used again, unless all sends are known and none came between them.
	if sends == 0 || lastSentAt.After(second.firstAt) {
		return false, nil
	}
	gap, err := gapAfter(tx, projectNo, time.UnixMicro(h.steps[0].heard))
	return gap == nil || !gap.Since.Before(time.UnixMicro(h.steps[len(h.steps)-1].heard)), err
}

// duplicated explains a task that has succeeded more than once, and reports whether that is all there is to say.
func (e *explanation) duplicated() bool {
	hasSucceeded := e.Task.State == Success
	if hasSucceeded {
		e.conclude(WaitsForNothing, "It succeeded %d times instead of once, last%s.", e.repeats.Successes, atTime(e.Task.FinishedAt))
		e.Advice = DuplicateAdvice
	} else {
		e.say("It has succeeded %d times instead of once.", e.repeats.Successes)
	}
	if e.Task.ETA != nil && e.log.hasWaitedTwice() {
		e.say("%s", countdownCause)
	} else {
		e.say("%s", DuplicateCause)
	}
	return hasSucceeded
}

// warnOfCopies raises no alert, because a worker drops its countdowns when it reconnects, and then receives them again just the same.
func (e *explanation) warnOfCopies() {
	c := e.log.counts()
	copies := c.receipts - c.attempts()
	if copies < 2 || !hasCopies(e.Task.Engine) || Terminal(e.Task.State) || !optional.Value(e.Task.ETA).After(e.now) {
		return
	}
	e.say("Workers have received it %d times. Unless they restarted or reconnected in between, its countdown is longer than Celery's "+
		"`visibility_timeout`, and every copy will run. `celery inspect scheduled` lists the copies.", copies)
}
