package attention

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// stalledQueues finds those that stand still and those that fall behind. A queue that turns from one into the other stays one case.
func (v survey) stalledQueues() error {
	stalled, err := task.StalledQueues(v.tx, v.project.No, v.src.Backlog)
	if err != nil {
		return err
	}
	growing, err := task.GrowingQueues(v.tx, v.project.No, v.src.Backlog)
	if err != nil || len(stalled)+len(growing)+len(v.reported(condition.QueueStalled)) == 0 {
		return err
	}
	unserved, err := task.UnservedQueues(v.tx, v.project.No, v.src.Backlog)
	if err != nil {
		return err
	}
	var covered []uuid.UUID // That a queue has no worker says all.
	for _, q := range unserved {
		covered = append(covered, q.ID)
	}
	addOnce := func(q *task.StalledQueue, c Concern) error {
		if slices.Contains(covered, q.ID) {
			return nil
		}
		covered = append(covered, q.ID)
		return v.addStall(q, c)
	}
	for _, q := range stalled {
		if err := addOnce(&q, stallConcern(&q, v.tx.Now())); err != nil {
			return err
		}
	}
	for _, q := range growing {
		if err := addOnce(&q.StalledQueue, behindConcern(&q, v.tx.Now())); err != nil {
			return err
		}
	}
	return v.queuesStillBehind(covered)
}

func stallConcern(q *task.StalledQueue, now time.Time) Concern {
	waiting := q.Queued + q.Held
	c := Concern{ID: q.ID, Name: q.Name, Count: waiting, Since: q.Since, Detail: whyStalled(q, now)}
	c.Title = fmt.Sprintf("queue %s is stalled: %s, and none has finished for %s or more", q.Name,
		human.Plural(waiting, "task waits", "tasks wait"), human.Span(task.StallAfter))
	if q.Running != nil && q.LongestRun == 0 {
		c.Title = fmt.Sprintf("queue %s is held up by a long job or a hang: %s behind %s", q.Name,
			human.Plural(waiting, "task waits", "tasks wait"), q.Running.Name)
	}
	c.links = map[string]string{"engine": q.Engine, "queue": q.Name}
	return c
}

func (v survey) addStall(q *task.StalledQueue, c Concern) (err error) {
	c.Next = nextForStall(q)
	c.causes, err = v.enginesAgents(q.Engine)
	if err != nil {
		return err
	}
	c.causes = append(c.causes, caseOf(condition.QueueUnserved, q.ID), v.brokerCase(q.Engine), v.refusalCase(q.Engine))
	for _, w := range q.Down {
		c.causes = append(c.causes, caseOf(condition.WorkerOffline, w.ID))
	}
	v.add(condition.QueueStalled, c)
	return nil
}

func whyStalled(q *task.StalledQueue, now time.Time) string {
	busy := slices.IndexFunc(q.Online, func(w task.Worker) bool { return w.OfflineReason == agent.EndBusy })
	switch t := q.Running; {
	case t != nil:
		text := t.Name + " has been running for " + human.Span(now.Sub(t.StartedAt))
		if t.Worker != "" {
			text += " on worker " + t.Worker
		}
		if q.LongestRun == 0 {
			return text + ". No earlier run shows how long it takes, so Signalbox cannot tell whether it hangs"
		}
		return text + ", and seems to hang: it usually takes at most " + human.Span(q.LongestRun)
	case busy >= 0:
		w := &q.Online[busy]
		return "worker " + w.Name + " has been silent for " + human.Span(now.Sub(*w.OfflineSince)) +
			". It runs a long task or hangs, with --pool solo, or it is frozen"
	case len(q.Online) == 0:
		return "no worker is known to consume it"
	case !slices.ContainsFunc(q.Online, func(w task.Worker) bool { return slices.Contains(w.Queues, q.Name) }) && q.Held == 0:
		return "no worker is known to consume it. Check the queue's name, and that a worker has it in -Q. " +
			"With `signalbox brokers set --control`, Celery's workers are asked for their queues"
	case len(q.Online) == 1:
		return "worker " + q.Online[0].Name + " is online, but starts none of them. Check its log, and restart it"
	}
	return fmt.Sprintf("%d workers are online, but start none of them. Check their logs, and restart them", len(q.Online))
}

func queueUnused(name string) notify.Ending {
	return removed("queue "+name+" is no longer in use", "Nothing has reported it for a day.")
}

// stallEnding waits for a task to finish: a queue also stops being stalled when it is purged, or its broker cannot be read.
func (v survey) stallEnding(ctx context.Context, x notify.Subject) (ending notify.Ending, err error) {
	if x.Links["reason"] == fallingBehind {
		return inSnapshot(survey.endOfBehind)(v, ctx, x)
	}
	err = v.src.Store.View(ctx, func(tx store.Reader) error {
		// When the stall was found, nothing had ended for so long.
		ended, known, err := task.QueueEndsSince(tx, x.ProjectNo, x.ID, x.Since.Add(task.StallAfter))
		switch name := x.Links["queue"]; {
		case !known:
			ending = queueUnused(name)
		case ended.Own > 0:
			ending = recovered("queue "+name+" is moving again", human.Plural(ended.Own, "task has", "tasks have")+" finished.")
		case ended.Possible > 0:
			ending = recovered("queue "+name+" is no longer stalled",
				"No task is overdue in it. Tasks have finished, but their events do not say in which queue.")
		}
		return err
	})
	return ending, err
}
