package queues

import (
	"cmp"
	"context"

	"signalbox/appliance/agent/task"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// noteTimeMismatch says when a period's total by arrival is not that by the tasks' own times, as after a backlog.
func noteTimeMismatch(ctx context.Context, o *cli.Options, s *cli.Scope, f shape.TaskFilter) {
	if f.Time != "" || f.Since == "" && f.Until == "" {
		return
	}
	f.Search, f.Containing = "", "" // not worth two more scans
	var totals [2]int64
	for i, by := range []string{task.TimeSeen, task.TimeActivity} {
		f.Time = by
		var counts shape.TaskCounts
		if err := s.Get(ctx, s.Path("task-counts"), bind.Values(shape.TaskCountsQuery{TaskFilter: f, Partial: true}), &counts); err != nil {
			return // the command's own request reports what is wrong
		}
		if counts.NextCursor != nil {
			o.Out.Say("note: --since and --until select by arrival; --time activity selects by when tasks ran")
			return
		}
		totals[i] = counts.Total
	}
	seen, active := totals[0], totals[1]
	// In a busy project a few tasks always run across the ends of a period.
	if max(seen-active, active-seen) > seen/1000 {
		o.Out.Say("note: --since and --until select by arrival: %d arrived in this period, but %d ran in it; --time activity selects those",
			seen, active)
	}
}

func noteEmptyPeriod(o *cli.Options, since, until shape.Timestamp) {
	if since != "" && until != "" && !since.Time().Before(until.Time()) {
		o.Out.Say("note: the period is empty, as --until is not after --since; a date means its start, so for one day give the next as --until")
	}
}

func parsePeriod(o *cli.Options, sinceFlag, untilFlag string) (since, until shape.Timestamp, err error) {
	from, badSince := cli.TimeBound("--since", sinceFlag, o.Now())
	to, badUntil := cli.TimeBound("--until", untilFlag, o.Now())
	since, until = shape.Timestamp(from), shape.Timestamp(to)
	noteEmptyPeriod(o, since, until)
	return since, until, cmp.Or(badSince, badUntil)
}
