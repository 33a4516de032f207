package task

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"signalbox/appliance/agent/engine"
	"signalbox/store"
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
	if a.exact == nil || a.shown == nil || json.Unmarshal(a.shown, &shown) != nil || len(shown) > maxUncutRepr {
		return false
	}
	var exact any
	decoder := json.NewDecoder(bytes.NewReader(a.exact))
	decoder.UseNumber()
	return decoder.Decode(&exact) == nil && leavesOut(shown, exact, 0)
}

// hide puts Celery's text in the place of the agent's values, if the sender hid some.
func (a *reportedArguments) hide(tx *store.Tx, taskNo int64, field string) error {
	if !a.areHidden() {
		return nil
	}
	return replaceArguments(tx, taskNo, field, a.shown, agentsValues)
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

// hideArguments overwrites the values that their senders hid. The tasks' rows and events must be written.
func (w *ingest) hideArguments() error {
	var described []string
	for _, row := range w.order {
		if err := row.args.hide(w.tx, row.task.No, "args"); err != nil {
			return err
		}
		if err := row.kwargs.hide(w.tx, row.task.No, "kwargs"); err != nil {
			return err
		}
		if row.args.shown != nil || row.args.exact != nil || row.kwargs.shown != nil || row.kwargs.exact != nil {
			described = append(described, row.task.TaskID)
		}
	}
	projectNo := w.g.peer.ProjectNo
	retries, err := retriesAmong(w.tx, projectNo, described)
	if err != nil {
		return err
	}
	for _, id := range retries {
		if err := passOnHiddenArguments(w.tx, projectNo, engine.Celery, id); err != nil {
			return err
		}
	}
	return nil
}

// passOnHiddenArguments lets a Celery retry show no more than its original. The agent sends it without argsrepr and kwargsrepr, so
// every report of it has the real values. It runs for the agent's result and for each event, because they come in any order.
func passOnHiddenArguments(tx *store.Tx, projectNo int64, engineName, retryID string) error {
	if engineName != engine.Celery {
		return nil
	}
	made, err := RetryThatMade(tx, projectNo, engineName, retryID)
	if made == nil || err != nil {
		return err
	}
	original, err := Select(tx, projectNo, engineName, made.TaskID)
	if err != nil || WholeArguments(original.Args, original.Kwargs) {
		return store.NoRowIsZero(err)
	}
	retry, err := findTask(tx, projectNo, engineName, retryID)
	if err != nil || retry.No == 0 {
		return err
	}
	if given, err := retryGaveArguments(tx, made.ID); err != nil || given {
		return err
	}
	for field, value := range map[string][]byte{"args": original.Args, "kwargs": original.Kwargs} {
		if len(value) == 0 {
			continue
		}
		replaced := celerysText // the agent masks the retry as it masked the original
		if value[0] == '"' {
			replaced = anyReport
		}
		if err := replaceArguments(tx, retry.No, field, value, replaced); err != nil {
			return err
		}
	}
	return nil
}
