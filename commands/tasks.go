package commands

import (
	"context"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newTasksCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "tasks",
		Short:   "List, show, run, retry and cancel tasks",
		Example: "  signalbox tasks list --state failure",
	}
	cmd.AddCommand(newTasksListCommand(opts), newTasksCountCommand(opts), newTasksExportCommand(opts), newTasksShowCommand(opts),
		newTasksTreeCommand(opts), newTasksExplainCommand(opts), newTasksRetryCommand(opts), newTasksCancelCommand(opts), newTasksRunCommand(opts))
	return cmd
}

var engineName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,39}$`)

const taskForms = `TASK is ENGINE:TASK_ID as lists print it, the bare TASK_ID when only one engine has it, or the id of the task's JSON.
Id prefixes are not accepted.`

// split takes the engine off an id that is written ENGINE:TASK_ID.
func (t taskRef) split() taskRef {
	head, tail, _ := strings.Cut(t.taskID, ":")
	if tail != "" && engineName.MatchString(head) && (t.engine == "" || t.engine == head) {
		return taskRef{head, tail}
	}
	return t
}

func (t taskRef) String() string {
	return oneLine(strings.TrimPrefix(t.engine+":"+t.taskID, ":"))
}

// findTask reads a task by an id of any form.
func (s *scope) findTask(ctx context.Context, given taskRef) (t record[shape.Task], err error) {
	if err := s.Err(); err != nil {
		return t, err
	}
	task := given.split()
	switch {
	case given.taskID == "":
		return t, usagef("task: id is empty")
	case given.engine != "":
		err = s.get(ctx, s.path("tasks", given.engine, given.taskID), nil, &t)
	case task.engine != "":
		if err = s.get(ctx, s.path("tasks", task.engine, task.taskID), nil, &t); !fault.Is(err, fault.NotFound) {
			break
		}
		fallthrough // the colon may be part of a bare id
	default:
		err = s.get(ctx, s.path("tasks", given.taskID), nil, &t)
	}
	if fault.Is(err, fault.NotFound) && !isUnknownProject(err) {
		err = notFound("no task %s in project %s; use the full task id, or try %q", task, s.slug, "tasks list --search "+oneLine(task.taskID))
	}
	return t, err
}

func newTasksShowCommand(opts *options) *cobra.Command {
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
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if events < 0 || events > 5000 {
				return usagef("--events: must be between 0 and 5000, got %d", events)
			}
			s := opts.newScope(cmd.Context())
			t, err := s.findTask(cmd.Context(), taskRef{engine, args[0]})
			if err != nil {
				return err
			}
			query := bind.Values(shape.EventFilter{Engine: t.V.Engine, TaskID: t.V.TaskID})
			rows, older, err := list[shape.Event](cmd.Context(), s, s.path("events"), query, events)
			if err != nil {
				return err
			}
			related := s.related(cmd.Context(), taskRef{t.V.Engine, t.V.TaskID})
			if older != nil {
				defer opts.out.say("there are older events; raise --events")
			}
			doc := newDoc("task", t).with("events", rows).with("attempts", append([]shape.TaskAttempt{}, related.Attempts...)).
				with("attempts_ambiguous", related.AttemptsAmbiguous)
			return opts.print(doc, func() error { return opts.showTask(t.V, related, rows) })
		},
	}
	cmd.Flags().StringVar(&engine, "engine", "", "engine of a bare task id that is not unique")
	cmd.Flags().IntVar(&events, "events", 50, "number of events to show, newest first; 0 for none")
	return cmd
}

func (o *options) showTask(t shape.Task, related shape.TaskRelated, events []record[shape.Event]) error {
	runtime := o.taskRuntime(t)
	if t.RuntimeMS != nil {
		runtime = itoa(*t.RuntimeMS) + " ms"
	}
	state, tags, retryOf := taskState(t), "", ""
	if text := jsonText(t.Tags); text != "[]" {
		tags = text
	}
	if r := related.RetryOf; r != nil && r.RuleName != "" {
		retryOf = r.TaskID + " by rule " + r.RuleName
	} else if r != nil {
		retryOf = r.TaskID + " by " + r.IssuedByName
	}
	err := o.out.facts(
		[2]string{"task", t.Engine + ":" + t.TaskID}, [2]string{"name", t.Name}, [2]string{"state", state},
		[2]string{"tags", tags}, [2]string{"retry of", retryOf},
		[2]string{"queue", text(t.Queue)}, [2]string{"priority", t.Priority}, [2]string{"worker", text(t.WorkerName)},
		[2]string{"args", jsonText(t.Args)}, [2]string{"kwargs", jsonText(t.Kwargs)}, [2]string{"result", jsonText(t.Result)},
		[2]string{"retries", itoa(t.RetryCount)}, [2]string{"parent", text(t.ParentTaskID)}, [2]string{"root", text(t.RootTaskID)},
		[2]string{"received", o.out.when(t.ReceivedAt)}, [2]string{"started", o.out.when(t.StartedAt)},
		[2]string{"finished", o.out.when(t.FinishedAt)}, [2]string{"runtime", runtime},
		[2]string{"exception", text(t.Exception)}, [2]string{"cause", task.Diagnosis(text(t.Exception), text(t.Traceback))})
	if err != nil {
		return err
	}
	if tb := text(t.Traceback); tb != "" {
		o.out.text("\n%s", printable(tb))
	}
	if err := o.showAttempts(&related); err != nil || len(events) == 0 {
		return err
	}
	o.out.text("\nEvents:")
	return o.eventTable(values(events))
}

func newTasksTreeCommand(opts *options) *cobra.Command {
	var engine string
	cmd := &cobra.Command{
		Use:   "tree TASK",
		Short: "Show a task's workflow as a tree",
		Example: `  signalbox tasks tree celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10
  signalbox tasks tree celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.newScope(cmd.Context())
			task, err := s.findTask(cmd.Context(), taskRef{engine, args[0]})
			if err != nil {
				return err
			}
			var t record[shape.TaskTree]
			if err := s.get(cmd.Context(), s.path("tasks", task.V.Engine, task.V.TaskID, "tree"), nil, &t); err != nil {
				return err
			}
			return opts.print(newDoc("tree", t), func() error {
				opts.showTree(t.V)
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&engine, "engine", "", "engine of a bare task id that is not unique")
	return cmd
}

// showTree prints nodes below their parents. A node whose parent is not among them, or that sits in a ring, stands at the
// left; each is printed once.
func (o *options) showTree(t shape.TaskTree) {
	known := make(map[string]bool, len(t.Nodes))
	for _, n := range t.Nodes {
		known[n.TaskID] = true
	}
	children := map[string][]shape.TaskNode{}
	var roots []shape.TaskNode
	for _, n := range t.Nodes {
		parent := text(n.ParentTaskID)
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
			times = "  waited " + itoa(*n.WaitMS) + " ms"
		}
		if n.RuntimeMS != nil {
			times += "  ran " + itoa(*n.RuntimeMS) + " ms"
		}
		o.out.text("%s%s  %s  %s%s", strings.Repeat("  ", depth), oneLine(n.TaskID), oneLine(n.Name), oneLine(n.State), times)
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
		o.out.say("the tree is truncated to %d tasks", t.NodeCount)
	}
}
