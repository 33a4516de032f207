package task

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Settling is only a record. It revokes nothing, because Celery's workers remember a revoked id and would discard a later retry.

// SetSettled records that a user has dealt with a task's work, or takes that back. It also applies to the task's retries, and to the
// tasks that it is a retry of. Conflict for a task that has succeeded, waits or runs.
func (r *Records) SetSettled(ctx context.Context, who access.Principal, projectNo int64, engine, taskID string, settled bool) (t Task, err error) {
	err = r.st.Update(ctx, "settle task", func(tx *store.Tx) (err error) {
		if t, err = storedTask(tx, projectNo, engine, taskID); err != nil || t.Settled == settled {
			return err
		}
		target, action := RetryTarget{projectNo, t.Engine, t.TaskID}, "task.unsettled"
		if settled {
			action = "task.settled"
			if err := target.checkSettleable(tx, t.No); err != nil {
				return err
			}
		}
		if err := target.setSettled(tx, settled); err != nil {
			return err
		}
		t.Settled = settled
		return r.log.Append(tx, who.Did(audit.Entry{ProjectNo: projectNo, Action: action, TargetType: "task",
			TargetID: new(t.Engine + ":" + t.TaskID)}))
	})
	return t, err
}

func (t RetryTarget) checkSettleable(tx store.Reader, taskNo int64) error {
	status, err := t.Status(tx)
	if err != nil {
		return err
	}
	if status.Succeeded {
		return fault.New(fault.Conflict, "the task has succeeded, so there is nothing to settle")
	}
	open, _, err := selectOpenFailures(tx, tasksNumbered([]int64{taskNo}), uuid.Nil)
	if err == nil && status.Unfinished && len(open) == 0 {
		return fault.New(fault.Conflict, "the task still waits or runs, and settling would not stop it: cancel it instead")
	}
	return err
}

func settleCommand(task, project string) string {
	return "`signalbox tasks settle " + task + " --project " + project + "`"
}
