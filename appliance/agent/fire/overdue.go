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
	scheduledFor, firedAt, endedAt time.Time
	succeeded                      bool
	unconfirmed                    bool // the task may have run
	reason                         string
	earlierSlots                   int // that were left out together with it
}

func (s submission) found() bool { return !s.endedAt.IsZero() }

func (s submission) failed() bool { return s.found() && !s.succeeded }

// Overdue explains an overdue schedule.
type Overdue struct {
	ScheduledFor time.Time // of the run that it is about
	Why          string
	Unconfirmed  bool // that run may have run
	Overtaken    bool // that run was not submitted, but a later one was
	// Trigger is the command that submits the task, without --project. It is empty unless the task is known not to be submitted.
	// After a restore that is known only up to the backup, and Why says so.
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

// IsOver reports whether nothing is left to do: a later run stands in for the one that was not submitted.
func (o Overdue) IsOver(s *schedule.Schedule) bool {
	return o.Overtaken && !o.Unconfirmed && s.CatchUp != schedule.FireAll
}

// Title names the trouble of the schedule with that name.
func (o Overdue) Title(name string) string {
	switch {
	case o.Unconfirmed:
		return "a run of schedule " + name + " is unconfirmed"
	case o.Overtaken:
		return "a run of schedule " + name + " was not submitted"
	}
	return "schedule " + name + " is overdue"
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
	missing, err := missingOf(tx, s)
	if err != nil {
		return o, err
	}
	came, _, err := newestRunThatCame(tx, s)
	if err != nil {
		return o, err
	}
	laterRunsCame := !last.failed() && (s.SeenAt == nil || !came.IsZero())
	switch {
	case laterRunsCame && missing.count() > 0:
		return missing.explain(tx, s)
	case last.failed():
		o.ScheduledFor = last.scheduledFor
		o.Why = last.failure()
		o.Unconfirmed = last.unconfirmed
	case !last.found() && s.SeenAt == nil:
		o.Why = "Its last run is unconfirmed and may have run: retention has removed the details. " + checkFirst
		o.Unconfirmed = true
	}
	if len(missing.unconfirmed) > 0 && !o.Unconfirmed {
		o.Why += " " + newest(missing.unconfirmed).failure()
	}
	return o.withRemedy(tx, s, last, missing)
}

// withRemedy adds what to do about the run that o explains, and about the other missing ones.
func (o Overdue) withRemedy(tx store.Reader, s *schedule.Schedule, run submission, missing missingRuns) (_ Overdue, err error) {
	if o.project, err = projectSlug(tx, s.ProjectNo); err != nil {
		return o, err
	}
	if run.failed() && !o.Unconfirmed && len(missing.unconfirmed) == 0 {
		o.Trigger = "signalbox schedules trigger " + s.ID.String()
		beforeRestore, err := isBeforeRestore(tx, run.scheduledFor)
		if err != nil {
			return o, err
		}
		if beforeRestore {
			o.Why += " " + restoreWarning
		}
	}
	if left := missing.whatIsLeft(s, o.project); left != "" {
		o.Why += " " + left
	}
	return o, nil
}

func (s submission) failure() string {
	run := "The run of " + s.scheduledFor.UTC().Format(time.RFC3339)
	if s.unconfirmed {
		return run + " is unconfirmed and may have run: " + whyUnconfirmed(s.reason) + ". " + checkFirst
	}
	return run + " was not submitted: " + quoteReason(s.reason) + "."
}

// whyUnconfirmed shortens the agents' long message about a broker that hangs.
func whyUnconfirmed(reason string) string {
	if strings.Contains(reason, indeterminate) {
		return "the agent's call to the broker timed out"
	}
	return quoteReason(reason)
}

func quoteReason(reason string) string {
	return strings.TrimRight(truncate.Runes(reason, maxReason), ". \n")
}
