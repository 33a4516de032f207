package failure

import (
	"cmp"
	"context"
	"slices"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

// commonAmong is how many of a group's latest failures InCommon looks at.
const commonAmong = 500

// Common is what the tasks of a group's latest failures have in common.
type Common struct {
	Tasks     int          // how many were looked at
	More      bool         // the group has older failures too
	Retryable int          // those that are failed still, and that a bulk retry takes by default
	Retries   retry.Counts // of those that are failed still

	Workers, Queues, Agents []Share // the most frequent first
}

// Share is how many of the tasks have a name.
type Share struct {
	Name  string
	Tasks int
}

// trait is where one task failed.
type trait struct {
	taskNo                       int64 // 0: the task is gone
	engine, worker, queue, agent string
	failed                       bool
	retries                      retry.Status
}

// InCommon sums up the latest failures of a group between the times of period.
func (s *Service) InCommon(ctx context.Context, g *Group, period Filter) (c Common, err error) {
	traits, err := store.Get(ctx, s.st, func(tx store.Reader) ([]trait, error) {
		return traitsOf(tx, g.No, period, commonAmong+1)
	})
	c.More = len(traits) > commonAmong
	c.Retries = retry.Counts{}
	seen := map[int64]bool{0: true}
	workers, queues, agents := map[string]int{}, map[string]int{}, map[string]int{}
	for _, t := range traits[:min(len(traits), commonAmong)] {
		if seen[t.taskNo] {
			continue
		}
		seen[t.taskNo] = true
		c.Tasks++
		workers[t.worker]++
		queues[t.queue]++
		agents[t.agent]++
		if !t.failed {
			continue
		}
		state := t.retries.State()
		c.Retries[state]++
		if state == retry.NotRetried && engine.Of(t.engine).RetriesInBulk() {
			c.Retryable++
		}
	}
	c.Workers, c.Queues, c.Agents = shares(workers), shares(queues), shares(agents)
	return c, err
}

// Undone says what the group has left undone.
func (s *Service) Undone(ctx context.Context, g *Group) (retry.Undone, error) {
	return store.Get(ctx, s.st, func(tx store.Reader) (retry.Undone, error) { return retry.CountUndone(tx, g.ID) })
}

func shares(counts map[string]int) (list []Share) {
	for name, n := range counts {
		if name != "" {
			list = append(list, Share{name, n})
		}
	}
	slices.SortFunc(list, func(a, b Share) int { return cmp.Or(b.Tasks-a.Tasks, cmp.Compare(a.Name, b.Name)) })
	return list
}
