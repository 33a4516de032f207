package task

import (
	"bytes"
	"slices"

	"signalbox/appliance/agent/engine"
	"signalbox/store"
)

// Role is what is known of a task's part in a Celery workflow. Only its message names the steps after it: neither events nor agents
// report them, and the result backend stores their failure under ids that nothing links to the task.
type Role string

// The roles. They appear in the API.
const (
	Step        Role = "step"        // its worker has marked it, another task sent it, or it has succeeded and sent one
	LikelyStep  Role = "likely_step" // it has sent a task without succeeding, a successful run of its name has sent one, or its mark is lost
	Standalone  Role = "standalone"  // no steps follow it, its retry has sent the follow-up, or the engine has no workflows
	RoleUnknown Role = "unknown"
)

// maxSampledNames bounds the searches for runs, because tasks have no index by name.
const maxSampledNames = 50

// rolesOf returns the role of each task, in their order.
func rolesOf(tx store.Reader, projectNo int64, engineName string, taskIDs []string) ([]Role, error) {
	roles := make([]Role, len(taskIDs))
	if engineName != engine.Celery {
		for i := range roles {
			roles[i] = Standalone
		}
		return roles, nil
	}
	tasks, err := originalsOf(tx, projectNo, taskIDs)
	if err != nil {
		return nil, err
	}
	ofName, err := rolesOfNames(tx, projectNo, tasks)
	if err != nil {
		return nil, err
	}
	for i, t := range tasks {
		if roles[i], err = t.role(tx, projectNo, ofName); err != nil {
			return nil, err
		}
	}
	return roles, nil
}

// Role reads the task's Role.
func (t RetryTarget) Role(tx store.Reader) (Role, error) {
	roles, err := rolesOf(tx, t.ProjectNo, t.Engine, []string{t.TaskID})
	if err != nil {
		return RoleUnknown, err
	}
	return roles[0], nil
}

// originalsOf replaces each retry by the task that began its line, because a retry has lost every sign of the workflow.
func originalsOf(tx store.Reader, projectNo int64, taskIDs []string) ([]workflowFacts, error) {
	tasks, err := selectWorkflowFacts(tx, projectNo, taskIDs)
	if err != nil {
		return nil, err
	}
	for i := range tasks {
		for n := 0; n < maxRetries && tasks[i].retryOf != "" && !tasks[i].isInWorkflow; n++ {
			original, err := selectWorkflowFacts(tx, projectNo, []string{tasks[i].retryOf})
			if err != nil {
				return nil, err
			}
			tasks[i] = original[0]
		}
	}
	return tasks, nil
}

// rolesOfNames judges the names of the tasks that show nothing themselves, by the runs around the first and the last task of each name.
func rolesOfNames(tx store.Reader, projectNo int64, tasks []workflowFacts) (map[string]Role, error) {
	ids := map[string][][]byte{}
	for _, t := range tasks {
		if t.id == nil || t.isInWorkflow || t.isLastStep || t.mayHaveLostMark || t.hasSent {
			continue
		}
		if ids[t.name] != nil || len(ids) < maxSampledNames {
			ids[t.name] = append(ids[t.name], t.id)
		}
	}
	roles := map[string]Role{}
	for name, ofName := range ids {
		found, err := hasSenderAround(tx, projectNo, name, slices.MinFunc(ofName, bytes.Compare))
		if err == nil && !found && len(ofName) > 1 {
			found, err = hasSenderAround(tx, projectNo, name, slices.MaxFunc(ofName, bytes.Compare))
		}
		if err != nil {
			return nil, err
		}
		if found { // runs that sent nothing prove nothing, since a task can run both alone and in a chain
			roles[name] = LikelyStep
		}
	}
	return roles, nil
}

func (t workflowFacts) role(tx store.Reader, projectNo int64, ofName map[string]Role) (Role, error) {
	role, isJudged := ofName[t.name]
	switch {
	case t.isLastStep:
		return Standalone, nil
	case t.isInWorkflow:
		return Step, nil
	case t.mayHaveLostMark: // a marked task stays a step whatever its retry sends, so this one must too
		return LikelyStep, nil
	case t.hasSent && t.hasSucceeded:
		role = Step
	case t.hasSent: // Celery sends a next step only after a success, so this was an error callback or a plain call
		role = LikelyStep
	case !isJudged:
		return RoleUnknown, nil
	}
	// A retry has no chain, so what it sends comes from the task's own body.
	if hasSent, err := retryHasSent(tx, projectNo, t.taskID); err != nil || hasSent {
		return Standalone, err
	}
	return role, nil
}

// StepCounts counts tasks by what a retry leaves undone.
type StepCounts struct {
	Steps   int // known and likely ones
	Likely  int // of Steps
	Unknown int
}

// CountSteps counts the tasks that a preview has to warn of.
func CountSteps(tx store.Reader, projectNo int64, engineName string, taskIDs []string) (c StepCounts, err error) {
	roles, err := rolesOf(tx, projectNo, engineName, taskIDs)
	for _, role := range roles {
		c.add(role)
	}
	return c, err
}

func (c *StepCounts) add(role Role) {
	switch role {
	case Step:
		c.Steps++
	case LikelyStep:
		c.Steps++
		c.Likely++
	case RoleUnknown:
		c.Unknown++
	}
}

// AddWork counts a task after its retry. Until that has succeeded, a likely step may still send its follow-up.
func (c *StepCounts) AddWork(w Work) {
	switch {
	case w.RetriedStep:
		c.add(w.Role)
	case w.Role != Standalone:
		c.Unknown++
	}
}

// Warning is StepsWarning of the counts.
func (c StepCounts) Warning() string { return StepsWarning(c.Steps, c.Likely) }

// Caveat is RunsAlone, or "" if no task can be a step.
func (c StepCounts) Caveat() string {
	if c.Steps+c.Unknown == 0 {
		return ""
	}
	return RunsAlone
}
