package proposal

import (
	"slices"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// candidates sorts the tasks of a proposed bulk retry by their earlier retries.
type candidates struct {
	unretried, unknown []string
	skipped            task.Skipped // all but the unretried
}

func (c *candidates) add(id string, state task.RetryState) {
	if state == task.NotRetried {
		c.unretried = append(c.unretried, id)
		return
	}
	c.skipped.Add(state, id)
	if state == task.RetryUnknown && len(c.unknown) <= MaxTasks {
		c.unknown = append(c.unknown, id)
	}
}

// choose offers tasks from before a restore only when no other is left, so that approving safe retries never means accepting those.
func (c *candidates) choose() ([]string, task.Skipped) {
	if len(c.unretried) > 0 {
		return c.unretried, c.skipped
	}
	return c.unknown, slices.DeleteFunc(c.skipped, func(g task.SkippedTasks) bool { return g.Reason == task.RetryUnknown })
}

func planNamedRetries(tx store.Reader, in Project, named []string) (Plan, error) {
	var found candidates
	var engine string
	seen := map[string]bool{}
	for _, id := range named {
		t, err := findTask(tx, in, "", id)
		if err != nil {
			return Plan{}, err
		}
		if engine != "" && t.Engine != engine {
			return Plan{}, fault.Field("task_ids", "must all be of one engine")
		}
		engine = t.Engine
		if !seen[t.TaskID] {
			found.add(t.TaskID, t.Retries.State())
		}
		seen[t.TaskID] = true
	}
	ids, skipped := found.choose()
	if len(ids) == 0 {
		return Plan{}, fault.New(fault.Conflict, "each task has been retried already, or may have been: %s", skipped)
	}
	p, err := planTasks(tx, in, BulkRetry, engine, ids)
	p.skipped = skipped
	return p, err
}

func planGroupRetry(tx store.Reader, in Project, id string) (Plan, error) {
	g, err := findGroup(tx, in, id)
	if err != nil {
		return Plan{}, err
	}
	found, err := selectFailed(tx, in.No, g.ID)
	if err != nil {
		return Plan{}, err
	}
	ids, skipped := found.choose()
	action := BulkRetry
	switch len(ids) {
	case 0:
		why := "the failure group has no failed task that is not retried already"
		if len(skipped) > 0 {
			why += ", or may have been: " + skipped.String()
		}
		return Plan{}, fault.New(fault.Conflict, "%s", why)
	case 1:
		action = Retry
	}
	p, err := planTasks(tx, in, action, g.Engine, ids[:min(len(ids), MaxTasks)])
	if len(ids) > MaxTasks {
		p.Effect += " These are the oldest of the failure group, which has more."
	}
	p.skipped = skipped
	return p, err
}

// skippedLines lists on a card what its request matched too.
func (s *Service) skippedLines(p *Plan) (text string) {
	for _, group := range p.skipped {
		for i, id := range group.TaskIDs {
			group.TaskIDs[i] = line(s.Redactor.Text(id))
		}
		text += "\nSkipping " + group.String()
	}
	return text
}
