package task

import (
	"context"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/redact"
	"signalbox/store"
)

// Without Celery's text of the first attempt, nothing shows whether a task's sender hid arguments. So once one task of a name has
// hidden some, the others are masked unless that text has come.

// hiddenMask is JSON. It says why, because the same task has its arguments on other days.
const hiddenMask = `"` + redact.MaskPrefix + `: tasks of this name hide arguments]"`

// These bound a transaction of MaskEarlierTasks. Tasks have no index by name, and masking one rewrites the blocks of its events.
const (
	maskScan  = 2000
	maskBatch = 16
)

// provesHiding reports whether the agent's report that had hidden values is that of the first attempt. A worker signals a receipt
// to its agent before it sends its own event, so a later report may be of a retry with other arguments.
func (row *taskRow) provesHiding() bool {
	const needed = firstReportHidden | heardFirstReceipt
	if row.facts&needed != needed || !isTaskName(row.task.Name, row.task.TaskID) {
		return false
	}
	byAgent, byStream := row.history().firstReceipts()
	return byAgent <= byStream
}

// hideByName learns the names that hide arguments, and masks the tasks of such names that nothing has been compared with.
func (w *ingest) hideByName(rows []*taskRow) error {
	projectNo := w.g.peer.ProjectNo
	hides := map[string]bool{}
	for _, row := range rows {
		if name := row.task.Name; !hides[name] && row.provesHiding() {
			hides[name] = true
			if err := addHidingName(w.tx, projectNo, name); err != nil {
				return err
			}
		}
	}
	for _, row := range rows {
		if row.facts&heardFirstText != 0 {
			continue
		}
		name := row.task.Name
		if _, known := hides[name]; !known {
			var err error
			if hides[name], err = isHidingName(w.tx, projectNo, name); err != nil {
				return err
			}
		}
		if !hides[name] {
			continue
		}
		if err := maskArguments(w.tx, row.task.No); err != nil {
			return err
		}
	}
	return nil
}

func maskArguments(tx *store.Tx, taskNo int64) error {
	if err := replaceArguments(tx, taskNo, "args", []byte(hiddenMask), anyValues); err != nil {
		return err
	}
	return replaceArguments(tx, taskNo, "kwargs", []byte(hiddenMask), anyValues)
}

// hidingName is a name whose earlier tasks, those with numbers in (maskedUpTo, lastTaskNo], remain to be masked.
type hidingName struct {
	projectNo              int64
	name                   string
	maskedUpTo, lastTaskNo int64
}

// MaskEarlierTasks does one slice of hideByName's work for the tasks that were stored before their name was learned.
func (r *Records) MaskEarlierTasks(ctx context.Context) (masked int, more bool, err error) {
	var n hidingName
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		n, more, err = unfinishedHidingName(tx)
		return err
	})
	if err != nil || !more {
		return 0, false, err
	}
	err = r.st.Update(ctx, "mask hidden arguments", func(tx *store.Tx) (err error) {
		masked, err = n.maskNext(tx)
		return err
	})
	return masked, err == nil, err
}

// maskNext goes from old to new, so that a task is masked before the retries that repeat its arguments.
func (n hidingName) maskNext(tx *store.Tx) (masked int, err error) {
	tasks, upTo, err := n.nextTasks(tx)
	if err != nil {
		return 0, err
	}
	for _, t := range tasks {
		if t.allFacts()&heardFirstText == 0 {
			if err := maskArguments(tx, t.no); err != nil {
				return 0, err
			}
			masked++
		}
		if err := passOnHiddenArguments(tx, n.projectNo, engine.Celery, t.id); err != nil {
			return 0, err
		}
	}
	return masked, n.advance(tx, upTo)
}
