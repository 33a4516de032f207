package task

import (
	"bytes"
	"encoding/json"
	"slices"

	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/redact"
	"signalbox/store"
)

// A sender can hide arguments with argsrepr and kwargsrepr. Only Celery's events of the first attempt obey that, and an agent whose
// worker runs signalbox_celery. So a project that has those events stores no other arguments.

// maskedArguments is JSON.
const maskedArguments = `"` + redact.Mask + `"`

// withholdUnchecked removes the values that an agent has reported without the module's check, before they are stored.
func (w *ingest) withholdUnchecked(events []waitingEvent) error {
	asked := false
	for _, e := range events {
		if !e.ev.hasUncheckedValues {
			continue
		}
		if !asked {
			hasEvents, err := hasEventStream(w.tx, w.g.peer.ProjectNo)
			if err != nil || !hasEvents {
				return err
			}
			asked = true
		}
		if err := e.ev.removeValues(); err != nil {
			return err
		}
	}
	return nil
}

// hasValues reports whether args or kwargs are a list or dictionary with something in it.
func hasValues(part []byte) bool { return len(part) > len("[]") && (part[0] == '[' || part[0] == '{') }

func (ev *ingestEvent) removeValues() error {
	var data map[string]json.RawMessage
	if err := json.Unmarshal([]byte(ev.Payload), &data); err != nil {
		return err
	}
	// What the agent has masked, as with z4j_meta, can be in Celery's text. The mask then keeps that text out too.
	var instead []byte
	if argument.HasMask(data["args"]) || argument.HasMask(data["kwargs"]) {
		instead = []byte(maskedArguments)
		data["args"], data["kwargs"] = instead, instead
	} else {
		delete(data, "args")
		delete(data, "kwargs")
	}
	ev.task.Args, ev.task.Kwargs = instead, instead
	var payload bytes.Buffer
	encoder := json.NewEncoder(&payload)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(data); err != nil {
		return err
	}
	ev.Payload, ev.task.Sealed = string(bytes.TrimSpace(payload.Bytes())), nil
	return nil
}

// hideRebuiltRetries applies passOnHiddenArguments to the tasks whose rows and events have just been written.
func (w *ingest) hideRebuiltRetries() error {
	var ids []string
	for _, row := range w.order {
		if row.task.Engine == engine.Celery && slices.ContainsFunc(row.events, (*ingestEvent).mayHaveArguments) {
			ids = append(ids, row.task.TaskID)
		}
	}
	retries, err := retriesAmong(w.tx, w.g.peer.ProjectNo, ids)
	if err != nil {
		return err
	}
	for _, id := range retries {
		if err := passOnHiddenArguments(w.tx, w.g.peer.ProjectNo, engine.Celery, id); err != nil {
			return err
		}
	}
	return nil
}

// mayHaveArguments includes a start, because pools without child processes repeat the arguments there.
func (ev *ingestEvent) mayHaveArguments() bool {
	return ev.Kind == kindSent || ev.Kind == kindReceived || ev.Kind == kindStarted && !ev.fromStream && ev.wrk == ""
}

// passOnHiddenArguments lets a rebuilt retry show no more than its original. The agent sends it without argsrepr and kwargsrepr, so
// every report of it has the real values. It runs for the agent's result and for each event, because they come in any order.
func passOnHiddenArguments(tx *store.Tx, projectNo int64, engineName, retryID string) error {
	if engineName != engine.Celery {
		return nil
	}
	made, err := RetryThatMade(tx, projectNo, engineName, retryID)
	if made == nil || err != nil || made.TaskID == retryID {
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
			value = []byte(maskedArguments)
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
