package queues

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

const taskBatchLong = `

` + taskForms + ` Each task gets one command. Without --agent the server sends it
itself where it can, or else through the agent that last reported the task or the only eligible one.

The exit code is 0 when every command was issued, with --wait when every one completed; 1 when one failed; 7 when one did
not end in time; 8 when an agent is offline and its commands stay pending.`

func newTasksRetryCommand(opts *cli.Options) *cobra.Command {
	b := taskBatch{action: "retry_task", things: "tasks", done: "retried"}
	var request retryFlags
	var skip skipFlags
	var confirm cli.Confirmation
	b.check = func(ctx context.Context, s *cli.Scope, tasks []taskOutcome) error {
		var ends retry.OpenEnds
		for _, t := range tasks {
			ends.Add(t.end)
		}
		if ends.Missing || ends.Started+ends.NotStarted > 1 { // one unknown task has its own warning
			opts.Out.Say("warning: %s", ends.Warning())
		}
		isList := len(tasks) > 1 && b.retry.OverrideArgs == nil
		if isList && !b.retry.Again {
			b.retry.SkipRetried, b.retry.SkipUnconfirmed = skip.Retried, skip.Unconfirmed
		}
		if !skip.Retried || !skip.Unconfirmed { // either asks for one kind of repeat, and the other kind is still skipped
			b.retry.Again, b.retry.SkipRetried, b.retry.SkipUnconfirmed = true, skip.Retried, skip.Unconfirmed
		}
		refs := make([]TaskRef, len(tasks))
		for i, t := range tasks {
			refs[i] = TaskRef{t.Engine, t.TaskID}
		}
		question := warnBeforeRetry(ctx, s, opts, b.retry, refs...).question()
		if question == "" || !opts.Stdio.InIsTerminal {
			return nil
		}
		return confirm.Ask(opts, question)
	}
	cmd := &cobra.Command{
		Use:   "retry TASK...",
		Short: "Run tasks again",
		Long: "Run tasks again. To choose them by a filter, see bulk-retries. A Celery retry is exact if the server has the failed message\n" +
			"and may control the broker. Otherwise an agent rebuilds it, which needs --rebuild if it is known to differ.\n" +
			"A task that has no known end or was cancelled gets a warning, and on a terminal you are asked. A task whose work is done\n" +
			"or under way, or may be, is refused without --again. Of several tasks without --args, those are skipped, like cancelled ones." + taskBatchLong,
		Example: `  signalbox tasks retry celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --wait
  signalbox tasks retry 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --args '[1]' --kwargs '{}' --deadline 10m --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			given := skip.given(cmd)
			b.retry = &shape.RetryTask{SkipRetried: optional.Value(given.SkipRetried), SkipUnconfirmed: optional.Value(given.SkipUnconfirmed)}
			if err := request.fill(cmd, b.retry); err != nil {
				return err
			}
			return b.run(cmd, opts, args)
		},
	}
	b.add(cmd, opts)
	request.add(cmd)
	skip.addForIDs(cmd)
	confirm.Add(cmd)
	return cmd
}

// fetchRelated reads what other records say about a task, for remarks. A caller who may not read tasks goes without.
func fetchRelated(ctx context.Context, s *cli.Scope, task TaskRef) (related shape.TaskRelated) {
	_ = s.Get(ctx, s.Path("tasks", task.Engine, task.TaskID, "related"), nil, &related)
	return related
}

// warnedTasks counts the tasks that got a warning before their retry.
type warnedTasks struct{ doubtful, steps int }

// question is what a terminal asks about them; "" is nothing.
func (w warnedTasks) question() string {
	switch {
	case w.doubtful > 0:
		return fmt.Sprintf("Retry %s anyway?", human.Count(w.doubtful, "task"))
	case w.steps > 0:
		return fmt.Sprintf("Run %s alone?", human.Count(w.steps, "step"))
	}
	return ""
}

// warnBeforeRetry names the risks of a retry that the server does not refuse, and counts those that got a warning.
func warnBeforeRetry(ctx context.Context, s *cli.Scope, o *cli.Options, request *shape.RetryTask, refs ...TaskRef) (warned warnedTasks) {
	caveat := ""
	for _, ref := range refs {
		related := fetchRelated(ctx, s, ref)
		if related.RetryRefusal != "" && !request.Rebuild && request.OverrideArgs == nil {
			continue // the server says why
		}
		isRebuilt := !related.ExactRetry || request.OverrideArgs != nil
		var warnings []string
		if isRebuilt {
			warnings = retry.Warnings(related.PastExpiry, related.ArgumentsAtRisk && request.OverrideArgs == nil, related.OtherQueue)
		}
		if state := retry.State(related.RetryState); state.NeverSkipped() || state == retry.TaskCancelled && !request.SkipRetried {
			warnings = slices.Insert(warnings, 0, state.Warning())
		}
		for _, warning := range warnings {
			o.Out.Say("warning: %s: %s", cli.OneLine(ref.String()), cli.OneLine(warning))
		}
		if len(warnings) > 0 {
			warned.doubtful++
		}
		if !isRebuilt {
			continue
		}
		if warning := retry.Role(related.WorkflowRole).Warning(); warning != "" {
			warned.steps++
			o.Out.Say("warning: %s %s", cli.OneLine(ref.String()), warning)
		}
		caveat = cmp.Or(caveat, retry.Caveat(ref.Engine))
	}
	if warned.steps == 0 && caveat != "" {
		o.Out.Say("note: %s", caveat)
	}
	return warned
}

func newTasksCancelCommand(opts *cli.Options) *cobra.Command {
	b := taskBatch{action: "cancel_task", things: "tasks", done: "cancelled"}
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "cancel TASK...",
		Short: "Cancel queued or running tasks",
		Long: "Cancel queued or running tasks. Not every engine can stop a running task; the command then fails.\n" +
			"Either way, pending retries are withdrawn, and rules and bulk retries skip the task and its retries until you retry it." + taskBatchLong,
		Example: `  signalbox tasks cancel celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --wait
  signalbox tasks cancel 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 77ab0c5e-6b1d-4f0a-8a3e-1c2d3e4f5a6b --yes --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Cancel %s?", human.Plural(len(args), "task", "tasks"))); err != nil {
				return err
			}
			return b.run(cmd, opts, args)
		},
	}
	b.add(cmd, opts)
	confirm.Add(cmd)
	return cmd
}

// taskBatch issues one action for each of several tasks.
type taskBatch struct {
	issueFlags
	action       string
	things, done string           // as in "2 of 3 tasks were not retried"
	engine       string           // of bare ids
	retry        *shape.RetryTask // the options of retry_task; nil for other actions
	again        bool             // of requeue_dead_letter
	// check, if set, may stop the batch once its tasks are known.
	check func(context.Context, *cli.Scope, []taskOutcome) error
}

// taskOutcome is what became of one task of a batch.
type taskOutcome struct {
	Engine  string                     `json:"engine"`
	TaskID  string                     `json:"task_id"`
	Command *cli.Record[shape.Command] `json:"command"`
	Error   *string                    `json:"error"`
	end     retry.Status               // see endOf
}

func (b *taskBatch) add(cmd *cobra.Command, opts *cli.Options) {
	b.issueFlags.add(cmd, opts, "an eligible one")
	cmd.Flags().StringVar(&b.engine, "engine", "", "engine of bare task ids that are unknown here, or not unique")
}

func (b *taskBatch) run(cmd *cobra.Command, o *cli.Options, args []string) error {
	if err := b.settle(cmd, 0); err != nil {
		return err
	}
	s := o.Scope(cmd.Context())
	agentID, err := resolveFlag(cmd.Context(), s, "agent", b.agent)
	if err != nil {
		return err
	}
	out, err := b.plan(cmd.Context(), o, s, args)
	if err == nil && b.check != nil {
		err = b.check(cmd.Context(), s, out)
	}
	if err != nil {
		return err
	}
	// Signals are caught only from here on, so that Ctrl-C still ends a question.
	ctx, stop := cli.UntilInterrupt(cmd.Context())
	defer stop()
	spec, _ := action.Lookup(b.action)
	offline := false
	for i, t := range out {
		task := TaskRef{t.Engine, t.TaskID}.body()
		req := issueRequest{route: spec.Route, body: task}
		if b.retry != nil {
			b.retry.TaskCommand, req.body = *task, b.retry
		} else if b.again {
			req.body = &shape.RequeueTask{TaskCommand: *task, Again: true}
		}
		c, away, err := postCommand(ctx, s, agentID, req, b.issueFlags)
		switch {
		case err == nil:
			out[i].Command, offline = &c, offline || away
		case len(out) == 1:
			return err
		default:
			text := err.Error()
			out[i].Error = &text
		}
	}
	if b.wait {
		waitCtx, cancel := context.WithTimeout(ctx, b.timeout)
		defer cancel()
		for _, t := range out {
			if err := awaitCommand(waitCtx, o, s, t.Command); err != nil && waitCtx.Err() == nil {
				return err
			}
		}
	}
	if err := showOutcomes(o, out); err != nil {
		return err
	}
	if !b.wait {
		sayResultIsOpen(o, out)
	}
	hasFailed := func(t taskOutcome) bool { return t.Command != nil && t.Command.V.Status == "failed" }
	if b.action == "cancel_task" && slices.ContainsFunc(out, hasFailed) {
		o.Out.Say("note: a cancel that stops nothing still settles its task: rules, bulk retries and --undone leave it out")
	}
	return b.exit(out, offline)
}

// sayResultIsOpen keeps a command that was only issued from being taken for one that has worked.
func sayResultIsOpen(o *cli.Options, out []taskOutcome) {
	isOpen := func(t taskOutcome) bool { return t.Command != nil && !command.Status(t.Command.V.Status).Terminal() }
	if i := slices.IndexFunc(out, isOpen); i >= 0 {
		o.Out.Say("not done yet, and it can still fail: see `signalbox commands show %s`, or add --wait next time", out[i].Command.V.ID)
	}
}

// plan identifies every task first, so that a mistyped id leaves nothing half done.
func (b *taskBatch) plan(ctx context.Context, o *cli.Options, s *cli.Scope, args []string) (out []taskOutcome, err error) {
	seen := map[TaskRef]bool{}
	for _, arg := range args {
		task, end, err := targetTask(ctx, s, o, TaskRef{b.engine, arg})
		if err != nil {
			return nil, err
		}
		if seen[task] {
			continue
		}
		seen[task] = true
		out = append(out, taskOutcome{Engine: task.Engine, TaskID: task.TaskID, end: end})
	}
	return out, nil
}

// endOf fills in how a task has ended. One that waits or runs is skipped, or has its own warning.
func endOf(t shape.Task) retry.Status {
	missing := t.LostAt != nil || t.Orphaned
	return retry.Status{NoEnd: missing || t.State == task.Unknown, Started: t.StartedAt != nil, Missing: missing,
		Succeeded: t.State == task.Success}
}

// targetTask identifies the task of a command. One that no event told of may still wait in its queue, so it passes with a
// notice as long as its engine is given. So does any task for a key that may issue commands but not read tasks.
func targetTask(ctx context.Context, s *cli.Scope, o *cli.Options, given TaskRef) (ref TaskRef, end retry.Status, err error) {
	found, err := FindTask(ctx, s, given)
	if err == nil {
		return TaskRef{found.V.Engine, found.V.TaskID}, endOf(found.V), nil
	}
	ref = given.split()
	switch {
	case ref.Engine == "" || cli.IsUnknownProject(err):
		return ref, end, err
	case fault.Is(err, fault.NotFound):
		if whole, _ := wholeIDs(ctx, s, ref); len(whole) > 0 {
			return ref, end, needsWholeID(ref, whole[0])
		}
		o.Out.Say("no task %s is known here; sent as it is", ref)
	case !fault.Is(err, fault.Forbidden):
		return ref, end, err
	}
	return ref, end, nil
}

func showOutcomes(o *cli.Options, out []taskOutcome) error {
	return o.Print(cli.Doc("items", out), func() error {
		rows := make([][]string, 0, len(out))
		for _, t := range out {
			saidBeforeRetry := retry.Caveat(t.Engine)
			task := TaskRef{t.Engine, t.TaskID}.String()
			if t.Command == nil {
				rows = append(rows, []string{task, "not issued", "-", cli.Text(t.Error)})
				continue
			}
			c := t.Command.V
			rows = append(rows, []string{task, retryStatusText(c.Status, c.Unconfirmed > 0), c.ID, cli.Text(c.Error)})
			var result struct {
				NewTaskID string `json:"new_task_id"`
			}
			_ = json.Unmarshal(c.Result, &result) // a command without a result names no task
			switch {
			case result.NewTaskID == "":
			case c.ByServer:
				o.Out.Say("%s is queued again, as exactly the message that failed", task)
			default:
				o.Out.Say("%s is queued again as %s", task, cli.OneLine(TaskRef{t.Engine, result.NewTaskID}.String()))
			}
			if c.Caveat != "" && c.Caveat != saidBeforeRetry {
				o.Out.Say("%s: %s", task, cli.OneLine(c.Caveat))
			}
		}
		return o.Out.Table([]string{"TASK", "STATE", "COMMAND", "ERROR"}, rows)
	})
}

// exit is the worst of what became of the tasks.
func (b *taskBatch) exit(out []taskOutcome, offline bool) error {
	failed, unconfirmed, open := 0, 0, 0
	for _, t := range out {
		switch {
		case t.Command != nil && wasSkipped(t.Command.V) && !mayBeUndone(t.Command.V.Skipped[0]):
		case t.Command != nil && t.Command.V.Unconfirmed > 0:
			unconfirmed++
		case t.Command == nil || t.Command.V.Status == "failed" || t.Command.V.Status == "cancelled":
			failed++
		case t.Command.V.Status != "completed":
			open++
		}
	}
	switch {
	case unconfirmed > 0 && failed > 0:
		return cli.Exitf(cli.ExitFailed, "%s; %d of %d %s were not %s", retry.UnconfirmedRetries(unconfirmed), failed, len(out), b.things, b.done)
	case unconfirmed > 0:
		return cli.Exitf(cli.ExitFailed, "%s", retry.UnconfirmedRetries(unconfirmed))
	case failed > 0:
		return cli.Exitf(cli.ExitFailed, "%d of %d %s were not %s", failed, len(out), b.things, b.done)
	case b.wait && open > 0 && offline:
		return cli.Exitf(cli.ExitTimeout, "the agent was offline: timed out waiting for %d of %d %s", open, len(out), b.things)
	case b.wait && open > 0:
		return cli.Exitf(cli.ExitTimeout, "timed out waiting for %d of %d %s", open, len(out), b.things)
	case offline && open > 0:
		return cli.Exitf(cli.ExitDegraded, "the agent is offline: the commands stay pending")
	}
	return nil
}
