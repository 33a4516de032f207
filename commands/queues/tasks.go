package queues

import (
	"context"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewTasksCommand builds `signalbox tasks`.
func NewTasksCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "tasks",
		Short:   "List, show, run, retry and cancel tasks",
		Example: "  signalbox tasks list --state failure",
	}
	cmd.AddCommand(newTasksListCommand(opts), newTasksCountCommand(opts), newTasksExportCommand(opts), newTasksShowCommand(opts),
		newTasksTreeCommand(opts), newTasksExplainCommand(opts), newTasksRetryCommand(opts), newTasksCancelCommand(opts), newTasksRunCommand(opts),
		newTasksSettleCommand(opts), newTasksExpectCommand(opts))
	return cmd
}

var engineName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,39}$`)

const taskForms = `TASK is ENGINE:TASK_ID as lists print it, the bare TASK_ID when only one engine has it, or the id of the task's JSON.
A UUID may be shortened to its first eight digits, as the console shows it.`

// split takes the engine off an id that is written ENGINE:TASK_ID.
func (t TaskRef) split() TaskRef {
	head, tail, _ := strings.Cut(t.TaskID, ":")
	if tail != "" && engineName.MatchString(head) && (t.Engine == "" || t.Engine == head) {
		return TaskRef{head, tail}
	}
	return t
}

func (t TaskRef) String() string {
	return cli.OneLine(strings.TrimPrefix(t.Engine+":"+t.TaskID, ":"))
}

// FindTask reads a task by an id of any form.
func FindTask(ctx context.Context, s *cli.Scope, given TaskRef) (t cli.Record[shape.Task], err error) {
	if err := s.Err(); err != nil {
		return t, err
	}
	task := given.split()
	switch {
	case given.TaskID == "":
		return t, cli.Usagef("task: id is empty")
	case given.Engine != "":
		err = s.Get(ctx, s.Path("tasks", given.Engine, given.TaskID), nil, &t)
	case task.Engine != "":
		if err = s.Get(ctx, s.Path("tasks", task.Engine, task.TaskID), nil, &t); !fault.Is(err, fault.NotFound) {
			break
		}
		fallthrough // the colon may be part of a bare id
	default:
		err = s.Get(ctx, s.Path("tasks", given.TaskID), nil, &t)
	}
	if fault.Is(err, fault.NotFound) && !cli.IsUnknownProject(err) {
		if whole, ok := onlyWholeID(ctx, s, task); ok {
			err = s.Get(ctx, s.Path("tasks", whole.Engine, whole.TaskID), nil, &t)
			return t, err
		}
		err = cli.NotFound("no task %s in project %s; use the full task id, or try %q", task, s.Slug, "tasks list --search "+cli.OneLine(task.TaskID))
	}
	return t, err
}

func newTasksShowCommand(opts *cli.Options) *cobra.Command {
	var (
		engine string
		events int
	)
	cmd := &cobra.Command{
		Use:   "show TASK",
		Short: "Show one task with its attempts and events",
		Long:  "Show one task with its attempts and events.\n\n" + taskForms,
		Example: `  signalbox tasks show celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10
  signalbox tasks show 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --engine celery --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if events < 0 || events > 5000 {
				return cli.Usagef("--events: must be between 0 and 5000, got %d", events)
			}
			s := opts.Scope(cmd.Context())
			t, err := FindTask(cmd.Context(), s, TaskRef{engine, args[0]})
			if err != nil {
				return err
			}
			query := bind.Values(shape.EventFilter{Engine: t.V.Engine, TaskID: t.V.TaskID})
			rows, older, err := cli.List[shape.Event](cmd.Context(), s, s.Path("events"), query, events)
			if err != nil {
				return err
			}
			related := fetchRelated(cmd.Context(), s, TaskRef{t.V.Engine, t.V.TaskID})
			if older != nil {
				defer opts.Out.Say("there are older events; raise --events")
			}
			doc := cli.Doc("task", t).With("events", rows).With("attempts", append([]shape.TaskAttempt{}, related.Attempts...)).
				With("attempts_ambiguous", related.AttemptsAmbiguous)
			if related.ExactRetry {
				doc = doc.With("exact_retry", true)
			}
			if related.RetryRefusal != "" {
				doc = doc.With("retry_refusal", related.RetryRefusal)
			}
			if related.MessageLeftOut != "" {
				doc = doc.With("message_left_out", related.MessageLeftOut)
			}
			if related.CancelNote != "" {
				doc = doc.With("cancel_note", related.CancelNote)
			}
			if related.RetryOutcome != "" {
				doc = doc.With("retry_outcome", related.RetryOutcome).With("last_task_id", related.LastTaskID)
			}
			return opts.Print(doc, func() error { return showTask(opts, t.V, related, rows) })
		},
	}
	cmd.Flags().StringVar(&engine, "engine", "", "engine of a bare task id that is not unique")
	cmd.Flags().IntVar(&events, "events", 50, "number of events to show, newest first; 0 for none")
	return cmd
}

func showTask(o *cli.Options, t shape.Task, related shape.TaskRelated, events []cli.Record[shape.Event]) error {
	runtime := taskRuntime(o, t)
	if t.RuntimeMS != nil {
		runtime = cli.Itoa(*t.RuntimeMS) + " ms"
	}
	state, tags, retryOf := taskState(t), "", ""
	if text := cli.JSONText(t.Tags); text != "[]" {
		tags = text
	}
	if r := related.RetryOf; r != nil && r.RuleName != "" {
		retryOf = r.TaskID + " by rule " + r.RuleName
	} else if r != nil {
		retryOf = r.TaskID + " by " + r.IssuedByName
	}
	if t.Settled {
		state += " (settled)"
	}
	if !t.PriorityReported {
		t.Priority = "unknown"
	}
	work := retry.Work{Outcome: retry.Outcome(related.RetryOutcome), LastTaskID: related.LastTaskID}
	err := o.Out.Facts(
		[2]string{"task", t.Engine + ":" + t.TaskID}, [2]string{"name", t.Name}, [2]string{"state", state},
		[2]string{"tags", tags}, [2]string{"retry of", retryOf}, [2]string{"retried", work.Note(t.TaskID)},
		[2]string{"cancel", related.CancelNote},
		[2]string{"queue", cli.Text(t.Queue)}, [2]string{"priority", t.Priority}, [2]string{"worker", cli.Text(t.WorkerName)},
		[2]string{"args", cli.JSONText(t.Args)}, [2]string{"kwargs", cli.JSONText(t.Kwargs)}, [2]string{"result", cli.JSONText(t.Result)},
		[2]string{"retries", cli.Itoa(t.RetryCount)}, [2]string{"parent", cli.Text(t.ParentTaskID)}, [2]string{"root", cli.Text(t.RootTaskID)},
		[2]string{"received", o.Out.When(t.ReceivedAt)}, [2]string{"started", o.Out.When(t.StartedAt)},
		[2]string{"finished", o.Out.When(t.FinishedAt)}, [2]string{"runtime", runtime},
		[2]string{"exception", cli.Text(t.Exception)}, [2]string{"cause", task.Diagnosis(cli.Text(t.Exception), cli.Text(t.Traceback))},
		[2]string{"note", t.MaskedNote(related.Attempts)})
	if err != nil {
		return err
	}
	if tb := cli.Text(t.Traceback); tb != "" {
		o.Out.Text("\n%s", cli.Printable(tb))
	}
	if err := showAttempts(o, &related); err != nil || len(events) == 0 {
		return err
	}
	o.Out.Text("\nEvents:")
	return eventTable(o, cli.Values(events))
}

func newTasksTreeCommand(opts *cli.Options) *cobra.Command {
	var engine string
	cmd := &cobra.Command{
		Use:   "tree TASK",
		Short: "Show a task's workflow as a tree",
		Example: `  signalbox tasks tree celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10
  signalbox tasks tree celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.Scope(cmd.Context())
			task, err := FindTask(cmd.Context(), s, TaskRef{engine, args[0]})
			if err != nil {
				return err
			}
			var t cli.Record[shape.TaskTree]
			if err := s.Get(cmd.Context(), s.Path("tasks", task.V.Engine, task.V.TaskID, "tree"), nil, &t); err != nil {
				return err
			}
			return opts.Print(cli.Doc("tree", t), func() error { return showTree(opts, t.V) })
		},
	}
	cmd.Flags().StringVar(&engine, "engine", "", "engine of a bare task id that is not unique")
	return cmd
}

// showTree prints nodes below their parents. A node whose parent is not among them, or that sits in a ring, stands at the
// left; each is printed once.
func showTree(o *cli.Options, t shape.TaskTree) error {
	known := make(map[string]bool, len(t.Nodes))
	for _, n := range t.Nodes {
		known[n.TaskID] = true
	}
	children := map[string][]shape.TaskNode{}
	var roots []shape.TaskNode
	for _, n := range t.Nodes {
		parent := cli.Text(n.ParentTaskID)
		if parent == "" || parent == n.TaskID || !known[parent] {
			roots = append(roots, n)
			continue
		}
		children[parent] = append(children[parent], n)
	}
	printed := make(map[string]bool, len(t.Nodes))
	var walk func(n shape.TaskNode, depth int)
	walk = func(n shape.TaskNode, depth int) {
		if printed[n.TaskID] {
			return
		}
		printed[n.TaskID] = true
		times := ""
		if n.WaitMS != nil {
			times = "  waited " + cli.Itoa(*n.WaitMS) + " ms"
		}
		if n.RuntimeMS != nil {
			times += "  ran " + cli.Itoa(*n.RuntimeMS) + " ms"
		}
		o.Out.Text("%s%s  %s  %s%s", strings.Repeat("  ", depth), cli.OneLine(n.TaskID), cli.OneLine(n.Name), cli.OneLine(n.State), times)
		for _, child := range children[n.TaskID] {
			walk(child, depth+1)
		}
	}
	for _, n := range roots {
		walk(n, 0)
	}
	for _, n := range t.Nodes {
		walk(n, 0)
	}
	if t.Truncated {
		o.Out.Say("the tree is truncated to %d tasks", t.NodeCount)
	}
	return nil
}
