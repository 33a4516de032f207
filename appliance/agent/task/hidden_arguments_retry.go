package task

import (
	"bytes"
	"encoding/json"

	"signalbox/appliance/kit/redact"
)

// unreportedMask is JSON. It stands for the arguments of a retry when nothing shows whether the first attempt hid them.
const unreportedMask = `"` + redact.MaskPrefix + `: the first attempt was not reported]"`

// hideRetryArguments rewrites Celery's events of its own retries before they are stored. Celery sends such a retry without argsrepr
// and kwargsrepr, so they get the arguments that are shown for the task, unless an agent's report proves that nothing was hidden.
// The agent's reports of a retry are left to hideArguments.
func (w *ingest) hideRetryArguments(events []waitingEvent) error {
	for _, e := range events {
		if !e.ev.ofCeleryRetry || e.row == nil {
			continue
		}
		args, kwargs, err := w.firstArguments(e.row, events)
		if err != nil {
			return err
		}
		if WholeArguments(args, kwargs) {
			continue
		}
		if args == nil && kwargs == nil && len(e.ev.task.Args)+len(e.ev.task.Kwargs) > 0 {
			args, kwargs = []byte(unreportedMask), []byte(unreportedMask)
		}
		if err := e.ev.overwriteArguments(args, kwargs); err != nil {
			return err
		}
	}
	return nil
}

// hideStoredRetries does the same for the events of a retry that have overtaken those of the first attempt.
func (w *ingest) hideStoredRetries(row *taskRow) error {
	if !row.args.shownIsNew && !row.kwargs.shownIsNew {
		return nil
	}
	stored, err := storedArguments(w.tx, row.task.No)
	if err != nil || WholeArguments(stored.args, stored.kwargs) {
		return err
	}
	if err := replaceInEvents(w.tx, row.task.No, "args", stored.args, textOfRetry); err != nil {
		return err
	}
	return replaceInEvents(w.tx, row.task.No, "kwargs", stored.kwargs, textOfRetry)
}

// firstArguments returns what is shown for a task once the events of its first attempt are stored; nil where nothing has been reported.
func (w *ingest) firstArguments(row *taskRow, events []waitingEvent) ([]byte, []byte, error) {
	stored, err := storedArguments(w.tx, row.stored.No)
	if err != nil {
		return nil, nil, err
	}
	args, kwargs := row.args, row.kwargs
	args.add(stored.args)
	kwargs.add(stored.kwargs)
	for _, e := range events {
		if e.row == row && !e.ev.ofCeleryRetry {
			args.add(e.ev.task.Args)
			kwargs.add(e.ev.task.Kwargs)
		}
	}
	return args.visible(), kwargs.visible(), nil
}

// visible is the report that may be shown.
func (a *reportedArguments) visible() []byte {
	if a.exact == nil || a.areHidden() {
		return a.shown
	}
	return a.exact
}

// overwriteArguments replaces those that are not nil in the payload, and keeps the event from changing them in its task.
func (ev *ingestEvent) overwriteArguments(args, kwargs []byte) error {
	var data map[string]json.RawMessage
	if err := json.Unmarshal([]byte(ev.Payload), &data); err != nil {
		return err
	}
	if json.Valid(args) {
		data["args"], ev.task.Args = args, nil
	}
	if json.Valid(kwargs) {
		data["kwargs"], ev.task.Kwargs = kwargs, nil
	}
	var payload bytes.Buffer
	encoder := json.NewEncoder(&payload)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(data); err != nil {
		return err
	}
	ev.Payload = string(bytes.TrimSpace(payload.Bytes()))
	return nil
}
