package api

import (
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// exportRanks is how many of the slowest tasks one pass over the time range finds for an export.
const exportRanks = 50000

// rangeStretches replaces partialStretches for the totals of a period. They scan the segments at both of its ends, besides the tail
// and any stale ones, and should be exact all the same.
const rangeStretches = 3 * partialStretches

func (c *call) taskFilter(q shape.TaskFilter) task.Filter {
	return task.Filter{State: q.State, Priority: q.Priority, Name: q.Name, Search: q.Search, Containing: q.Containing, Queue: q.Queue,
		Words: q.Words, Worker: q.Worker, Since: q.Since.Time(), Until: q.Until.Time(), Failure: q.Failure.ID(), MaskedBy: c.redactor(),
		Time: q.Time, Undone: q.Undone, BulkRetry: q.BulkRetry.ID()}
}

func (a *API) listTasks(c *call, query deferred[shape.TasksQuery]) (out paged[shape.Task], err error) {
	q, checks := query.decode()
	if checks.Has("engine") { // ignoring a filter would return rows that were not asked for
		checks.Bad("engine", "tasks cannot be listed by engine")
	}
	cols := taskColumns
	if q.Undone { // not every row is known to need a retry
		cols = cols.andAlso("undone")
	}
	form := exportForm(q.ExportQuery, checks, cols)
	if q.Brief && form != nil {
		checks.Bad("brief", "cannot be combined with an export")
	}
	if q.Partial && form != nil {
		checks.Bad("partial", "cannot be combined with an export")
	}
	if q.Sort == "slowest" && !checks.Has("since") {
		checks.Bad("sort", "slowest needs since")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	if q.Brief {
		return out, serveTasks(a, c, q, nil, a.briefs)
	}
	if form != nil {
		return out, serveTasks(a, c, q, form, a.exportedTasks)
	}
	return out, serveTasks(a, c, q, nil, a.tasks)
}

func (a *API) tasks(c *call, f task.Filter) lister[task.Task, shape.Task] {
	return lister[task.Task, shape.Task]{
		search: inLane(a, c, a.Records.ListTasks, f),
		show:   showTask, place: records.Cursor, fixed: true,
	}
}

// rankedTask is a row of the slowest tasks.
type rankedTask[T any] struct {
	rank  records.Rank
	shown T
}

func serveTasks[R, T any](a *API, c *call, q shape.TasksQuery, form *exportSpec, newest func(*call, task.Filter) lister[R, T]) error {
	f := c.taskFilter(q.TaskFilter)
	if q.Sort != "slowest" {
		return newest(c, f).writeOrExport(a, c, q, form)
	}
	scan := ranking{size: exportRanks}
	if form == nil {
		var err error
		if scan, err = resumeRanking(q.Cursor, a.pageOf(q.PageQuery).Limit); err != nil {
			return err
		}
	}
	r := whole()
	if q.Partial {
		r.stretches = longStretches
	}
	// A page is read in chunks, and all of them come from one pass over the time range.
	if err := a.rank(c, f, &scan, r); err != nil {
		return err
	}
	if !scan.reached.IsZero() { // any older task may be the slowest, so no row is certain yet
		c.respond(shape.Page[T]{Items: []T{}, NextCursor: new(scan.cursor()), SearchedBackTo: maybe(&scan.reached.At)})
		return nil
	}
	q.Limit = scan.size
	ranks := scan.top
	return lister[rankedTask[T], T]{
		read: func(p agent.Page) (rows []rankedTask[T], err error) {
			for after := records.RankAt(p.After); len(rows) < p.Limit; after, ranks = ranks[0], ranks[1:] {
				if len(ranks) == 0 && len(scan.top) == scan.size {
					scan = ranking{size: scan.size, after: after}
					if err := a.rank(c, f, &scan, whole()); err != nil {
						return nil, err
					}
					ranks = scan.top
				}
				if len(ranks) == 0 {
					return rows, nil
				}
				one := newest(c, task.Filter{ID: ranks[0].ID})
				found, err := one.search(agent.Page{Limit: 1})
				if err != nil {
					return nil, err
				}
				if len(found.Rows) == 1 { // else it was deleted meanwhile
					rows = append(rows, rankedTask[T]{ranks[0], one.show(&found.Rows[0])})
				}
			}
			return rows, nil
		},
		show:  func(r *rankedTask[T]) T { return r.shown },
		place: func(r *rankedTask[T]) agent.Cursor { return r.rank.Cursor() },
	}.writeOrExport(a, c, q, form)
}

func (l lister[R, T]) writeOrExport(a *API, c *call, q shape.TasksQuery, form *exportSpec) error {
	if form != nil {
		return a.export(c, "tasks", form, l.pages())
	}
	return l.write(a, c, q.SearchQuery)
}

func (a *API) countTasks(c *call, q shape.TaskCountsQuery) (shape.TaskCounts, error) {
	out := shape.TaskCounts{States: map[string]int64{}}
	page := agent.Page{Among: a.opts.Stretch, After: decodeCursor(q.Cursor)}
	most := partialStretches
	if q.Until != "" || task.IsOwnTime(q.Time) {
		most = rangeStretches
	}
	count := inLane(a, c, a.Records.CountTasks, c.taskFilter(q.TaskFilter))
	for stretches := 1; ; stretches++ {
		s, err := count(page)
		if err != nil {
			return out, err
		}
		for _, n := range s.Rows {
			out.Total += n.Tasks
			out.States[n.State] += n.Tasks
			if task.IsMissing(n.State) {
				out.States[task.Started] += n.Tasks
			}
		}
		if page.After = s.Reached; s.Reached.IsZero() {
			return out, nil
		}
		if q.Partial && stretches == most {
			out.SearchedBackTo, out.NextCursor = maybe(&s.Reached.At), optional.Of(encodeCursor(s.Reached))
			return out, nil
		}
	}
}
