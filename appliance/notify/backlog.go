package notify

import (
	"fmt"
	"maps"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// A notification rule has no thresholds, so queue_deep has fixed ones. An automation rule can choose others.
const (
	backlogDepth = 100
	backlogFor   = 5 * time.Minute
	backlogGap   = 5 * time.Minute // without a report for longer, the queue may have drained
)

type queueKey struct {
	projectNo     int64
	engine, queue string
}

// backlog is a queue that was too deep in every report of a period.
type backlog struct {
	since, last time.Time
	reported    bool
	causes      []Cause   // for which some channels have been spared it
	explainedAt time.Time // when it last had any
}

// OnDepths collects each backlog once, in the transaction that stores the depths.
func (s *Service) OnDepths(tx *store.Tx, projectNo int64, depths []task.QueueDepth) error {
	rules, err := s.rules(tx)
	if err != nil || len(rules[indexKey{projectNo, QueueDeep}]) == 0 {
		return err
	}
	now := tx.Now()
	maps.DeleteFunc(s.backlogs, func(_ queueKey, b *backlog) bool { return now.Sub(b.last).Abs() > backlogGap })
	for _, q := range depths {
		key := queueKey{projectNo, q.Engine, q.Queue}
		if q.Depth <= backlogDepth {
			delete(s.backlogs, key)
			continue
		}
		b := s.backlogs[key]
		if b == nil {
			b = &backlog{since: now}
			s.backlogs[key] = b
		}
		b.last = now
		if b.reported && len(b.causes) == 0 || now.Sub(b.since) < backlogFor {
			continue
		}
		if err := s.collectBacklog(tx, projectNo, q, b); err != nil {
			return err
		}
	}
	return nil
}

// collectBacklog reports a backlog, and once more to the channels that were spared it if it outlasts its cause.
func (s *Service) collectBacklog(tx *store.Tx, projectNo int64, q task.QueueDepth, b *backlog) error {
	causes, err := outageOfQueue(tx, projectNo, q.Engine, q.Queue, s.beforeGrace(tx))
	if err != nil {
		return err
	}
	if len(causes) > 0 {
		b.explainedAt = tx.Now()
	}
	o := Occurrence{ProjectNo: projectNo, Trigger: QueueDeep, Name: q.Queue, GroupKey: q.Engine + " " + q.Queue,
		Title: "queue " + q.Queue + " has a backlog", Detail: fmt.Sprintf("%d tasks wait in it.", q.Depth), At: tx.Now(),
		Links: map[string]string{"queue": q.Queue, "engine": q.Engine}, Routine: true, Causes: causes}
	if b.reported {
		if tx.Now().Sub(b.explainedAt) < recoveryTime {
			return nil
		}
		o.Causes, o.hasOutlasted = b.causes, true
	}
	tx.AfterCommit(func() { b.reported, b.causes = true, causes })
	return s.Collect(tx, o)
}
