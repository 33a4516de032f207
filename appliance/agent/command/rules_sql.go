package command

import "signalbox/store"

// ruleRun is the automation rule that issued a command, and why it fired.
type ruleRun struct{ name, reason string }

// ruleOfCommand returns the zero value for a command that no rule issued.
func ruleOfCommand(tx store.Reader, commandNo int64) (r ruleRun, err error) {
	err = tx.QueryRow(`SELECT u.rule_name, u.reason FROM automation_commands uc JOIN automation_runs u ON u.run_no = uc.run_no
		WHERE uc.command_no = ?`, commandNo).Scan(&r.name, &r.reason)
	return r, store.NoRowIsZero(err)
}
