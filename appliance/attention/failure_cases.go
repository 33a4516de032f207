package attention

import (
	"cmp"
	"fmt"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// nameWait covers the time for which agents hold events: a task that fails at once may be named only after its failure.
const nameWait = 15 * time.Second

// uploadWithin is how long after the server's start agents may take to reconnect and send what they have buffered.
const uploadWithin = agent.ReconnectWithin + 30*time.Second

// failureCase makes a case of a group's entry. One that has recovered is still news to a channel that has missed it, as when an
// agent uploads what happened while the server was down.
func (v survey) failureCase(g *openFailure, c Concern, hasRecovered bool) Concern {
	c.group, c.over = c.Key, hasRecovered
	c.causes = []notify.CaseID{v.surgeCase(g.task)}
	if g.task == "" || g.task == unnamedTask {
		c.delay = nameWait
	}
	if g.fingerprint != failure.CatchAll {
		c.headline = "task " + c.Title
	}
	id, times, isOld := g.id, c.Weight, v.tx.Now().Sub(g.firstAt) > recoveryQuiet
	c.complete = func(tx store.Reader, x *notify.Case) error {
		newest, found, err := selectFailureState(tx, id)
		if !found {
			return err
		}
		inBulk, err := selectBulkRetryBehind(tx, id)
		newest.describe(x, times, isOld, inBulk)
		return err
	}
	return c
}

const unnamedTask = "unknown"

func (g *failureState) describe(x *notify.Case, timesToday int64, isOld bool, inBulk failingBulkRetry) {
	name := cmp.Or(g.task, unnamedTask)
	x.Links["engine"], x.Links["task_id"], x.Links["task_name"], x.Links["event_id"] = g.engine, g.taskID, name, g.eventID
	if g.queue != "" {
		x.Links["queue"] = g.queue
	}
	x.Occurrence.Detail = g.exception
	if x.Occurrence.Name == "" && g.task != "" { // the group of all other failures
		return
	}
	title := "task " + name + " failed"
	switch {
	case inBulk.failed > 0:
		title = inBulk.title(name)
	case timesToday > 1 && isOld:
		title += fmt.Sprintf(" again (%d failures in 24 hours)", timesToday)
	case timesToday > 1:
		title += fmt.Sprintf(" %d times", timesToday)
	}
	if headline := task.Headline(g.exception); headline != "" {
		title += ": " + headline
	}
	x.Wording.Title = title
}

// mayLackEvents reports whether agents may still have failures in their buffers, as they do after the server's start.
func (v survey) mayLackEvents() bool {
	return v.tx.Now().Sub(v.start).Abs() < uploadWithin || v.src.Backlog.Pending()
}

func (v survey) endOfFailure(x notify.Subject) (notify.Ending, error) {
	g, found, err := selectFailureState(v.tx, x.ID)
	switch quiet := v.tx.Now().Sub(g.lastAt); {
	case err != nil:
		return notify.Ending{}, err
	case !found, g.state == string(failure.Open) && quiet >= overFor:
		return expired, nil
	case g.state != string(failure.Open):
		return removed("", "Somebody has marked the failure as "+g.state+"."), nil
	case quiet < recoveryQuiet: // it has failed again since the check
		return notify.Ending{}, nil
	case v.mayLackEvents():
		return notify.Ending{}, nil
	}
	left, err := task.CountUndone(v.tx, x.ID)
	title := "task " + cmp.Or(g.task, unnamedTask) + " succeeds again"
	if g.class != "" {
		title += " after " + g.class
	}
	ending := recovered(title+left.TitleNote(), left.String())
	ending.Next = left.ListCommand(x.ID, v.project.Slug)
	return ending, err
}
