package rule

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/pattern"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// mismatches warns of the patterns of a task_failed rule that cannot match, and of those that match none of the project's failures
// but nearly match one. A pattern that merely has not matched yet gets no warning: that is what most rules wait for.
func mismatches(tx store.Reader, r *Rule) (warnings []string, err error) {
	if r.Trigger != TaskFailed || r.Task+r.Exception+r.Engine+r.Queue == "" {
		return nil, nil
	}
	groups, err := groupsSince(tx, r.project.No, time.Unix(0, 0))
	if err != nil {
		return nil, err
	}
	queues, err := queuesOf(tx, r.project.No)
	if err != nil {
		return nil, err
	}
	groups = slices.DeleteFunc(groups, func(g group) bool { return g.catchAll })
	var engines, tasks, queueNames []string
	for _, g := range groups {
		engines, tasks = append(engines, g.engine), append(tasks, g.name)
	}
	for _, q := range queues {
		engines, queueNames = append(engines, q.engine), append(queueNames, q.name)
	}
	exception, err := r.exceptionMismatch(tx, groups)
	return slices.DeleteFunc([]string{nearMiss("engine", r.Engine, engines), nearMiss("task", r.Task, tasks),
		nearMiss("queue", r.Queue, queueNames), exception}, func(s string) bool { return s == "" }), err
}

// nearMiss warns of a pattern that matches no name, but would if it were not for upper and lower case, or for a missing module.
func nearMiss(field, typed string, names []string) string {
	if slices.ContainsFunc(names, func(name string) bool { return pattern.Matches(typed, name) }) {
		return ""
	}
	for _, name := range names {
		if typed, lower := strings.ToLower(typed), strings.ToLower(name); pattern.Matches(typed, lower) || pattern.Matches("*."+typed, lower) {
			return fmt.Sprintf("The %s pattern does not match %s: a pattern must match the whole name, in the same case.",
				field, truncate.Runes(name, maxText))
		}
	}
	return ""
}

func (d *Definition) exceptionMismatch(tx store.Reader, groups []group) (string, error) {
	notInClass := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_.<>*?", r)
	}
	switch {
	case d.Exception == "":
		return "", nil
	case strings.ContainsFunc(d.Exception, notInClass):
		return "The rule can never fire: exception takes one class, or a pattern with * and ?. To match the exception's text, use message.", nil
	case d.Exception == task.PoolWrapper:
		return "The rule can never fire: these failures have their real class, such as WorkerLostError or TimeLimitExceeded.", nil
	}
	warning, bare := "", task.BareClass(d.Exception)
	for _, g := range groups {
		class := task.BareClass(g.class)
		if !pattern.Matches(d.Task, g.name) || !pattern.Matches(strings.ToLower(bare), strings.ToLower(class)) {
			continue
		}
		sample, err := sampleOf(tx, g)
		if err != nil || d.fitsException(&sample) {
			return "", err
		}
		if warning != "" || strings.Trim(bare, "*?") == "" {
			continue
		}
		classes := failure.Classes(sample.text, sample.traceback)
		if whole := classes[len(classes)-1]; strings.Contains(whole, ".") || !pattern.Matches(bare, class) {
			warning = fmt.Sprintf("The exception pattern does not match %s, which task %s raises. Use that name, or %s.",
				whole, truncate.Runes(g.name, maxText), class)
		} else {
			warning = fmt.Sprintf("The exception pattern does not match the %s of task %s: its traceback is missing or truncated, "+
				"so its module is unknown. Leave the module out.", class, truncate.Runes(g.name, maxText))
		}
	}
	return warning, nil
}
