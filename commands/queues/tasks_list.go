package queues

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// taskFilters are the flags that choose the tasks to list, count or export.
type taskFilters struct {
	cli.Filters
	text                          shape.TaskFilter // those that are sent as typed
	until, group, bulkRetry, sort string
}

func (f *taskFilters) add(cmd *cobra.Command) {
	f.AddStateOr(cmd, task.FilterWords(), task.FilterStates())
	f.AddSince(cmd)
	fs := cmd.Flags()
	fs.StringVar(&f.text.Name, "name", "", "only this task name")
	fs.StringVar(&f.text.Words, "words", "", wordsUsage)
	fs.StringVar(&f.text.Search, "search", "", "only tasks whose name or id contains this, or whose UUID begins with it")
	fs.StringVar(&f.text.Containing, "containing", "", "only tasks whose arguments or result contain this; slower than --words")
	fs.StringVar(&f.text.Queue, "queue", "", "only this queue")
	fs.StringVar(&f.text.Worker, "worker", "", "only this worker")
	fs.StringVar(&f.text.Priority, "priority", "", "only this priority: critical, high, normal, low")
	fs.StringVar(&f.group, "failure", "", "only the failed tasks of this failure group: id or unique id prefix")
	fs.StringVar(&f.bulkRetry, "bulk-retry", "", "only the tasks of this bulk retry, and their retries: id or unique id prefix")
	fs.BoolVar(&f.text.Undone, "undone", false, "only failed tasks whose work is not known to be done, counting their retries")
	fs.StringVar(&f.until, "until", "", "only older than this; same format as --since")
	addTimeFlag(cmd, &f.text.Time)
}

const wordsUsage = `only tasks with these words in their name, arguments, result, errors or tracebacks; takes -word, OR, "a phrase", prefix*, *part*`

func noteSearch(o *cli.Options, words, containing string) {
	note := records.SearchNote(words, containing)
	if note != "" {
		o.Out.Say("%s", note)
	}
}

func addTimeFlag(cmd *cobra.Command, into *string) {
	cmd.Flags().Var(&cli.OneOf{Into: into, Words: task.Times()}, "time",
		"what --since and --until apply to: seen (arrival; default), activity (when the task ran) or finished (succeeded or failed)")
}

func (f *taskFilters) addSort(cmd *cobra.Command) {
	cmd.Flags().Var(&cli.OneOf{Into: &f.sort, Words: []string{"newest", "slowest"}}, "sort",
		"newest or slowest first; slowest covers 24h unless --since is given")
}

func (f *taskFilters) query(ctx context.Context, o *cli.Options) (s *cli.Scope, q shape.TasksQuery, err error) {
	if f.sort == "slowest" && f.Since == "" {
		if f.until != "" {
			return nil, q, cli.Usagef("--sort slowest: with --until, give --since too")
		}
		f.Since = "24h"
	}
	since, badSince := f.SinceTime(o.Now())
	until, badUntil := cli.TimeBound("--until", f.until, o.Now())
	if err := cmp.Or(badSince, badUntil); err != nil {
		return nil, q, err
	}
	noteSearch(o, f.text.Words, f.text.Containing)
	s = o.Scope(ctx)
	q.TaskFilter, q.Sort = f.text, f.sort
	q.State, q.Since, q.Until = task.FilterState(f.State), shape.Timestamp(since), shape.Timestamp(until)
	noteEmptyPeriod(o, q.Since, q.Until)
	q.Failure, err = resolveFlag(ctx, s, "failure", f.group)
	if err == nil {
		q.BulkRetry, err = resolveFlag(ctx, s, "command", f.bulkRetry)
	}
	if err == nil {
		noteTimeMismatch(ctx, o, s, q.TaskFilter)
	}
	return s, q, err
}

func newTasksListCommand(opts *cli.Options) *cobra.Command {
	var f taskFilters
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List tasks, newest or slowest first",
		Example: `  signalbox tasks list --state failure --since 1h
  signalbox tasks list --undone
  signalbox tasks list --words 81723 --since 7d
  signalbox tasks list --sort slowest --since 6h
  signalbox tasks list --queue mail --limit 500 --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Task]{
			Filters:     &f.Filters,
			Incremental: true,
			WhenEmpty:   stepToConnect(opts),
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Task], error) {
				s, q, err := f.query(cmd.Context(), opts)
				if err != nil {
					return nil, err
				}
				return cli.SearchPages[shape.Task](cmd.Context(), opts, s, s.Path("tasks"), bind.Values(q), &f.Filters)
			},
			Header: []string{"TASK", "NAME", "STATE", "QUEUE", "WORKER", "RECEIVED", "FINISHED", "RUNTIME", "ARGUMENTS"},
			Row: func(t shape.Task) []string {
				return []string{t.Engine + ":" + t.TaskID, t.Name, taskState(t), cli.Dash(cli.Text(t.Queue)), cli.Dash(cli.Text(t.WorkerName)),
					opts.Out.When(t.ReceivedAt), opts.Out.When(t.FinishedAt), cli.Dash(taskRuntime(opts, t)), cli.Dash(taskArguments(t))}
			},
		}),
	}
	f.add(cmd)
	f.addSort(cmd)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	f.AddPartial(cmd)
	return cmd
}

func taskState(t shape.Task) string {
	switch {
	case t.Undone != "":
		return t.State + " (" + task.UndoneAs(t.Undone).Label() + ")"
	case t.LostAt != nil:
		return task.LossLabel(task.Lost)
	case t.Orphaned:
		return task.LossLabel(task.Orphaned)
	case t.State == task.Unknown && t.StartedAt == nil:
		return t.State + " (may not have run)"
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
func taskRuntime(o *cli.Options, t shape.Task) string {
	switch {
	case t.RuntimeMS != nil:
		return human.DecimalSpan(float64(*t.RuntimeMS) / 1000)
	case t.StartedAt == nil || t.LostAt != nil || t.Orphaned:
	case t.State == task.Started:
		return human.Span(max(0, o.Now().Sub(t.StartedAt.Std())).Truncate(time.Second)) + " so far"
	case t.FinishedAt != nil && !t.FinishedAt.Std().Before(t.StartedAt.Std()):
		return human.DecimalSpan(t.FinishedAt.Std().Sub(t.StartedAt.Std()).Seconds())
	}
	return ""
}

func taskArguments(t shape.Task) (line string) {
	for _, part := range []string{cli.JSONText(t.Args), cli.JSONText(t.Kwargs)} {
		if part != "" && part != "[]" && part != "{}" {
			line += " " + part
		}
	}
	return truncate.Excerpt(line[min(1, len(line)):], 40)
}

func newTasksCountCommand(opts *cli.Options) *cobra.Command {
	var f taskFilters
	cmd := &cobra.Command{
		Use:     "count",
		Short:   "Count tasks by state",
		Long:    "Count tasks by state. Lost tasks are also counted as started.",
		Example: "  signalbox tasks count --since 1h --queue mail",
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, q, err := f.query(cmd.Context(), opts)
			if err != nil {
				return err
			}
			total, states := int64(0), map[string]int64{}
			progress := opts.ScanProgress("counted")
			// In parts, so that no request runs out of time.
			for next := (shape.TaskCountsQuery{TaskFilter: q.TaskFilter, Partial: true}); ; {
				var part shape.TaskCounts
				if err := s.Get(cmd.Context(), s.Path("task-counts"), bind.Values(next), &part); err != nil {
					return err
				}
				total += part.Total
				for state, n := range part.States {
					states[state] += n
				}
				if next.Cursor = cli.Text(part.NextCursor); next.Cursor == "" {
					break
				}
				progress(part.SearchedBackTo)
			}
			return opts.Print(cli.Doc("total", total).With("states", states), func() error {
				return opts.Out.Table([]string{"STATE", "TASKS"}, append(countRows(states), []string{"total", cli.Itoa(total)}))
			})
		},
	}
	f.add(cmd)
	return cmd
}

// countRows has one row for all lost tasks.
func countRows(counts map[string]int64) (rows [][]string) {
	for _, state := range task.ShownStates() {
		if n := task.CountWord(counts, state); n > 0 {
			rows = append(rows, []string{state, cli.Itoa(n)})
		}
	}
	return rows
}

func newTasksExportCommand(opts *cli.Options) *cobra.Command {
	var f taskFilters
	export := shape.ExportQuery{Format: "csv"}
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Write all tasks that match as CSV, JSON or an Excel file",
		Example: `  signalbox tasks export --state failure --since 7d > failures.csv
  signalbox tasks export --format xlsx --fields name,state,runtime_ms > tasks.xlsx`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case opts.JSON:
				return cli.Usagef("--json: use --format json, which writes an array of tasks")
			case opts.Stdio.IsTerminal: // tasks hold any text, control characters included
				return cli.Usagef("redirect the output to a file or a pipe, as in > tasks.%s", export.Format)
			}
			s, q, err := f.query(cmd.Context(), opts)
			if err != nil {
				return err
			}
			q.ExportQuery = export
			resp, err := s.Send(cmd.Context(), http.MethodGet, s.Path("tasks"), bind.Values(q), nil)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				body, _ := io.ReadAll(io.LimitReader(resp.Body, cli.MaxAnswer)) // the status is the news
				return s.Refusal(resp, body)
			}
			if _, err := io.Copy(opts.Stdio.Out, resp.Body); err != nil {
				return fmt.Errorf("the export is incomplete: %w", err)
			}
			return nil
		},
	}
	f.add(cmd)
	f.addSort(cmd)
	cmd.Flags().Var(&cli.OneOf{Into: &export.Format, Words: []string{"csv", "json", "xlsx"}}, "format", "csv, json or xlsx")
	cmd.Flags().StringVar(&export.Fields, "fields", "", "columns, separated by commas (default: all but lost_at, lost_reason, worker_offline, orphaned and expired)")
	cmd.Flags().BoolVar(&export.BOM, "bom", false, "begin a CSV file with a byte order mark, which Excel needs to read UTF-8")
	return cmd
}
