package timeline

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

// Run is one execution of a runner's command, for one or more messages. It is queued with a message and ends in the
// transaction of its reply or notice, so no crash loses or doubles an outcome.
type Run struct {
	ID, AgentID, MessageID, ThreadID uuid.UUID
	AgentName                        string
	StartedAt                        time.Time
	MayStop                          bool // of whoever listed it

	itemNo, agentNo, roomNo, threadNo int64
	senderNo                          int64
	askedAt                           time.Time
	askedBy                           room.ActorKind
	running, restored, archived       bool
	direct, edited, ended, bridged    bool
	unreachable                       bool // contact with its runner is lost
}

func (r Run) thread() thread { return thread{r.threadNo, r.ThreadID} }

var errRunEnded = room.Refuse(room.CodeRunEnded, "this run has already ended")

// failureNotices follow the agent's name.
var failureNotices = map[room.RunFailure]string{
	room.RunFailed:      "failed. Its owner can see why on the agent's page or in the runner's log.",
	room.RunTimedOut:    "timed out. Its owner can see why on the agent's page or in the runner's log.",
	room.RunInterrupted: "was interrupted and may have done some or all of the work. Check that before you ask again.",
	room.RunNoOutput:    "finished without output.",
	room.RunTooLong:     "was stopped because its output is too long for a message.",
	room.RunRefused:     "finished, but the server refused its reply. Its owner can see why on the agent's page or in the runner's log.",
}

const restoredNotice = "may have handled this before the server went back to an earlier state. Check that before you ask again."

// failureNotice does not call a run interrupted whose end a restore may have lost.
func (r Run) failureNotice(reason room.RunFailure) string {
	if r.restored && reason == room.RunInterrupted {
		return restoredNotice
	}
	return failureNotices[reason]
}

// reportNotice warns if the runner cut a program short and cannot show that it is gone.
func (r Run) reportNotice(report room.RunReport) string {
	notice := r.failureNotice(report.Reason)
	switch report.Reason {
	case room.RunTimedOut, room.RunInterrupted, room.RunTooLong:
		if !report.ProcessesGone {
			notice += " Some of its processes may still be running."
		}
	}
	return notice
}

// queueRuns queues a run for each agent with a runner that a new message addresses.
func queueRuns(tx *store.Tx, cast *room.Cast, it room.Item, a feed.Audience) error {
	if it.Kind != room.ItemMessage || len(a.Flagged) == 0 && !a.FlagAll {
		return nil
	}
	var agents []int64
	for i := range cast.Members {
		if gets, addressed := a.Decide(&cast.Members[i], &it); gets && addressed {
			agents = append(agents, cast.Members[i].Agent.No)
		}
	}
	return insertRuns(tx, it, agents)
}

const editedMark = "*(The question was edited after work on this answer began.)*\n\n"

// answerRun ends the run whose reply a draft is, if any. It marks the text itself, so that every client shows the mark.
func answerRun(tx *store.Tx, s *scene, d *Draft) error {
	if d.RunID == uuid.Nil {
		return nil
	}
	r, err := openRun(tx, s.actor.No, d.RunID)
	if err != nil {
		return err
	}
	if r.threadNo != s.root.no {
		return fault.Field("thread_id", "must be %s, the thread of the run", r.ThreadID)
	}
	if err := clearFailing(tx, r); err != nil {
		return err
	}
	if err := setNeedsMention(tx, r.agentNo, d.NeedsMention); err != nil {
		return err
	}
	if err := setUnreachable(tx, r, false); err != nil {
		return err
	}
	if s.fellows, err = selectFellowAgents(tx, r); err != nil {
		return err
	}
	if r.edited {
		d.Body = editedMark + d.Body
	}
	return finishRun(tx, r, "answered")
}

// withholdRepeats removes the agents that a run's reply mentions although they got its question too, and returns a notice for each.
// A reply often repeats its order, which would have them do the work twice.
func (s *scene) withholdRepeats(addressed map[int64]bool) (notices []reply) {
	for _, no := range s.fellows {
		if !addressed[no] {
			continue
		}
		delete(addressed, no)
		body := fmt.Sprintf("%s already got the message that %s answered, so this answer does not start it again. Mention it if it has more to do.",
			memberOf(s.cast, no).Agent.Name, s.actor.Name)
		notices = append(notices, reply{body: body, short: "already got the message"})
	}
	return notices
}

func openRun(tx store.Reader, agentNo int64, id uuid.UUID) (Run, error) {
	r, err := selectRun(tx, id)
	if fault.Is(err, fault.NotFound) || err == nil && (r.agentNo != agentNo || !r.running) {
		return r, errRunEnded
	}
	return r, err
}

// endRun ends a run with a notice in its thread. An archived room takes none.
func (t *Timeline) endRun(tx *store.Tx, r Run, notice string) error {
	if err := finishRun(tx, r, "ended"); err != nil || r.archived {
		return err
	}
	return t.postOutcome(tx, r, notice)
}

// abortRun ends a run whose work may be incomplete. It drops the messages queued in its conversation, because their senders wrote
// them without knowing that. Those that a bridge has not delivered yet are dropped by withhold.
func (t *Timeline) abortRun(tx *store.Tx, r Run, notice string) error {
	if err := t.endRun(tx, r, notice); err != nil {
		return err
	}
	if !r.running { // a stop has dropped its queue, so what waits now was sent afterwards
		return nil
	}
	if err := markAborted(tx, r, tx.Now()); err != nil {
		return err
	}
	open, err := selectStoppableRuns(tx, r.roomNo, r.agentNo, r.conversationNo())
	if err != nil {
		return err
	}
	// A restored run never starts either, but needs its own notice, since it may have run after the backup was taken.
	queued := slices.DeleteFunc(open, func(q Run) bool { return q.running || q.ended || q.restored })
	if len(queued) == 0 {
		return nil
	}
	for _, q := range queued {
		if err := finishRun(tx, q, "ended"); err != nil {
			return err
		}
	}
	body := fmt.Sprintf("%s did not start on %s, because the run before did not succeed. Send what you still want done again with `@%[1]s`.",
		r.AgentName, human.Count(len(queued), "queued message"))
	return t.postInThread(tx, r.roomNo, queued[0].thread(), NewItem{Body: body})
}

// postInThread posts the text of n as an automatic notice.
func (t *Timeline) postInThread(tx *store.Tx, roomNo int64, root thread, n NewItem) error {
	cast, err := t.Cast(tx, roomNo)
	if err != nil || cast.Room.ArchivedAt != nil {
		return err
	}
	n.Kind, n.Sender, n.Automatic = room.ItemMessage, room.Platform(), true
	n.ThreadNo, n.ThreadID = root.no, root.id
	_, err = t.Append(tx, cast, n, feed.Audience{})
	return err
}

// FailRun ends a run of the agent with a notice. A run that has ended is refused with room.CodeRunEnded; if it was stopped, its
// thread still learns what became of it.
func (t *Timeline) FailRun(ctx context.Context, agentNo int64, report room.RunReport) error {
	err := t.failRun(ctx, agentNo, report)
	return t.confirmStop(ctx, err, agentNo, report.ID, lateNotice(report))
}

func (t *Timeline) failRun(ctx context.Context, agentNo int64, report room.RunReport) error {
	if _, known := failureNotices[report.Reason]; !known {
		return fault.Field("reason", "must be failed, timed_out, interrupted, no_output, too_long or refused")
	}
	detail := maskDetail(report.Detail)
	return t.store.Update(ctx, "room_run_end", func(tx *store.Tx) error {
		r, err := openRun(tx, agentNo, report.ID)
		if err != nil {
			return err
		}
		switch report.Reason {
		case room.RunInterrupted: // says nothing about the program
		case room.RunNoOutput:
			err = noteSilentRun(tx, r)
		default:
			err = markFailing(tx, r)
			failure := Failure{At: tx.Now(), MessageID: r.MessageID, Reason: report.Reason, Detail: detail}
			tx.AfterCommit(func() { t.failures.put(r, failure) })
		}
		if err != nil {
			return err
		}
		if report.Reason == room.RunNoOutput || report.Reason == room.RunRefused { // the program itself succeeded
			if err := setNeedsMention(tx, agentNo, report.NeedsMention); err != nil {
				return err
			}
			return t.endRun(tx, r, r.reportNotice(report))
		}
		return t.abortRun(tx, r, r.reportNotice(report))
	})
}

// noteSilentRun counts a run without output as a failure, unless the program has replied through its tools.
func noteSilentRun(tx *store.Tx, r Run) error {
	hasPosted, err := hasPostedSinceQuestion(tx, r)
	if err != nil {
		return err
	}
	if hasPosted {
		return clearFailing(tx, r)
	}
	return markFailing(tx, r)
}

// Runs lists the runs in progress in a room, oldest first, without those whose runner is unreachable. Rights as in Since.
func (t *Timeline) Runs(ctx context.Context, by room.Actor, roomNo int64) (runs []Run, err error) {
	err = t.store.View(ctx, func(tx store.Reader) error {
		cast, err := t.Cast(tx, roomNo)
		if err != nil {
			return err
		}
		runs, err = selectRunningIn(tx, roomNo)
		for i := range runs {
			runs[i].MayStop = mayStop(cast, by, runs[i].agentNo)
		}
		return err
	})
	return runs, err
}
