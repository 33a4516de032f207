package task

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// A sender can hide arguments from monitors with argsrepr and kwargsrepr. Celery's events obey that, but its agent reports the real
// values. Where both describe a task, the comparison shows what was meant to be hidden.

const (
	// Celery cuts its text at about 1,000 characters and below three levels of nesting, so values that lie beyond say nothing.
	maxUncutRepr  = 900
	maxReprLevels = 3
)

// dateOrTime matches the values that Celery prints in another form than the agent, such as datetime.date(2027, 1, 31).
var dateOrTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d|\d\d:\d\d:\d\d)`)

// reportedArguments has a task's args or kwargs from both sources, as JSON. Either may be nil.
type reportedArguments struct {
	shown []byte // a string, from Celery's events
	exact []byte // an array or object, from an agent
}

// add takes a report, unless there is one from that source already.
func (a *reportedArguments) add(value []byte) {
	switch {
	case len(value) == 0:
	case value[0] == '"' && a.shown == nil:
		a.shown = value
	case (value[0] == '[' || value[0] == '{') && a.exact == nil:
		a.exact = value
	}
}

// areHidden reports whether the agent has a value that Celery's text leaves out.
func (a *reportedArguments) areHidden() bool {
	var shown string
	if a.exact == nil || json.Unmarshal(a.shown, &shown) != nil || len(shown) > maxUncutRepr {
		return false
	}
	var exact any
	decoder := json.NewDecoder(bytes.NewReader(a.exact))
	decoder.UseNumber()
	return decoder.Decode(&exact) == nil && leavesOut(shown, exact, 0)
}

// leavesOut compares words, because Python and JSON quote and escape differently.
func leavesOut(shown string, value any, level int) bool {
	var children []any
	switch v := value.(type) {
	case string:
		if strings.Contains(v, MaskPrefix) || dateOrTime.MatchString(v) {
			return false
		}
		words := strings.FieldsFunc(v, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
		return slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(shown, word) })
	case json.Number:
		return !strings.ContainsAny(v.String(), ".eE") && !strings.Contains(shown, v.String())
	case []any:
		children = v
	case map[string]any:
		for _, child := range v {
			children = append(children, child)
		}
	}
	return level < maxReprLevels && slices.ContainsFunc(children, func(child any) bool { return leavesOut(shown, child, level+1) })
}

// noteArguments collects what an event of a Celery task reports, before the projection chooses between the sources.
func (row *taskRow) noteArguments(ev *ingestEvent) {
	if !hasCopies(ev.Engine) {
		return
	}
	if ev.fromStream && row.task.RetryCount > 0 { // self.retry() can give other arguments than the agent has reported so far
		return
	}
	args, kwargs := ev.task.Args, ev.task.Kwargs
	if ev.Kind == kindStarted && strings.Contains(ev.Payload, `"kwargs"`) { // pools without child processes repeat the arguments
		var start struct{ Args, Kwargs json.RawMessage }
		_ = json.Unmarshal([]byte(ev.Payload), &start) // the payload is a JSON object
		args, kwargs = start.Args, start.Kwargs
	}
	if !ev.fromStream && bytes.HasPrefix(args, []byte(`"`)) { // the agent's own mask is not Celery's text
		args = nil
	}
	row.args.add(args)
	row.kwargs.add(kwargs)
}

// completeArguments adds the stored report to those of this transaction, if the two can come from different sources.
func (w *ingest) completeArguments(row *taskRow) error {
	hasExact := row.args.exact != nil || row.kwargs.exact != nil
	hasShown := row.args.shown != nil || row.kwargs.shown != nil
	if row.stored.No == 0 || !hasExact && !(hasShown && row.history().hasAgentReceipt()) {
		return nil
	}
	args, kwargs, err := storedArguments(w.tx, row.stored.No)
	row.args.add(args)
	row.kwargs.add(kwargs)
	return err
}

// hideArguments puts Celery's text in the place of the agent's values where the sender hid some. The task's row must be written.
func (w *ingest) hideArguments(row *taskRow) error {
	if row.args.areHidden() {
		if err := replaceArguments(w.tx, row.task.No, "args", row.args.shown); err != nil {
			return err
		}
	}
	if row.kwargs.areHidden() {
		return replaceArguments(w.tx, row.task.No, "kwargs", row.kwargs.shown)
	}
	return nil
}
