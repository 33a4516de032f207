package reconcile

import (
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// askedRecord is the stored task that an answer to reconcile_task is held against.
type askedRecord struct {
	No        int64
	State     string
	StartedAt time.Time // zero: no start is known
	HeardAt   time.Time // when it last changed
	Retried   bool      // it was retried under the same id
	Wait      wait
}

// answeredState is the engine_state of a result; unknown when it may be about an earlier attempt. Huey keeps the error of one
// attempt, without a time, while the next runs. A success needs no time: no attempt follows it.
func (t *askedRecord) answeredState(state string, result rawjson.Value) string {
	if !t.Retried || !task.Terminal(state) {
		return state
	}
	finished, dated := result.Get("finished_at").Time()
	if (dated && finished.Before(t.StartedAt)) || (!dated && state != task.Success) {
		return task.Unknown
	}
	return state
}

// correctedBy reports whether the engine_state of an answer is evidence against the stored state (agents E.2).
func (t *askedRecord) correctedBy(answer string, asked time.Time) bool {
	overtaken := t.HeardAt.After(asked)
	switch {
	case answer == t.State:
		return false
	case answer == task.Started:
		// A result store goes on saying started of a task whose worker was killed, or that ended without a result.
		return !task.Terminal(t.State) && t.State != task.Unknown && !overtaken
	case answer == task.Failure && t.State == task.Revoked:
		return false // agents have no other word for revoked
	case answer == task.Success, answer == task.Failure:
		return !task.Terminal(t.State) || !overtaken
	}
	// Pending says no more than unknown: Celery and taskiq say it of every task without a result, be it waiting, running, lost
	// or long over.
	return false
}

// reconcile acts on the answer to a reconcile_task command: it corrects the task, or puts off the next question about one
// that stays started. A command that failed counts as unknown.
func (s *Service) reconcile(tx *store.Tx, from agent.Peer, cmd command.Command) error {
	payload, result := command.Parsed(cmd.Payload), command.Parsed(cmd.Result)
	engine, _ := payload.Get("engine").Str()
	taskID, _ := payload.Get("task_id").Str()
	t, err := askedTask(tx, cmd.ProjectNo, engine, taskID)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	asked := cmd.IssuedAt
	if cmd.DispatchedAt != nil {
		asked = *cmd.DispatchedAt
	}
	state := t.answeredState(cmd.BackendState(), result)
	if state == task.Success {
		if trusted, err := s.trustsSuccess(tx, cmd, engine); err != nil {
			return err
		} else if !trusted {
			state = task.Unknown
		}
	}
	if err := setBackendState(tx, t.No, state); err != nil {
		return err
	}
	if !t.correctedBy(state, asked) {
		// Questions by hand during a wait do not make it longer.
		if t.State == task.Started && t.Wait.over(t.StartedAt, tx.Now()) {
			return setReconcileWait(tx, t.No, t.Wait.next(t.StartedAt, tx.Now()))
		}
		return nil
	}
	if state == task.Started {
		err = setStarted(tx, t.No, asked)
	} else {
		state, err = s.recordEnd(tx, from, ingest.End{ID: cmd.ID, Engine: engine, TaskID: taskID, State: state}, result)
	}
	if err != nil {
		return err
	}
	meta := command.JSON(map[string]any{"command_id": cmd.ID, "from": t.State, "to": state})
	return s.o.Audit.Append(tx, audit.Entry{ProjectNo: cmd.ProjectNo, Action: "task.reconciled", TargetType: "task",
		TargetID: new(engine + ":" + taskID), Result: audit.Success, Outcome: audit.Allow, Metadata: meta})
}

// recordEnd passes on the end that an answer reports.
func (s *Service) recordEnd(tx *store.Tx, from agent.Peer, end ingest.End, result rawjson.Value) (state string, err error) {
	end.At, _ = result.Get("finished_at").Time()
	end.Exception, _ = result.Get("exception").Str()
	if end.State == task.Failure && end.Exception == "" { // which is also how agents report a revoked task
		cancelled, err := wasCancelled(tx, from.ProjectNo, end.Engine, end.TaskID)
		if err != nil {
			return "", err
		}
		if cancelled {
			end.State = task.Revoked
		}
	}
	return end.State, s.o.Router.RecordEnd(tx, from, end)
}
