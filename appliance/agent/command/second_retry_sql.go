package command

import (
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// ?4 is the parent of a bulk retry's command, or NULL. Single retries from before the bulk retry were considered at its start.
const sqlSecondRetry = `SELECT (SELECT u.rule_name FROM commands c CROSS JOIN automation_commands uc ON uc.command_no = c.command_no
CROSS JOIN automation_runs u ON u.run_no = uc.run_no WHERE ` + task.SQLRetriedBy + `),
?4 IS NOT NULL AND EXISTS (SELECT 1 FROM commands c WHERE ` + task.SQLRetriedBy + ` AND (c.parent_no IS NOT NULL OR c.command_no > ?4)),
t.state = 'success' AND EXISTS (SELECT 1 FROM bulk_retries b WHERE b.command_no = ?4 AND b.filter ->> 'state' IS NOT 'success')
FROM tasks t WHERE t.project_no = ?1 AND t.engine = ?2 AND t.task_id = ?3`

// refuseSecondRetry refuses a retry whose author could not know that it is no longer needed: a rule may act at any moment, and a
// bulk retry chose its tasks when it started. A single retry with arguments of its own is other work, and passes.
func (d *draft) refuseSecondRetry(tx store.Reader, projectNo int64) error {
	root := d.doc.Root()
	if d.spec.Name != "retry_task" || !root.Get("override_args").IsAbsent() && d.req.ParentNo == 0 {
		return nil
	}
	taskID, _ := root.Get("task_id").Str()
	var rule *string
	var retried, succeeded bool
	err := tx.QueryRow(sqlSecondRetry, projectNo, payloadEngine(root), taskID, store.OrNull(d.req.ParentNo)).Scan(&rule, &retried, &succeeded)
	switch {
	case rule != nil:
		return fault.New(fault.Conflict, "automation rule %s has retried this failure already: retry the task that it made, or give arguments", *rule).
			With("error", "retried_by_rule")
	case retried:
		return fault.New(fault.Conflict, "the task was retried while it waited in this bulk retry")
	case succeeded:
		return fault.New(fault.Conflict, "the task succeeded while it waited in this bulk retry")
	}
	return store.NoRowIsZero(err)
}
