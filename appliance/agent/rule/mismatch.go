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

// mismatches warns of the patterns of a task_failed rule that cannot match, and of those that narrowly miss one of the project's
// failures. A pattern that merely has not matched yet gets no warning: that is what most rules wait for.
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
	groups = slices.DeleteFunc(slices.Clone(groups), func(g group) bool { return !pattern.Matches(d.Task, g.name) })
	warning, bare := "", task.BareClass(d.Exception)
	matched := map[string]bool{} // by class
	var noModule []group
	for _, g := range groups {
		class := task.BareClass(g.class)
		if !pattern.Matches(strings.ToLower(bare), strings.ToLower(class)) {
			continue
		}
		sample, err := sampleOf(tx, g)
		if err != nil {
			return "", err
		}
		if d.fitsException(&sample) {
			if bare == d.Exception {
				return "", nil
			}
			matched[class] = true
			continue
		}
		classes := failure.Classes(sample.text, sample.traceback)
		whole := classes[len(classes)-1]
		if !strings.Contains(whole, ".") && pattern.Matches(bare, class) {
			noModule = append(noModule, g)
		} else if warning == "" {
			warning = fmt.Sprintf("The exception pattern does not match %s, which task %s raises. Use that name, or %s.",
				whole, truncate.Runes(g.name, maxText), class)
		}
	}
	// Connection errors have the longest tracebacks, so a pattern with a module can match a class and still miss its outages.
	anyClass := strings.Trim(bare, "*?") == ""
	for _, g := range noModule {
		class := task.BareClass(g.class)
		if !anyClass || matched[class] {
			return fmt.Sprintf("The exception pattern does not match the %s of task %s: its traceback is missing or truncated, "+
				"so its module is unknown. Leave the module out.", class, truncate.Runes(g.name, maxText)), nil
		}
	}
	switch {
	case anyClass || len(matched) > 0:
		return "", nil
	case warning != "":
		return warning, nil
	}
	return reportedAsAnother(tx, bare, groups)
}

// maxSamples bounds the tracebacks that reportedAsAnother reads, since it runs for each rule of a list.
const maxSamples = 50

// reportedAsAnother warns of a class that a recent traceback raises last, but that the failure does not have. Celery replaces an
// exception that it cannot pickle, such as httpx's HTTPStatusError, with a parent class.
func reportedAsAnother(tx store.Reader, class string, groups []group) (string, error) {
	for _, g := range groups[:min(len(groups), maxSamples)] {
		sample, err := sampleOf(tx, g)
		if err != nil {
			return "", err
		}
		_, after, raised := strings.Cut(sample.traceback, "\n    raise "+class+"(")
		if raised && !strings.Contains(after, `File "`) {
			return fmt.Sprintf("Task %s raises %s, but its failure is reported as %s. Use that name, and narrow the rule with message.",
				truncate.Runes(g.name, maxText), class, task.BareClass(g.class)), nil
		}
	}
	return "", nil
}
