package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// taskFilters are the flags that choose the tasks to list, count or export.
type taskFilters struct {
	filters
	text               shape.TaskFilter // those that are sent as typed
	until, group, sort string
}

func (f *taskFilters) add(cmd *cobra.Command) {
	f.addState(cmd, task.FilterStates()...)
	f.addSince(cmd)
	fs := cmd.Flags()
	fs.StringVar(&f.text.Name, "name", "", "only this task name")
	fs.StringVar(&f.text.Search, "search", "", "only tasks whose id or name contains this")
	fs.StringVar(&f.text.Containing, "containing", "", "only tasks whose arguments or result contain this")
	fs.StringVar(&f.text.Queue, "queue", "", "only this queue")
	fs.StringVar(&f.text.Worker, "worker", "", "only this worker")
	fs.StringVar(&f.text.Priority, "priority", "", "only this priority: critical, high, normal, low")
	fs.StringVar(&f.group, "failure", "", "only the failed tasks of this failure group: id or unique id prefix")
	fs.StringVar(&f.until, "until", "", "only older than this; same format as --since")
}

func (f *taskFilters) addSort(cmd *cobra.Command) {
	cmd.Flags().Var(&oneOf{into: &f.sort, words: []string{"newest", "slowest"}}, "sort", "newest or slowest first; slowest covers 24h unless --since is given")
}

func (f *taskFilters) query(ctx context.Context, o *options) (s *scope, q shape.TasksQuery, err error) {
	if f.sort == "slowest" && f.since == "" {
		if f.until != "" {
			return nil, q, usagef("--sort slowest: with --until, give --since too")
		}
		f.since = "24h"
	}
	since, badSince := f.sinceTime(o.now())
	until, badUntil := timeBound("--until", f.until, o.now())
	if err := cmp.Or(badSince, badUntil); err != nil {
		return nil, q, err
	}
	s = o.newScope(ctx)
	q.TaskFilter, q.Sort = f.text, f.sort
	q.State, q.Since, q.Until = f.state, shape.Timestamp(since), shape.Timestamp(until)
	q.Failure, err = s.resolveFlag(ctx, "failure", f.group)
	return s, q, err
}

func newTasksListCommand(opts *options) *cobra.Command {
	var f taskFilters
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List tasks, newest or slowest first",
		Example: `  signalbox tasks list --state failure --since 1h
  signalbox tasks list --containing order-4711
  signalbox tasks list --sort slowest --since 6h
  signalbox tasks list --queue mail --limit 500 --json`,
		RunE: runList(opts, listing[shape.Task]{
			filters: &f.filters,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Task], error) {
				s, q, err := f.query(cmd.Context(), opts)
				if err != nil {
					return nil, err
				}
				return searchPages[shape.Task](cmd.Context(), opts, s, s.path("tasks"), bind.Values(q), &f.filters)
			},
			header: []string{"TASK", "NAME", "STATE", "QUEUE", "WORKER", "RECEIVED", "FINISHED", "RUNTIME", "ARGUMENTS"},
			row: func(t shape.Task) []string {
				return []string{t.Engine + ":" + t.TaskID, t.Name, taskState(t), dash(text(t.Queue)), dash(text(t.WorkerName)),
					opts.out.when(t.ReceivedAt), opts.out.when(t.FinishedAt), dash(opts.taskRuntime(t)), dash(taskArguments(t))}
			},
		}),
	}
	f.add(cmd)
	f.addSort(cmd)
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	f.addPartial(cmd)
	return cmd
}

func taskState(t shape.Task) string {
	switch {
	case t.LostAt != nil:
		return t.State + " (lost)"
	case t.Orphaned:
		return t.State + " (orphaned)"
	case t.State == task.Unknown:
		return t.State + " (ended without a result)"
	case t.Expired:
		return t.State + " (expired)"
	case t.WorkerOffline:
		return t.State + " (worker offline)"
	}
	return t.State
}

// taskRuntime is how long the task ran, or has been running.
func (o *options) taskRuntime(t shape.Task) string {
	switch {
	case t.RuntimeMS != nil:
		return human.DecimalSpan(float64(*t.RuntimeMS) / 1000)
	case t.StartedAt == nil || t.LostAt != nil || t.Orphaned:
	case t.State == task.Started:
		return human.Span(max(0, o.now().Sub(t.StartedAt.Std())).Truncate(time.Second)) + " so far"
	case t.FinishedAt != nil && !t.FinishedAt.Std().Before(t.StartedAt.Std()):
		return human.DecimalSpan(t.FinishedAt.Std().Sub(t.StartedAt.Std()).Seconds())
	}
	return ""
}

func taskArguments(t shape.Task) (line string) {
	for _, part := range []string{jsonText(t.Args), jsonText(t.Kwargs)} {
		if part != "" && part != "[]" && part != "{}" {
			line += " " + part
		}
	}
	return truncate.Excerpt(line[min(1, len(line)):], 40)
}

func newTasksCountCommand(opts *options) *cobra.Command {
	var f taskFilters
	cmd := &cobra.Command{
		Use:     "count",
		Short:   "Count tasks by state",
		Long:    "Count tasks by state. Lost tasks are also counted as started.",
		Example: "  signalbox tasks count --since 1h --queue mail",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, q, err := f.query(cmd.Context(), opts)
			if err != nil {
				return err
			}
			total, states := int64(0), map[string]int64{}
			// In parts, so that no request runs out of time.
			for next := (shape.TaskCountsQuery{TaskFilter: q.TaskFilter, Partial: true}); ; {
				var part shape.TaskCounts
				if err := s.get(cmd.Context(), s.path("task-counts"), bind.Values(next), &part); err != nil {
					return err
				}
				total += part.Total
				for state, n := range part.States {
					states[state] += n
				}
				if next.Cursor = text(part.NextCursor); next.Cursor == "" {
					break
				}
			}
			return opts.print(newDoc("total", total).with("states", states), func() error {
				var rows [][]string
				for _, state := range task.FilterStates() {
					if states[state] > 0 {
						rows = append(rows, []string{state, itoa(states[state])})
					}
				}
				return opts.out.table([]string{"STATE", "TASKS"}, append(rows, []string{"total", itoa(total)}))
			})
		},
	}
	f.add(cmd)
	return cmd
}

func newTasksExportCommand(opts *options) *cobra.Command {
	var f taskFilters
	export := shape.ExportQuery{Format: "csv"}
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Write all tasks that match as CSV, JSON or an Excel file",
		Example: `  signalbox tasks export --state failure --since 7d > failures.csv
  signalbox tasks export --format xlsx --fields name,state,runtime_ms > tasks.xlsx`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case opts.json:
				return usagef("--json: use --format json, which writes an array of tasks")
			case opts.stdio.IsTerminal: // tasks hold any text, control characters included
				return usagef("redirect the output to a file or a pipe, as in > tasks.%s", export.Format)
			}
			s, q, err := f.query(cmd.Context(), opts)
			if err != nil {
				return err
			}
			q.ExportQuery = export
			resp, err := s.send(cmd.Context(), http.MethodGet, s.path("tasks"), bind.Values(q), nil)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				body, _ := io.ReadAll(io.LimitReader(resp.Body, maxAnswer)) // the status is the news
				return s.refusal(resp, body)
			}
			if _, err := io.Copy(opts.stdio.Out, resp.Body); err != nil {
				return fmt.Errorf("the export is incomplete: %w", err)
			}
			return nil
		},
	}
	f.add(cmd)
	f.addSort(cmd)
	cmd.Flags().Var(&oneOf{into: &export.Format, words: []string{"csv", "json", "xlsx"}}, "format", "csv, json or xlsx")
	cmd.Flags().StringVar(&export.Fields, "fields", "", "columns, separated by commas (default: all but lost_at, lost_reason, worker_offline, orphaned and expired)")
	cmd.Flags().BoolVar(&export.BOM, "bom", false, "begin a CSV file with a byte order mark, which Excel needs to read UTF-8")
	return cmd
}
