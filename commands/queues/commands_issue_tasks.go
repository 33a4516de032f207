package queues

import (
	"context"
	"encoding/json"
	"maps"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/action"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// issueVerbs lists the subcommands of `commands issue`: one for every action (agents E.2), and raw.
func issueVerbs() []issueVerb {
	return []issueVerb{
		retryTaskVerb(), cancelTaskVerb(), requeueDeadLetterVerb(), bulkRetryVerb(), submitTaskVerb(), reconcileTaskVerb(),
		purgeQueueVerb(), restartWorkerVerb(), poolResizeVerb(),
		consumerVerb("add-consumer", "Make a worker consume from a queue"),
		consumerVerb("cancel-consumer", "Make a worker stop consuming from a queue").asking("Stop the worker consuming from the queue?"),
		rateLimitVerb(), deadLetterListVerb(),
		scheduleFireVerb(), scheduleTriggerVerb(), scheduleVerb("enable", "Enable a schedule"), scheduleVerb("disable", "Disable a schedule"),
		scheduleVerb("delete", "Delete a schedule from the agent's scheduler").asking("Delete the schedule?"), scheduleResyncVerb(),
		scheduleExternalVerb("activate", "Start the external schedule projection of an agent"),
		scheduleExternalVerb("control", "Change a schedule of the external schedule projection"),
		rawVerb(),
	}
}

// TaskRef names a task of an engine.
type TaskRef struct{ Engine, TaskID string }

func (t *TaskRef) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&t.Engine, "engine", "", "engine of a bare task id that is unknown here, or not unique")
	cmd.Flags().StringVar(&t.TaskID, "task-id", "", "the task: ENGINE:TASK_ID, or its id alone")
	mustRequire(cmd, "task-id")
}

func (t *TaskRef) expand(ctx context.Context, s *cli.Scope) { *t = expandTaskID(ctx, s, *t) }

func (t TaskRef) body() *shape.TaskCommand {
	return &shape.TaskCommand{TaskTarget: shape.TaskTarget{Engine: t.Engine, TaskID: t.TaskID}}
}

// mustRequire marks flags as required and says so in their usage. It panics on a flag that was not defined, a mistake that any test run shows.
func mustRequire(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		if err := cmd.MarkFlagRequired(name); err != nil {
			panic(err)
		}
		cmd.Flags().Lookup(name).Usage += " (required)"
	}
}

// retryFlags say how a task is run again.
type retryFlags struct {
	args, kwargs cli.JSONFlag
	delay        time.Duration
	recorded     bool
	again        bool
	rebuild      bool
}

func addAgainFlag(cmd *cobra.Command, again *bool) {
	cmd.Flags().BoolVar(again, "again", false, "run the task even if its work is done or under way, or may be")
}

func addRebuildFlag(cmd *cobra.Command, rebuild *bool) {
	cmd.Flags().BoolVar(rebuild, "rebuild", false, "if no exact retry is possible, let an agent run a Celery task alone, on another queue or after its expiry")
}

func (f *retryFlags) add(cmd *cobra.Command) {
	f.args.Kind, f.kwargs.Kind = '[', '{'
	cmd.Flags().Var(&f.args, "args", "positional arguments instead of the original ones; needs --kwargs too")
	cmd.Flags().Var(&f.kwargs, "kwargs", "keyword arguments instead of the original ones; needs --args too")
	cli.DurationVar(cmd.Flags(), &f.delay, "delay", 0, "run it this much later, whole seconds up to 24h")
	cmd.Flags().BoolVar(&f.recorded, "recorded-arguments", false,
		"if Celery has not kept the task's arguments, use the recorded ones unless they are masked or truncated")
	addAgainFlag(cmd, &f.again)
	addRebuildFlag(cmd, &f.rebuild)
	cmd.MarkFlagsRequiredTogether("args", "kwargs")
	cmd.MarkFlagsMutuallyExclusive("args", "recorded-arguments")
}

func (f *retryFlags) fill(cmd *cobra.Command, body *shape.RetryTask) error {
	body.OverrideArgs, body.OverrideKwargs = f.args.Raw, f.kwargs.Raw
	body.RecordedArguments, body.Again, body.Rebuild = f.recorded, f.again, f.rebuild
	if cmd.Flags().Changed("delay") {
		if f.delay < 0 || f.delay > 24*time.Hour || f.delay%time.Second != 0 {
			return cli.Usagef("--delay: must be whole seconds between 0s and 24h, got %s", human.Duration(f.delay))
		}
		body.ETASeconds = new(int(f.delay / time.Second))
	}
	return nil
}

func retryTaskVerb() issueVerb {
	var ref TaskRef
	var retry retryFlags
	return issueVerb{
		use: "retry-task", short: "Run a finished or lost task again",
		example: `  signalbox commands issue retry-task --agent web-1 --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --wait
  signalbox commands issue retry-task --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --args '[1]' --kwargs '{"dry":true}' --delay 30s`,
		flags: func(cmd *cobra.Command) {
			ref.add(cmd)
			retry.add(cmd)
		},
		expand: ref.expand,
		request: func(cmd *cobra.Command) (issueRequest, error) {
			body := &shape.RetryTask{TaskCommand: *ref.body()}
			return issueRequest{route: "retry-task", body: body, task: &ref}, retry.fill(cmd, body)
		},
	}
}

func cancelTaskVerb() issueVerb {
	var ref TaskRef
	return issueVerb{
		use: "cancel-task", short: "Cancel a queued or running task",
		example:  "  signalbox commands issue cancel-task --agent web-1 --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --yes",
		question: "Cancel the task?",
		flags:    ref.add,
		expand:   ref.expand,
		request: func(*cobra.Command) (issueRequest, error) {
			return issueRequest{route: "cancel-task", body: ref.body(), task: &ref}, nil
		},
	}
}

func requeueDeadLetterVerb() issueVerb {
	var ref TaskRef
	var again bool
	return issueVerb{
		use: "requeue-dead-letter", short: "Put a dead-lettered task back on its queue",
		example: "  signalbox commands issue requeue-dead-letter --agent web-1 --engine rq --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --wait",
		flags: func(cmd *cobra.Command) {
			ref.add(cmd)
			addAgainFlag(cmd, &again)
		},
		expand: ref.expand,
		request: func(*cobra.Command) (issueRequest, error) {
			return issueRequest{route: "requeue-dead-letter", body: &shape.RequeueTask{TaskCommand: *ref.body(), Again: again}, task: &ref}, nil
		},
	}
}

func bulkRetryVerb() issueVerb {
	var (
		filter = cli.JSONFlag{Kind: '{'}
		engine string
		state  string
		queue  string
		name   string
		most   int

		taskIDs []string
		skip    skipFlags
	)
	return issueVerb{
		use: "bulk-retry", short: "Retry several tasks with one command; the z4j adapters need their ids",
		long: `Retry several tasks with one command, which one agent executes as a whole. See bulk-retries for a command per task that
survives restarts and shows progress. Tasks that are unfinished, have succeeded, were cancelled, or were or may have been
retried are skipped and listed.`,
		example: `  signalbox commands issue bulk-retry --agent web-1 --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --task-id 77ab0c5e-6b1d-4f0a-8a3e-1c2d3e4f5a6b --yes
  signalbox commands issue bulk-retry --agent web-1 --filter '{"engine":"celery","task_ids":["3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10","77ab0c5e-6b1d-4f0a-8a3e-1c2d3e4f5a6b"]}' --yes`,
		question: "Retry every matching task?",
		flags: func(cmd *cobra.Command) {
			cmd.Flags().Var(&filter, "filter", "filter as a JSON object of engine, state, status, queue, name, since, until, task_ids, in place of the other flags")
			cmd.Flags().StringVar(&engine, "engine", "", "only tasks of this engine, such as celery")
			cmd.Flags().StringArrayVar(&taskIDs, "task-id", nil, "only this task: ENGINE:TASK_ID, or its id alone; repeat for more")
			cmd.Flags().StringVar(&state, "state", "", "only tasks in this state, such as failure; needs an adapter that supports filters")
			cmd.Flags().StringVar(&queue, "queue", "", "only tasks of this queue; needs an adapter that supports filters")
			cmd.Flags().StringVar(&name, "name", "", "only tasks of this name; needs an adapter that supports filters")
			cmd.Flags().IntVar(&most, "max", 1000, "maximum number of tasks, 1 to 10000")
			skip.addForIDs(cmd)
			for _, other := range []string{"engine", "task-id", "state", "queue", "name"} {
				cmd.MarkFlagsMutuallyExclusive("filter", other)
			}
			cmd.MarkFlagsOneRequired("filter", "engine", "task-id")
		},
		expand: func(ctx context.Context, s *cli.Scope) { expandTaskIDs(ctx, s, engine, taskIDs) },
		request: func(cmd *cobra.Command) (issueRequest, error) {
			if most < 1 || most > 10000 {
				return issueRequest{}, cli.Usagef("--max: must be between 1 and 10000, got %d", most)
			}
			var value any = filter.Value()
			if filter.Raw == nil {
				value = shape.BulkRetryFilter{TaskIDs: taskIDs, RetryFilter: shape.RetryFilter{Engine: engine, State: state, Queue: queue, Name: name}}
			}
			// Its own route takes no task ids any more (agents E.9); this one is for what the published adapters want.
			return genericRequest("bulk_retry", "bulk", "", struct {
				Filter any `json:"filter"`
				Max    int `json:"max"`
				shape.SkipOptions
			}{value, most, skip.given(cmd)})
		},
	}
}

// withoutEmpty drops members that are empty strings.
func withoutEmpty(m map[string]any) map[string]any {
	maps.DeleteFunc(m, func(_ string, v any) bool { return v == "" })
	return m
}

// newTask is a task to submit, as flags give it.
type newTask struct {
	name, queue, eta, engine string
	priority                 int
	args, kwargs             cli.JSONFlag
}

// addFlags adds all but the name.
func (t *newTask) addFlags(cmd *cobra.Command) {
	t.args, t.kwargs = cli.JSONFlag{Kind: '[', Raw: json.RawMessage("[]")}, cli.JSONFlag{Kind: '{', Raw: json.RawMessage("{}")}
	cmd.Flags().Var(&t.args, "args", "positional arguments as a JSON list")
	cmd.Flags().Var(&t.kwargs, "kwargs", "keyword arguments as a JSON object")
	cmd.Flags().StringVar(&t.engine, "engine", "", "engine to submit to, when the agent has several")
	cmd.Flags().StringVar(&t.queue, "queue", "", "queue to submit to")
	cmd.Flags().IntVar(&t.priority, "priority", 0, "broker priority, 0 to 255")
	cmd.Flags().StringVar(&t.eta, "eta", "", "earliest start, an ISO 8601 time (UTC without an offset)")
}

func (t *newTask) request(cmd *cobra.Command) (issueRequest, error) {
	payload := map[string]any{"name": t.name, "args": t.args.Value(), "kwargs": t.kwargs.Value(),
		"queue": cli.OrNull(t.queue), "priority": nil, "eta": nil}
	if cmd.Flags().Changed("priority") {
		if t.priority < 0 || t.priority > 255 {
			return issueRequest{}, cli.Usagef("--priority: must be between 0 and 255, got %d", t.priority)
		}
		payload["priority"] = t.priority
	}
	if t.engine != "" {
		payload["engine"] = t.engine
	}
	if t.eta != "" {
		at, err := cli.ParseTime("--eta", t.eta)
		if err != nil {
			return issueRequest{}, err
		}
		payload["eta"] = float64(at.UnixMilli()) / 1000
	}
	return genericRequest("submit_task", "task", t.name, payload)
}

func submitTaskVerb() issueVerb {
	var task newTask
	return issueVerb{
		use: "submit-task", short: "Submit a new task",
		example: `  signalbox commands issue submit-task --agent web-1 --name app.tasks.add --args '[1,2]' --wait`,
		flags: func(cmd *cobra.Command) {
			cmd.Flags().StringVar(&task.name, "name", "", "task name as registered in the worker")
			task.addFlags(cmd)
			mustRequire(cmd, "name")
		},
		request: task.request,
	}
}

func reconcileTaskVerb() issueVerb {
	var ref TaskRef
	return issueVerb{
		use: "reconcile-task", short: "Ask the engine for the current state of a task",
		example: "  signalbox commands issue reconcile-task --agent web-1 --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --wait",
		flags:   ref.add,
		expand:  ref.expand,
		request: func(*cobra.Command) (issueRequest, error) {
			req, err := genericRequest("reconcile_task", "task", "", ref.body().TaskTarget)
			req.task = &ref
			return req, err
		},
	}
}

// actionNames lists the actions, for completion. The server judges: a newer one may know more.
func actionNames() []string {
	var names []string
	for _, spec := range action.All() {
		names = append(names, spec.Name)
	}
	return names
}

func rawVerb() issueVerb {
	var (
		action, targetType, targetID string
		payload                      = cli.JSONFlag{Kind: '{'}
	)
	return issueVerb{
		use: "raw", short: "Issue any action with a payload as given",
		long: "Issue any action of the agent protocol with a payload as given. The server checks it like the typed commands.",
		example: `  signalbox commands issue raw --agent web-1 --action rate_limit --target-type task --target-id app.mail \
      --payload '{"task_name":"app.mail","rate":"10/m"}' --yes`,
		question: "Issue the command as given?",
		flags: func(cmd *cobra.Command) {
			cmd.Flags().StringVar(&action, "action", "", "action, such as retry_task")
			cmd.Flags().StringVar(&targetType, "target-type", "", "task, queue, worker, bulk, schedule or scheduler (default: the action's)")
			cmd.Flags().StringVar(&targetID, "target-id", "", "id of the target (default: what the payload implies)")
			cmd.Flags().Var(&payload, "payload", "payload as a JSON object")
			mustRequire(cmd, "action")
			_ = cmd.RegisterFlagCompletionFunc("action", cli.Words(actionNames()...))
		},
		request: func(*cobra.Command) (issueRequest, error) {
			return genericRequest(action, targetType, targetID, rawPayload(&payload))
		},
	}
}
