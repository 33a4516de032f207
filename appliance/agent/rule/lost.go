package rule

import (
	"fmt"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/pattern"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// OnLost lets the rules see tasks that were found lost, in the transaction that marks them.
func (s *Service) OnLost(tx *store.Tx, projectNo, agentNo int64, lost []task.LostTask) error {
	if !s.watches(projectNo, TaskLost) {
		return nil
	}
	rules, err := rulesInForce(tx, projectNo, TaskLost)
	for i := 0; err == nil && i < len(rules); i++ {
		if rules[i].hours().Open(tx.Now()) {
			err = (&firing{Service: s, tx: tx, rule: &rules[i]}).onLost(agentNo, lost)
		}
	}
	return err
}

// onLost retries each task, or notifies once of all: a worker loses its tasks together.
func (x *firing) onLost(agentNo int64, lost []task.LostTask) error {
	for _, run := range x.rule.runsForLost(lost) {
		run.agentNo = agentNo
		if err := x.fire(run); err != nil {
			return err
		}
	}
	return x.close()
}

func (d *Definition) runsForLost(lost []task.LostTask) (runs []Run) {
	for _, t := range lost {
		if d.fitsEngine(t.Engine) && pattern.Matches(d.Task, t.Name) && pattern.Matches(d.Queue, t.Queue) {
			runs = append(runs, Run{Engine: t.Engine, Subject: t.Name, Target: t.TaskID, failedAt: t.StartedAt,
				Reason: fmt.Sprintf("task %s (%s) was lost on worker %s", truncate.Runes(t.Name, maxText), t.TaskID, t.Worker)})
		}
	}
	if d.Action == Retry || len(runs) == 0 {
		return runs
	}
	run := Run{Engine: runs[0].Engine, Subject: runs[0].Subject, Reason: runs[0].Reason}
	if len(runs) > 1 {
		run.Reason += fmt.Sprintf(", and %d more", len(runs)-1)
	}
	return []Run{run}
}

func replayLost(tx store.Reader, r *Rule, out *DryRun) (causes []Example, err error) {
	lost, err := task.LostSince(tx, r.project.No, out.Since, maxReplayed)
	out.Notes = append(out.Notes, "Only tasks that are still lost are replayed.")
	if len(lost) == maxReplayed {
		out.Notes = append(out.Notes, fmt.Sprintf("Only %d tasks were replayed, so the true number may be higher.", maxReplayed))
	}
	for hours := r.hours(); len(lost) > 0; {
		at, together := lost[0].LostAt, 1
		for together < len(lost) && lost[together].LostAt.Equal(at) {
			together++
		}
		for _, run := range r.runsForLost(lost[:together]) {
			if hours.Open(at) {
				causes = append(causes, Example{At: at, Reason: run.Reason, Engine: run.Engine, TaskID: run.Target})
			}
		}
		lost = lost[together:]
	}
	return causes, err
}
