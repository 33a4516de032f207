package command

import (
	"signalbox/appliance/agent/task"
	"signalbox/appliance/fault"
	"signalbox/store"
)

// ruleRun is the automation rule that issued a command, and why it fired.
type ruleRun struct{ name, reason string }

// ruleOfCommand returns the zero value for a command that no rule issued.
func ruleOfCommand(tx store.Reader, commandNo int64) (r ruleRun, err error) {
	err = tx.QueryRow(`SELECT u.rule_name, u.reason FROM automation_commands uc JOIN automation_runs u ON u.run_no = uc.run_no
		WHERE uc.command_no = ?`, commandNo).Scan(&r.name, &r.reason)
	return r, store.NoRowIsZero(err)
}

// refuseSecondRetry keeps a failure that a rule has retried from being retried again: whoever looks at a failed task cannot know
// that a rule is about to act. A retry with arguments of its own is other work, and passes.
func (d *draft) refuseSecondRetry(tx store.Reader, projectNo int64) error {
	root := d.doc.Root()
	if d.spec.Name != "retry_task" || !root.Get("override_args").IsAbsent() && d.req.ParentNo == 0 {
		return nil
	}
	taskID, _ := root.Get("task_id").Str()
	var name *string
	err := tx.QueryRow(`SELECT (SELECT u.rule_name `+task.SQLRuleRetry+`) FROM tasks t WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?`,
		projectNo, payloadEngine(root), taskID).Scan(&name)
	if name == nil {
		return store.NoRowIsZero(err)
	}
	return fault.New(fault.Conflict, "automation rule %s has retried this failure already: retry the task that it made, or give arguments", *name).
		With("error", "retried_by_rule")
}
