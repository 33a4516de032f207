package rule

import (
	"encoding/json"
	"strings"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// withdrawRetries is a command.CancelHook. It does not wait for the agent's result, because the retry could go out first.
func (s *Service) withdrawRetries(tx *store.Tx, projectNo int64, engine, taskID string) (string, error) {
	runs, err := openRetriesOf(tx, projectNo, engine, taskID)
	if err != nil {
		return "", err
	}
	var notes []string
	for i := range runs {
		r, err := ruleByNo(tx, runs[i].RuleNo)
		if err != nil {
			return "", err
		}
		note, err := turn{s, tx, &r, &runs[i]}.withdraw()
		if err != nil {
			return "", err
		}
		if note != "" {
			notes = append(notes, note)
		}
	}
	return strings.Join(notes, "; "), nil
}

// withdraw ends a run whose retry no agent has received, and says what became of the retry.
func (t turn) withdraw() (note string, err error) {
	if t.run.State == Waiting {
		return t.endWithdrawn()
	}
	retry, err := command.ByID(t.tx, t.run.ProjectNo, t.run.CommandID)
	if fault.Is(err, fault.NotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	switch {
	case retry.Status == command.Pending:
		return t.withdrawCommand(retry)
	case retry.Status == command.Dispatched:
		return t.sentNote(retry), nil
	case retry.Status == command.Completed:
		return t.queuedNote(retry), nil
	case retry.Status == command.Failed && command.LacksArguments(optional.Value(retry.Error)) && t.rule.RecordedArguments:
		return t.endWithdrawn() // its next step would be a second retry, with the recorded arguments
	}
	return "", nil
}

func (t turn) withdrawCommand(retry command.Command) (note string, err error) {
	if err := t.o.Commands.CancelIn(t.tx, retry.No, "together with its task"); err != nil {
		return "", err
	}
	retry, err = command.ByNo(t.tx, retry.No)
	if err != nil {
		return "", err
	}
	if optional.Value(retry.Error) == command.SentBeforeCancel {
		return t.sentNote(retry), nil
	}
	return t.endWithdrawn()
}

func (t turn) endWithdrawn() (note string, err error) {
	err = t.end(Skipped, "a user cancelled the task")
	return "the pending retry by automation rule " + t.rule.Name + " was withdrawn", err
}

func (t turn) sentNote(retry command.Command) string {
	show := "signalbox commands show " + retry.ID.String() + " --project " + t.rule.project.Slug
	return "automation rule " + t.rule.Name + " has already sent a retry, which may still run: to stop it, cancel the task that `" + show + "` names"
}

// queuedNote is empty for a retry that has kept the task's id, because the cancel then applies to it.
func (t turn) queuedNote(retry command.Command) string {
	var result struct {
		NewTaskID string `json:"new_task_id"`
	}
	_ = json.Unmarshal(retry.Result, &result) // an agent that names no new task has kept the id
	if result.NewTaskID == "" || result.NewTaskID == t.run.Target {
		return ""
	}
	cancel := "signalbox tasks cancel " + t.run.Engine + ":" + result.NewTaskID + " --project " + t.rule.project.Slug
	return "automation rule " + t.rule.Name + " has already queued a retry, which this cancel does not stop: to stop it, run `" + cancel + "`"
}
