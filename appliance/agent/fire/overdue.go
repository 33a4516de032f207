package fire

import (
	"strings"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

const (
	// alertWithin is how long a run that was not submitted can raise its schedule's first alert. Earlier releases raised none, and
	// an upgrade must not bring up all that they left behind.
	alertWithin = 7 * 24 * time.Hour
	// maxReason bounds the error that an alert quotes, in characters.
	maxReason = 300
)

// submission is how the latest awaited run that has ended went. It is zero if there is none.
type submission struct {
	scheduledFor, endedAt time.Time
	succeeded             bool
	unconfirmed           bool // an agent got the command and gave no result, so the task may have run
	reason                string
}

func (s submission) found() bool { return !s.endedAt.IsZero() }

func (s submission) failed() bool { return s.found() && !s.succeeded }

// Overdue explains an overdue schedule.
type Overdue struct {
	ScheduledFor time.Time // of the run that it is about
	Why          string
	// Trigger is the command that submits the task, without --project. It is empty unless the submission is what went wrong.
	Trigger string
	project string
}

// String is Why with the remedy.
func (o Overdue) String() string {
	if o.Trigger == "" {
		return o.Why
	}
	return o.Why + " To run it now: `" + o.Trigger + " --project " + o.project + "`."
}

// ExplainOverdue says why a schedule is overdue, and what to do.
func ExplainOverdue(tx store.Reader, s *schedule.Schedule) (o Overdue, err error) {
	o = Overdue{ScheduledFor: *s.DueAt, Why: s.WhyOverdue()}
	if !s.Ours() {
		return o, nil
	}
	last, err := lastSubmission(tx, s)
	if err != nil {
		return o, err
	}
	switch {
	case last.failed():
		o.ScheduledFor = last.scheduledFor
		o.Why = last.failure()
	case !last.found() && s.SeenAt == nil:
		o.Why = "Its last run was not confirmed as submitted, and retention has removed the details. Check whether the task ran."
	default:
		return o, nil
	}
	o.Trigger = "signalbox schedules trigger " + s.ID.String()
	o.project, err = projectSlug(tx, s.ProjectNo)
	return o, err
}

func (s submission) failure() string {
	run := "The run of " + s.scheduledFor.UTC().Format(time.RFC3339)
	reason := strings.TrimRight(truncate.Runes(s.reason, maxReason), ". \n")
	if s.unconfirmed {
		return run + " may not have been submitted: " + reason + ". Check whether the task ran."
	}
	return run + " was not submitted: " + reason + "."
}
