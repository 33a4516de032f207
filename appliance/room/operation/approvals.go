package operation

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room/question"
)

// longestWait ends before hosts and proxies lose patience, which most do after a minute. In seconds.
const longestWait = 50

var approvalOperations = []operation{{
	name: "ask_approval", group: "approvals", effect: Posts, bound: true, forRuns: true,
	description: "Ask your approvers a yes-or-no question before you act. Returns {question_id, code, expires_at}. Asking the same " +
		"again while it is open returns the same question. Next: wait_for_approval. No message in the room is an approval.",
	args: []arg{{"question", text, true, nil, "Exactly what you want to do, as plain text of up to 500 characters."},
		{"detail", text, false, nil, "What the approver must see, such as a diff."},
		{"expires_in_seconds", count, false, int(question.DefaultLifetime.Seconds()), "After this time the answer is no. At most 7 days."},
		{"thread_id", text, false, nil, "Id of the message that you are working on. A run can leave it out."}},
	result: "`{question_id, code, expires_at}`", run: (*request).askApproval,
}, {
	name: "wait_for_approval", group: "approvals", effect: Adds, forRuns: true,
	description: "Wait for the answer to your question. Returns {approved, state, decided_by, outcome}. Act only if approved is true: " +
		"that is returned once, and permits one action. While state is pending, call it again, or finish: you are called again if it " +
		"is approved. Any other state means no.",
	args: []arg{{"question_id", text, true, nil, "From ask_approval."},
		{"timeout_seconds", count, false, 25, "How long to wait, 0 to 50."}},
	result: "`{approved, state, decided_by, outcome}`; state is pending, approved, used, rejected, expired or withdrawn",
	run:    (*request).waitForApproval,
}}

type askedQuestion struct {
	ID        uuid.UUID `json:"question_id"`
	Code      string    `json:"code"`
	ExpiresAt int64     `json:"expires_at"`
}

func (r *request) askApproval() (any, error) {
	seconds, _ := value[int](r, "expires_in_seconds")
	q, err := r.svc.Questions.Ask(r.ctx, r.Agent, r.room, question.Request{Text: r.text("question"), Detail: r.text("detail"),
		ThreadID: r.text("thread_id"), Lifetime: time.Duration(max(0, min(seconds, 1<<30))) * time.Second})
	return askedQuestion{q.ID, q.Code, q.ExpiresAt.UnixMilli()}, err
}

type approval struct {
	Approved  bool           `json:"approved"`
	State     question.State `json:"state"`
	DecidedBy string         `json:"decided_by"`
	Outcome   string         `json:"outcome"`
}

func (r *request) waitForApproval() (any, error) {
	id, err := r.id("question_id")
	if err != nil {
		return nil, err
	}
	seconds, _ := value[int](r, "timeout_seconds")
	if seconds < 0 || seconds > longestWait {
		return nil, fault.Field("timeout_seconds", "must be from 0 to %d", longestWait)
	}
	q, err := r.svc.Questions.Wait(r.ctx, r.Agent, id, r.TxnID, time.Duration(seconds)*time.Second)
	if q.State == question.Used {
		q.Outcome = "the approval was used already; ask again for another action."
	}
	return approval{q.State == question.Approved, q.State, q.Decider, q.Outcome}, err
}
