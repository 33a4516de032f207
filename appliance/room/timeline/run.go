package timeline

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/store"
)

// A run is one execution of a runner's program. It is a running order, which may have taken others along.

var errRunEnded = room.Refuse(room.CodeRunEnded, "this run has already ended")

const (
	editedMark    = "*(The question was edited after work on this answer began.)*\n\n"
	tooLateMark   = "*(This had already finished when the request to stop reached it.)*\n\n"
	discardedBody = "*(This had already finished when its message was deleted. The reply was discarded, because it may quote that.)*"
)

// maxProgress bounds the bytes of what an agent adds to a status line.
const maxProgress = 200

func openRun(tx store.Reader, agentNo int64, id uuid.UUID) (order, error) {
	o, err := selectOrder(tx, id)
	if fault.Is(err, fault.NotFound) || err == nil && (o.AgentNo != agentNo || o.State != room.OrderRunning || o.Merged) {
		return o, errRunEnded
	}
	return o, err
}

// answerRun ends the run whose reply a draft is, if any. It marks the text itself, so that every client shows the mark.
func (t *Timeline) answerRun(tx *store.Tx, s *scene, d *Draft) error {
	if d.RunID == uuid.Nil {
		return nil
	}
	o, err := openRun(tx, s.actor.No, d.RunID)
	if err != nil {
		return err
	}
	if o.ThreadNo != s.root.no {
		return fault.Field("thread_id", "must be %s, the thread of the run", o.ThreadID)
	}
	switch {
	case o.Reason == room.ReasonDeleted:
		d.Body, d.Attachments = discardedBody, nil
	case o.Stopping():
		d.Body = tooLateMark + d.Body
	case o.Edited:
		d.Body = editedMark + d.Body
	}
	s.actor.OrderID = o.ID
	if err := clearFailing(tx, &o); err != nil {
		return err
	}
	return t.finish(tx, &o, room.OrderDone, o.Reason)
}

// FailRun ends a run of the agent that has no reply. A run that has ended is refused with room.CodeRunEnded.
func (t *Timeline) FailRun(ctx context.Context, agentNo int64, report room.RunReport) error {
	cutShort := []room.RunFailure{room.RunTimedOut, room.RunInterrupted, room.RunTooLong}
	if !slices.Contains(append(cutShort, room.RunFailed, room.RunNoOutput, room.RunRefused), report.Reason) {
		return fault.Field("reason", "must be failed, timed_out, interrupted, no_output, too_long or refused")
	}
	failure := Failure{Reason: report.Reason, Detail: maskDetail(report.Detail)}
	return t.store.Update(ctx, "room_run_end", func(tx *store.Tx) error {
		o, err := openRun(tx, agentNo, report.ID)
		if err != nil {
			return err
		}
		o.MayContinue = !report.ProcessesGone && slices.Contains(cutShort, report.Reason)
		switch {
		case report.Reason == room.RunNoOutput || report.Reason == room.RunRefused && o.Stopping():
			return t.finishSilently(tx, &o)
		case report.Reason == room.RunInterrupted || o.Stopping(): // says nothing about the program
			return t.abort(tx, &o, room.OrderReason(room.RunInterrupted))
		}
		failure.At, failure.MessageID, failure.OrderID = tx.Now(), o.MessageID, o.ID
		tx.AfterCommit(func() { t.failures.put(&o, failure) })
		if err := markFailing(tx, &o); err != nil {
			return err
		}
		o.ExitStatus = report.ExitStatus
		return t.end(tx, &o, room.OrderFailed, room.OrderReason(report.Reason))
	})
}

// finishSilently ends a run that has succeeded without a reply. A conversation may choose that, but a script's requester is waiting.
func (t *Timeline) finishSilently(tx *store.Tx, o *order) error {
	if err := clearFailing(tx, o); err != nil {
		return err
	}
	switch {
	case o.Stopping():
		return t.end(tx, o, room.OrderDone, o.Reason)
	case o.Mode == room.ModeScript:
		return t.end(tx, o, room.OrderDone, room.OrderReason(room.RunNoOutput))
	}
	return t.finish(tx, o, room.OrderDone, room.OrderReason(room.RunNoOutput))
}

// abort ends a run whose program has not come to its end. A stop has had its notice, and gets another only if it may not have worked.
func (t *Timeline) abort(tx *store.Tx, o *order, reason room.OrderReason) error {
	switch {
	case o.Stopping() && !o.MayContinue:
		return t.finish(tx, o, room.OrderCancelled, o.Reason)
	case o.Stopping():
		return t.end(tx, o, room.OrderCancelled, o.Reason)
	case o.restored: // its end may be among what the restore has lost
		reason = room.ReasonRestored
	}
	return t.end(tx, o, room.OrderFailed, reason)
}

// ReportProgress puts a line into the status of a running order; "" removes it. It does nothing for any other order.
func (t *Timeline) ReportProgress(tx *store.Tx, id uuid.UUID, line string) error {
	o, err := selectOrder(tx, id)
	if err != nil || o.State != room.OrderRunning || o.Stopping() {
		return store.NoRowIsZero(err)
	}
	return t.setProgress(tx, o.runNo, cleanProgress(line))
}

func cleanProgress(line string) string {
	var redactor redact.Redactor
	return truncate.FitBytes(strings.Join(strings.Fields(redactor.Text(strings.ToValidUTF8(line, ""))), " "), maxProgress)
}

func (t *Timeline) setProgress(tx *store.Tx, runNo int64, line string) error {
	o, err := selectOrderByNo(tx, runNo)
	if err != nil || o.Progress == line {
		return err
	}
	o.Progress = line
	return t.save(tx, &o)
}
