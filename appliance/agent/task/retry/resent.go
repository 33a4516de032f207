package retry

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// When an order fails, its application or its customer often sends it again, under a new id. The later task then stands for the work:
// it has done it, will do it, or is the one to retry. Equal arguments do not prove equal work, so whatever skips such a task says so.

// Resend is how strong the evidence is that another task stands for a failed one.
type Resend int

// The grades, from the weakest.
const (
	NotResent     Resend = iota
	ResendUnknown        // a later task looks the same, but so would other work: the arguments are all masked, or many tasks have them
	ResendUnheard        // Celery's events have had a gap since it was sent, and no agent reports for its worker
	MaybeResent          // one of the few tasks that have its values came later, was not over when it was sent, or was cancelled
	Resent               // a later task has equal arguments
)

// State is why a retry skips the task, or NotRetried.
func (r Resend) State() State {
	switch r {
	case Resent:
		return TaskResent
	case MaybeResent:
		return TaskMaybeResent
	}
	return NotRetried
}

// call is a task with its name and arguments.
type call struct {
	Target
	signature
	id          uuid.UUID
	name        string
	arguments   string // see inCommonForm
	createdAt   time.Time
	finishedAt  time.Time
	failed      bool // or was lost, or has expired
	hasRetry    bool // that may have run
	isRetry     bool
	isCancelled bool  // by a user
	isVoid      bool  // it was cancelled or revoked
	isEndless   bool  // its end is unknown, so it may have done its work
	origin      *call // the task that its application sent, which retries have led to this one; see selectFailedCall
}

func (c *call) setArguments(args, kwargs []byte) {
	positional, named := inCommonForm(args), inCommonForm(kwargs)
	c.arguments, c.signature = positional+" "+named, signatureOf(positional, named)
}

// isLive reports whether the task has done its work or is still to do it.
func (c call) isLive() bool { return !c.failed && !c.isVoid && !c.isEndless }

// inCommonForm gives the same text for a value that an agent has reported as JSON, and that Celery's events have printed.
func inCommonForm(stored []byte) string {
	var printed string
	if json.Unmarshal(stored, &printed) == nil {
		value, err := celeryevent.LiteralToJSON(withPlainLiterals(printed))
		if err != nil {
			return printed
		}
		stored = value
	}
	doc, err := rawjson.Parse(stored)
	if err != nil {
		return string(stored)
	}
	defer doc.Release()
	return string(rawjson.AppendCanonical(nil, doc.Root()))
}

// isDistinctive reports whether there are arguments, and none is masked or cut.
func (c call) isDistinctive() bool {
	isLossy := slices.ContainsFunc(task.LossMarks[:], func(mark string) bool { return strings.Contains(c.arguments, mark) })
	return !isLossy && !strings.Contains(c.arguments, "...") && strings.Trim(strings.ReplaceAll(c.arguments, "null", ""), `"[](){} `) != ""
}

type taskName struct{ engine, name string }

func byName(calls []call) map[taskName][]call {
	groups := map[taskName][]call{}
	for _, c := range calls {
		key := taskName{c.Engine, c.name}
		groups[key] = append(groups[key], c)
	}
	return groups
}

func byID(a, b uuid.UUID) int { return bytes.Compare(a[:], b[:]) }

// FindResent compares those of a project's tasks that failed or were lost with the other tasks of their name.
func FindResent(tx store.Reader, targets ...Target) (map[Target]Resend, error) {
	var failed []call
	for _, target := range targets {
		c, err := selectFailedCall(tx, target)
		if store.NoRowIsZero(err) != nil {
			return nil, err
		}
		if c.failed && !c.hasRetry && len(c.values) > 0 {
			failed = append(failed, c)
		}
	}
	if len(failed) == 0 {
		return nil, nil
	}
	twins, err := selectTwins(tx, failed)
	if err != nil {
		return nil, err
	}
	resent, others := map[Target]Resend{}, byName(twins)
	for name, failed := range byName(failed) {
		latest, lookalikes := latestByArguments(others[name]), spellingsOf(others[name])
		for _, c := range failed {
			if later, ok := latest[c.arguments]; ok && (byArrival(later, c) > 0 || lookalikes.hasEqualSinceOrigin(c)) {
				resent[c.Target] = Resent
				continue
			}
			resent[c.Target], err = allowForGaps(tx, c, lookalikes.resendOf(c))
			if err != nil {
				return nil, err
			}
		}
	}
	return resent, nil
}

// allowForGaps returns the grade of a call, unless none was found and the work could have been sent and done without a trace.
func allowForGaps(tx store.Reader, c call, found Resend) (Resend, error) {
	if found != NotResent || c.Engine != engine.Celery {
		return found, nil
	}
	gap, err := task.GapAfter(tx, c.ProjectNo, c.origin.createdAt)
	if err != nil {
		return found, err
	}
	head, err := task.Find(tx, c.ProjectNo, c.Engine, c.origin.TaskID)
	if h := history.Of(c.Engine, &head); err != nil || !h.HasUnheardFailure() && (gap == nil || !h.RestsOnStream()) {
		return found, err
	}
	return ResendUnheard, nil
}

// IsResentDuring reports whether the task may have been sent again after a bulk retry had chosen it. It is asked before each of that
// one's retries, so it reads only the tasks that have arrived since.
func (t Target) IsResentDuring(tx store.Reader, parentNo int64) (bool, error) {
	c, err := selectCall(tx, t)
	if err != nil || !c.failed || !c.identifiesWork(1) {
		return false, store.NoRowIsZero(err)
	}
	arrived, err := selectCallsDuring(tx, c, parentNo)
	if err != nil || !slices.ContainsFunc(arrived, func(later call) bool { return c.mayEqual(later.signature) && !later.isVoid }) {
		return false, err
	}
	resent, err := FindResent(tx, t)
	return resent[t] >= MaybeResent, err
}

// succeededAs finds what an unconfirmed retry of that time has led to: the success of the task itself or, since the id of a new task
// is unknown, of one with the same arguments. It returns that task's id, or "".
func (t Target) succeededAs(tx store.Reader, retriedAt time.Time) (string, error) {
	c, err := selectCall(tx, t)
	if err != nil {
		return "", store.NoRowIsZero(err)
	}
	successes, err := selectSuccessesSince(tx, c, retriedAt)
	for _, s := range successes {
		if s.id == c.id || c.isDistinctive() && s.arguments == c.arguments && !s.isRetry {
			return s.TaskID, err
		}
	}
	return "", err
}

var digits = regexp.MustCompile(`[0-9]+`)

// clue is a part of the arguments that every form of them contains; "" if there is none.
func (c call) clue() string {
	longest := ""
	if strings.Contains(c.arguments, `\`) { // an escape has digits of its own
		return ""
	}
	for _, run := range digits.FindAllString(c.arguments, -1) {
		run = strings.Trim(run, "0") // a date or an amount may be written without them
		if len(run) > len(longest) {
			longest = run
		}
	}
	return longest
}

func byArrival(a, b call) int { return byID(a.id, b.id) }

// latestByArguments is empty if several calls failed and all look alike, as when argsrepr hides their arguments.
func latestByArguments(calls []call) map[string]call {
	latest := map[string]call{}
	failures, seen := 0, map[string]bool{}
	for _, c := range calls {
		if !c.isDistinctive() {
			continue
		}
		seen[c.arguments] = true
		if c.failed && !c.isRetry {
			failures++
		}
		if !c.isVoid && !c.isEndless && byArrival(c, latest[c.arguments]) > 0 {
			latest[c.arguments] = c
		}
	}
	if failures > 1 && len(seen) == 1 {
		return nil
	}
	return latest
}

// FullStatus is the status with Resend, without the command of that number. It reads thousands of rows.
func (t Target) FullStatus(tx store.Reader, except int64) (Status, error) {
	s, err := t.StatusAmong(tx, 0, except)
	if err != nil {
		return s, err
	}
	resent, err := FindResent(tx, t)
	s.Resend = resent[t]
	return s, err
}

func resentWarning(tasks int) string {
	return "For " + human.Count(tasks, "task") + ", a later one has the same arguments, so a retry may do the work twice."
}

func maybeResentWarning(tasks int) string {
	return "For " + human.Count(tasks, "task") + ", another one may be the same work. " + checkForResend
}

func resendUnknownWarning(tasks int) string {
	return "For " + human.Count(tasks, "task") + ", Signalbox cannot tell whether the work was sent again, because arguments are masked, " +
		"unreadable or shared by many tasks. " + checkForResend
}

func resendUnheardWarning(tasks int) string {
	return "For " + human.Count(tasks, "task") + ", Signalbox cannot tell whether the work was sent again, because it has missed events since. " +
		checkForResend
}

const checkForResend = "Check in your application's records, or a retry may do it twice."
