package task

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/redact"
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

	shownIsNew bool // Celery's text has come for a stored task that had other arguments
	hasStandIn bool // the stored task has a mask or a later attempt's text
}

// argumentFacts is what the comparison has found out about a task. It is stored, because the reports overwrite each other.
type argumentFacts uint8

const (
	heardRetry        argumentFacts = 1 << iota // Celery's text of a later attempt, which has lost argsrepr and kwargsrepr
	heardFirstText                              // Celery's text of the first attempt, from its sender or its worker
	heardFirstReceipt                           // that text from its worker
	firstReportHidden                           // the agent's earliest report has a value which that text leaves out
)

// taskArguments is what a transaction knows of a task's arguments.
type taskArguments struct {
	args, kwargs reportedArguments
	exactAt      time.Time // of the agent's report; zero if unknown
	fromAgent    bool      // that report has come in this transaction

	facts, storedFacts argumentFacts
}

// argumentFields are the names of the reports in rows and events.
var argumentFields = [...]string{"args", "kwargs"}

// add takes a report, unless there is one from that source already.
func (a *reportedArguments) add(value []byte) {
	switch {
	case len(value) == 0:
	case value[0] == '"' && a.shown == nil:
		a.shown = value
	case isExact(value) && a.exact == nil:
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

// leavesOut compares words, because Python and JSON quote and escape differently.
func leavesOut(shown string, value any, level int) bool {
	var children []any
	switch v := value.(type) {
	case string:
		v = strings.ReplaceAll(v, redact.Mask, " ") // the text around a secret can be hidden too
		if strings.Contains(v, redact.MaskPrefix) || dateOrTime.MatchString(v) {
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
	if ev.ofCeleryRetry { // it has lost argsrepr and kwargsrepr, and self.retry() can give other arguments than the agent has reported
		row.facts |= heardRetry
		return
	}
	args, kwargs := ev.task.Args, ev.task.Kwargs
	if ev.Kind == kindStarted {
		args, kwargs = ev.startArgs, ev.startKwargs
	}
	if !ev.fromStream && bytes.HasPrefix(args, []byte(`"`)) { // the agent's own mask is not Celery's text
		args = nil
	}
	row.args.add(args)
	row.kwargs.add(kwargs)
	switch {
	case len(args)+len(kwargs) == 0:
	case ev.fromStream && ev.Kind == kindReceived:
		row.facts |= heardFirstText | heardFirstReceipt
	case ev.fromStream:
		row.facts |= heardFirstText
	case !row.fromAgent && row.hasExact():
		row.fromAgent, row.exactAt = true, ev.at
	}
}

func (t *taskArguments) hasExact() bool { return t.args.exact != nil || t.kwargs.exact != nil }

func (t *taskArguments) hasReportedArguments() bool {
	return t.facts != 0 || t.hasExact() || t.args.shown != nil || t.kwargs.shown != nil
}

// completeArguments adds what is stored to the reports of this transaction.
func (w *ingest) completeArguments(row *taskRow) error {
	if row.stored.No == 0 || !row.hasReportedArguments() {
		return nil
	}
	stored, err := storedArguments(w.tx, row.stored.No)
	if err != nil {
		return err
	}
	bringsText := row.facts&heardFirstText != 0
	if bringsText && (isExact(stored.args) || isExact(stored.kwargs)) {
		// The task has the arguments of its latest attempt, but the text is that of its first.
		args, kwargs, at, err := earliestAgentReport(w.tx, row.stored.No)
		if err != nil {
			return err
		}
		row.args.add(args)
		row.kwargs.add(kwargs)
		row.exactAt = at
	}
	row.storedFacts = stored.facts
	row.facts |= stored.allFacts()
	row.args.addStored(stored.args, stored.allFacts())
	row.kwargs.addStored(stored.kwargs, stored.allFacts())
	return nil
}

func (a *reportedArguments) addStored(value []byte, facts argumentFacts) {
	a.shownIsNew = a.shown != nil && !bytes.Equal(a.shown, value)
	a.hasStandIn = string(value) == hiddenMask || isCelerysText(value) && facts&heardFirstText == 0
	if isExact(value) || isCelerysText(value) && !a.hasStandIn {
		a.add(value)
	}
}

func isExact(value []byte) bool { return len(value) > 0 && (value[0] == '[' || value[0] == '{') }

func isCelerysText(value []byte) bool {
	return len(value) > 0 && value[0] == '"' && string(value) != hiddenMask && string(value) != `"`+redact.Mask+`"`
}

// argumentsRow is what a stored task has.
type argumentsRow struct {
	args, kwargs []byte
	facts        argumentFacts
}

// allFacts also covers a task whose text was stored without facts: before they existed, or from the task that it repeats.
func (r argumentsRow) allFacts() argumentFacts {
	if r.facts == 0 && (isCelerysText(r.args) || isCelerysText(r.kwargs)) {
		return heardFirstText
	}
	return r.facts
}

// hideArguments overwrites the values that their senders hid. The tasks' rows and events must be written.
func (w *ingest) hideArguments() error {
	var described []*taskRow
	var ids []string
	for _, row := range w.order {
		if !row.hasReportedArguments() {
			continue
		}
		if err := w.hideByComparison(row); err != nil {
			return err
		}
		if err := w.hideStoredRetries(row); err != nil {
			return err
		}
		described, ids = append(described, row), append(ids, row.task.TaskID)
	}
	if err := storeArgumentFacts(w.tx, described); err != nil {
		return err
	}
	if err := w.hideByName(described); err != nil {
		return err
	}
	projectNo := w.g.peer.ProjectNo
	retries, err := retriesAmong(w.tx, projectNo, ids)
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

// hideByComparison puts Celery's text in the place of the agent's values, if the sender hid some. Only the agent's earliest report
// settles that, because self.retry() can give a later attempt other arguments.
func (w *ingest) hideByComparison(row *taskRow) error {
	isEarliest := row.hasEarliestReport()
	if isEarliest && row.fromAgent {
		row.facts &^= firstReportHidden
	}
	if row.args.shown == nil && row.kwargs.shown == nil {
		return nil
	}
	staysHidden := row.fromAgent && row.facts&firstReportHidden != 0
	for i, a := range [...]*reportedArguments{&row.args, &row.kwargs} {
		var replaced reportKind
		switch hidden := a.areHidden(); {
		case hidden && isEarliest:
			row.facts |= firstReportHidden
			replaced = agentsValues
		case hidden, staysHidden && a.shown != nil:
			replaced = agentsValues
		case a.hasStandIn && a.shown != nil:
			replaced = celerysText
		default:
			continue
		}
		if err := replaceArguments(w.tx, row.task.No, argumentFields[i], a.shown, replaced); err != nil {
			return err
		}
	}
	return nil
}

// hasEarliestReport reports whether no agent is known to have received the task before the report that is compared.
func (row *taskRow) hasEarliestReport() bool {
	if row.exactAt.IsZero() || row.facts&heardFirstText == 0 {
		return false
	}
	byAgent, _ := row.history().firstReceipts()
	return row.exactAt.UnixMicro() <= byAgent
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
	if err != nil || original.CanRepeatArguments() {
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
