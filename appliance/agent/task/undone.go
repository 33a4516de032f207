package task

import (
	"bytes"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// Undone is what a failure group has left undone. That its task succeeds again says nothing about those that failed.
type Undone struct {
	Unretried               // without the repeated ones
	retries   OutcomeCounts // of the retried ones; work that has failed several times counts once
	steps     int           // of workflows, whose retry has succeeded
	repeated  int           // see countRepeated
	caveat    string        // of the retries that have succeeded
}

// CountUndone checks the newest failures of a group.
func CountUndone(tx store.Reader, group uuid.UUID) (u Undone, err error) {
	failed, checked, err := selectFailedOfGroup(tx, group)
	if err != nil {
		return u, err
	}
	u = Undone{Unretried: unretriedAmong(failed, checked), retries: OutcomeCounts{}}
	if err := u.followRetries(tx, failed); err != nil {
		return u, err
	}
	u.repeated, err = countRepeated(tx, slices.DeleteFunc(failed, func(t groupMember) bool { return t.retries != NotRetried }))
	u.tasks[NotRetried] -= u.repeated
	return u, err
}

func (u *Undone) followRetries(tx store.Reader, failed []groupMember) error {
	counted := map[[2]string]bool{} // by engine and id
	retried := map[string][]string{}
	for _, t := range failed {
		if t.retries == Retried {
			retried[t.Engine] = append(retried[t.Engine], t.TaskID)
		} else {
			counted[[2]string{t.Engine, t.TaskID}] = true
		}
	}
	for engine, ids := range retried {
		work, err := WorkOf(tx, failed[0].ProjectNo, engine, ids, 0)
		if err != nil {
			return err
		}
		for _, w := range work {
			last := [2]string{engine, w.LastTaskID}
			if counted[last] {
				continue
			}
			counted[last] = true
			u.retries[w.Outcome]++
			if w.Outcome != OutcomeSucceeded {
				continue
			}
			u.caveat = RetryCaveat(engine)
			if w.RetriedStep {
				u.steps++
			}
		}
	}
	return nil
}

// countRepeated counts the tasks that their application seems to have sent again under a new id: a later task with the same name
// and arguments has succeeded. One success stands for one failure.
func countRepeated(tx store.Reader, failed []groupMember) (n int, err error) {
	open := map[taskCall][]datedCall{}
	var name string
	for _, t := range failed {
		call, err := selectCall(tx, t)
		if err != nil {
			return 0, err
		}
		if call.isDistinctive() {
			open[call.taskCall], name = append(open[call.taskCall], call), call.name
		}
	}
	areAllAlike := len(open) == 1 && len(failed) > 1 // as when argsrepr hides the arguments
	if len(open) == 0 || areAllAlike {
		return 0, nil
	}
	successes, err := selectSuccessesAfter(tx, failed[0], failed[len(failed)-1], name)
	for _, success := range successes {
		if waiting := open[success.taskCall]; len(waiting) > 0 && success.at.After(waiting[0].at) {
			open[success.taskCall] = waiting[1:]
			n++
		}
	}
	return n, err
}

// AddRepeated is countRepeated for the tasks of a retry. They are not skipped, because equal arguments do not prove equal work.
func (d *RetryDoubts) AddRepeated(tx store.Reader, projectNo int64, engine string, ids []string) error {
	byName := map[string][]groupMember{}
	for _, id := range ids {
		t, name, err := selectMember(tx, RetryTarget{projectNo, engine, id})
		if store.NoRowIsZero(err) != nil {
			return err
		}
		if err == nil {
			byName[name] = append(byName[name], t)
		}
	}
	for _, failed := range byName {
		slices.SortFunc(failed, func(a, b groupMember) int { return bytes.Compare(a.id[:], b.id[:]) })
		n, err := countRepeated(tx, failed)
		if err != nil {
			return err
		}
		d.Repeated += n
	}
	return nil
}

func repeatedWarning(tasks int) string {
	return "For " + human.Count(tasks, "task") + ", a later one with the same arguments succeeded, so a retry may do the work twice."
}

// isDistinctive reports whether there are arguments, and none is masked or cut.
func (c taskCall) isDistinctive() bool {
	arguments := c.args + c.kwargs
	isLossy := slices.ContainsFunc(lossMarks[:], func(mark string) bool { return strings.Contains(arguments, mark) })
	return !isLossy && !strings.Contains(arguments, "...") && strings.Trim(strings.ReplaceAll(arguments, "null", ""), `"[](){}`) != ""
}

// NotDone counts the tasks whose work is known not to have succeeded so far.
func (u Undone) NotDone() int {
	return u.tasks[NotRetried] + u.unfinished() + u.retries[OutcomeFailedAgain]
}

func (u Undone) unfinished() int {
	return u.tasks[RetryInProgress] + u.retries[OutcomeRunning] + u.retries[OutcomeRevoked]
}

func (u Undone) inDoubt() int {
	return u.tasks[RetryUnconfirmed] + u.tasks[TaskRanAgain] + u.tasks[RetryUnknown] + u.tasks[RetryHeld] + u.retries[OutcomeUnknown]
}

// Summary is "3 tasks are not done", and what else is open. It is "" only if all the work is known to be done, or was cancelled.
func (u Undone) Summary() string {
	var parts []string
	if n := u.NotDone(); n > 0 {
		parts = append(parts, human.Plural(n, "task is", "tasks are")+" not done")
	}
	if n := u.inDoubt(); n > 0 {
		parts = append(parts, human.Count(n, "task")+" may not be done")
	}
	if u.steps > 0 {
		parts = append(parts, human.Plural(u.steps, "retry", "retries")+" did not continue a workflow")
	}
	if u.repeated > 0 {
		parts = append(parts, human.Plural(u.repeated, "task seems", "tasks seem")+" to have been sent again")
	}
	text := strings.Join(parts, ", ")
	switch {
	case u.checked < maxCheckedFailures:
		return text
	case text == "":
		return "older tasks may not be done"
	}
	return "at least " + text
}

// TitleNote keeps the first line of an all-clear from reading as if the failed work were done.
func (u Undone) TitleNote() string {
	if summary := u.Summary(); summary != "" {
		return "; " + summary
	}
	return ""
}

// String explains the summary in sentences.
func (u Undone) String() string {
	var parts []string
	if n := u.retries[OutcomeFailedAgain]; n > 0 {
		parts = append(parts, retriesOfTasks(n)+" failed again.")
	}
	if n := u.unfinished(); n > 0 {
		parts = append(parts, retriesOfTasks(n)+" had not succeeded.")
	}
	if n := u.retries[OutcomeUnknown]; n > 0 {
		parts = append(parts, retriesOfTasks(n)+" had no known result.")
	}
	if text := u.Unretried.String(); text != "" {
		parts = append(parts, text)
	}
	if u.repeated > 0 {
		parts = append(parts, repeatedWarning(u.repeated))
	}
	if u.steps > 0 {
		parts = append(parts, StepsWarning(u.steps))
	} else if u.caveat != "" {
		parts = append(parts, "Note that "+u.caveat+".")
	}
	return strings.Join(parts, " ")
}

func retriesOfTasks(n int) string {
	if n == 1 {
		return "The retry of 1 task"
	}
	return "The retries of " + human.Count(n, "task")
}
