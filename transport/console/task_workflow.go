package console

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/transport/api/shape"
)

// workflow is a task's tree on a time axis.
type workflow struct {
	Steps     []workflowStep
	Length    string // of the axis
	Truncated bool
}

type workflowStep struct {
	shape.TaskNode
	Depth     int
	Wait, Run *bar
}

// bar is a part of the axis, in percent.
type bar struct{ X, Width string }

// workflowOf is nil for a task without relatives.
func workflowOf(tree shape.TaskTree) *workflow {
	if len(tree.Nodes) < 2 {
		return nil
	}
	w := &workflow{Steps: stepsByParent(tree.Nodes), Truncated: tree.Truncated}
	var times []time.Time
	for _, n := range tree.Nodes {
		queued, started, ended := stepTimes(n)
		times = append(times, queued, started, ended)
	}
	if times = slices.DeleteFunc(times, time.Time.IsZero); len(times) == 0 {
		return w
	}
	first, last := slices.MinFunc(times, time.Time.Compare), slices.MaxFunc(times, time.Time.Compare)
	length := max(last.Sub(first), time.Millisecond).Seconds()
	w.Length = seconds(length)
	// What has not ended reaches to the latest event, so that the page changes only with news.
	between := func(from, to time.Time) *bar {
		const thinnest = 0.6
		if from.IsZero() {
			return nil
		}
		if to.IsZero() {
			to = last
		}
		x := min(100*from.Sub(first).Seconds()/length, 100-thinnest)
		return &bar{fmt.Sprintf("%.1f%%", x), fmt.Sprintf("%.1f%%", max(100*to.Sub(from).Seconds()/length, thinnest))}
	}
	for i := range w.Steps {
		s := &w.Steps[i]
		queued, started, ended := stepTimes(s.TaskNode)
		if s.Wait, s.Run = between(queued, started), between(started, ended); started.IsZero() {
			s.Wait = between(queued, ended)
		}
	}
	return w
}

// stepTimes are zero where they are not known, or have not come.
func stepTimes(n shape.TaskNode) (queued, started, ended time.Time) {
	queued, started = timeOf(n.ReceivedAt), timeOf(n.StartedAt)
	if n.WaitMS != nil {
		queued = started.Add(-time.Duration(*n.WaitMS) * time.Millisecond)
	}
	if n.FinishedAt != nil && task.Terminal(n.State) {
		ended = n.FinishedAt.Std()
	}
	return queued, started, ended
}

// stepsByParent puts each task below its parent. Agents may name parents that are unknown, or that form a circle.
func stepsByParent(nodes []shape.TaskNode) (out []workflowStep) {
	const deepest = 5 // a long chain would run off the page
	children, left := map[string][]shape.TaskNode{}, map[string]bool{}
	for _, n := range nodes {
		parent := plain(n.ParentTaskID)
		children[parent], left[n.TaskID] = append(children[parent], n), true
	}
	var walk func([]shape.TaskNode, int)
	walk = func(nodes []shape.TaskNode, depth int) {
		for _, n := range nodes {
			if left[n.TaskID] {
				left[n.TaskID] = false
				out = append(out, workflowStep{TaskNode: n, Depth: min(depth, deepest)})
				walk(children[n.TaskID], depth+1)
			}
		}
	}
	walk(slices.DeleteFunc(slices.Clone(nodes), func(n shape.TaskNode) bool { return left[plain(n.ParentTaskID)] }), 0)
	walk(nodes, 0)
	return out
}
