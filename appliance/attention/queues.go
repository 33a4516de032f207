package attention

import (
	"slices"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

func (v survey) queues() error {
	queues, err := task.UnservedQueues(v.tx, v.project.No, v.src.Backlog)
	if err != nil {
		return err
	}
	confirmed, err := task.ConfirmedUnserved(v.tx, v.project.No)
	if err != nil {
		return err
	}
	for _, q := range queues {
		c := Concern{ID: q.ID, Name: q.Name, Detail: "its last worker is gone", Since: q.Since}
		if q.PendingCount != nil {
			c.Count, c.Detail = *q.PendingCount, human.Plural(*q.PendingCount, "task waits", "tasks wait")+" in it"
			c.headline = "queue " + q.Name + " has no worker, and " + human.Plural(*q.PendingCount, "task waits", "tasks wait")
		}
		c.pending = v.isWithinGrace(q)
		v.list(condition.QueueUnserved, c)

		c.pending, c.atOnce = !confirmed[q.ID], true
		c.explanation = "The tasks wait until a worker consumes their queue: start one, or check its list of queues."
		c.links = map[string]string{"queue": q.Name, "engine": q.Engine}
		c.causes, err = v.outagesBehindQueue(q.Engine, q.Name)
		if err != nil {
			return err
		}
		v.addUnlisted(condition.QueueUnserved, c)
	}
	return nil
}

func (v survey) isWithinGrace(q task.UnservedQueue) bool {
	return q.LostWorker && !v.outlastsRestart(q.Since)
}

// outagesBehindQueue returns the cases that would explain why nothing is taken from a queue. The queue "" stands for any.
func (v survey) outagesBehindQueue(engine, queue string) (causes []notify.CaseID, err error) {
	if !v.watching {
		return nil, nil
	}
	workers, err := task.RecentWorkers(v.tx, v.project.No)
	if err != nil {
		return nil, err
	}
	workers = slices.DeleteFunc(workers, func(w task.Worker) bool {
		return w.Engine != engine || queue != "" && len(w.Queues) > 0 && !slices.Contains(w.Queues, queue)
	})
	isServed := slices.ContainsFunc(workers, func(w task.Worker) bool { return w.State == "online" && (queue == "" || len(w.Queues) > 0) })
	causes = append(causes, v.brokerCase(engine), v.refusalCase(engine))
	for i := 0; !isServed && i < len(workers); i++ {
		if workers[i].Down() {
			causes = append(causes, caseOf(condition.WorkerOffline, workers[i].ID))
		}
	}
	agents, err := v.enginesAgents(engine)
	return append(causes, agents...), err
}

// endOfQueue asks for a consumer. A queue also leaves the list when it is emptied, or when nobody can see its workers.
func (v survey) endOfQueue(x notify.Subject) (notify.Ending, error) {
	q, found, err := selectQueueState(v.tx, x.ID, x.Since)
	switch {
	case err != nil:
		return notify.Ending{}, err
	case !found:
		return removed("", "The queue has been deleted."), nil
	case q.isConsumed:
		return recovered("queue "+q.name+" has a worker again", ""), nil
	case q.isEmpty:
		return removed("", "The queue is empty now, but no worker is known to consume it."), nil
	case v.tx.Now().Sub(q.lastSeenAt) >= overFor, hasLasted(x, overFor, v.tx.Now()):
		return expired, nil
	}
	return notify.Ending{}, nil
}
