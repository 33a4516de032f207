package queues

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/bulkretry"
	published "signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// bulkFilter are the flags that choose tasks.
type bulkFilter struct {
	engine, state, queue, name, since, until string
	worker, search, priority, failure        string
	containing, words, time, failedAgainIn   string
	taskIDs                                  []string
}

func (f *bulkFilter) add(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringVar(&f.engine, "engine", "", "only tasks of this engine, such as celery; needed when tasks of several match")
	fs.StringVar(&f.state, "state", "", "tasks in this state (default: failure); of the lost ones, worker_died, outcome_unknown or all_lost")
	fs.StringVar(&f.queue, "queue", "", "only tasks of this queue")
	fs.StringVar(&f.name, "name", "", "only tasks of this name")
	fs.StringVar(&f.worker, "worker", "", "only tasks that ran on this worker")
	fs.StringVar(&f.search, "search", "", "only tasks whose name or id contains this, or whose UUID begins with it")
	fs.StringVar(&f.words, "words", "", wordsUsage)
	fs.StringVar(&f.containing, "containing", "", "only tasks whose arguments or result contain this")
	fs.StringVar(&f.priority, "priority", "", "only tasks of this priority: critical, high, normal, low")
	fs.StringVar(&f.failure, "failure", "", "only the failed tasks of this failure group: id or unique id prefix")
	fs.StringVar(&f.failedAgainIn, "failed-again-in", "", "only the tasks of this bulk retry that failed again: id or unique id prefix")
	fs.StringVar(&f.since, "since", "", "only tasks first seen since: an age (90s, 15m, 2h, 7d) or an ISO 8601 time (UTC without an offset)")
	fs.StringVar(&f.until, "until", "", "only tasks first seen before this; same format as --since (default: now)")
	fs.StringArrayVar(&f.taskIDs, "task-id", nil, "only the task with this id, or ENGINE:TASK_ID; repeat for more")
	addTimeFlag(cmd, &f.time)
	cmd.MarkFlagsOneRequired("engine", "state", "queue", "name", "since", "until", "task-id", "worker", "search", "containing",
		"words", "priority", "failure", "failed-again-in")
	cmd.MarkFlagsMutuallyExclusive("task-id", "failed-again-in")
}

func (f *bulkFilter) stateWord() string {
	return cmp.Or(cli.MatchState(append(task.FilterWords(), task.FilterStates()...), f.state), f.state)
}

// chosenState takes lost for the tasks whose worker died, because the others may still be running.
func (f *bulkFilter) chosenState() string {
	if f.stateWord() == task.Lost {
		return task.Lost
	}
	return task.FilterState(f.stateWord())
}

func (f *bulkFilter) body(now time.Time) (shape.BulkRetryFilter, error) {
	since, badSince := cli.TimeBound("--since", f.since, now)
	until, badUntil := cli.TimeBound("--until", f.until, now)
	engine, ids, badIDs := bareTaskIDs(f.engine, f.taskIDs)
	return shape.BulkRetryFilter{TaskIDs: ids, Worker: f.worker, Search: f.search, Containing: f.containing, Words: f.words, Priority: f.priority,
		Time: f.time,
		RetryFilter: shape.RetryFilter{Engine: engine, State: f.chosenState(), Queue: f.queue, Name: f.name,
			Since: shape.Timestamp(since), Until: shape.Timestamp(until)}}, cmp.Or(badSince, badUntil, badIDs)
}

// bareTaskIDs takes the engine off ids that are written as `tasks list` shows them, ENGINE:TASK_ID.
func bareTaskIDs(engine string, args []string) (string, []string, error) {
	var ids []string
	for _, arg := range args {
		if head, tail, ok := strings.Cut(arg, ":"); ok && tail != "" && published.IsPublished(head) {
			if engine != "" && engine != head {
				return "", nil, cli.Usagef("--task-id: %q is not of the engine %s; all tasks must be of one", arg, engine)
			}
			engine, arg = head, tail
		}
		ids = append(ids, arg)
	}
	return engine, ids, nil
}

func leftOutText(p *shape.BulkPlan) string {
	return fmt.Sprintf("%d skipped: they were cancelled, or their retry is in progress, has succeeded or may have run", p.LeftOut)
}

func newBulkRetriesStartCommand(opts *cli.Options) *cobra.Command {
	var (
		filter            bulkFilter
		confirm           cli.Confirmation
		agentName         string
		key               string
		most              int
		exactly           int
		dryRun            bool
		wait              bool
		skip              skipFlags
		recorded, rebuild bool
	)
	cmd := &cobra.Command{
		Use:   "start",
		Short: "Retry every task that matches a filter",
		Long: `Retry every task that matches a filter. The server records the matching tasks and sends one retry command for each, a few
at a time. The bulk retry survives restarts of the server and of agents.

The tasks are first counted and listed, oldest first; --dry-run stops there. For scripts, --count N starts only if exactly
N tasks match.

Each task is retried at most once: if an agent receives the command and does not respond, the task is reported as timeout.
A retry creates a new task, and the original keeps its state. Tasks that were cancelled or retried, or may have been
retried, are skipped and listed, and each task is checked again when it is sent. Only a job that keeps its id, as in RQ, can
fail and be retried again. Tasks first seen after the count are not included: see --until.

If no agent is eligible, the bulk retry waits and reports why. With --wait the exit code is 0 when every task was retried, 1
when some were not, 7 when it timed out.`,
		Example: `  signalbox bulk-retries start --engine celery --name app.mail --since 2h --dry-run
  signalbox bulk-retries start --engine celery --queue mail --wait
  signalbox bulk-retries start --failed-again-in 7d2a
  signalbox bulk-retries start --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --agent web-1 --yes`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			chosen, err := filter.body(opts.Now())
			if err != nil {
				return err
			}
			if most < 1 || most > 10000 {
				return cli.Usagef("--max: must be between 1 and 10000, got %d", most)
			}
			if filter.stateWord() == task.Lost {
				opts.Out.Say("note: this takes only the lost tasks whose worker died; --state %s adds those whose outcome is unknown", task.AllLost)
			}
			noteSearch(opts, filter.words, filter.containing)
			noteEmptyPeriod(opts, chosen.Since, chosen.Until)
			s := opts.Scope(cmd.Context())
			expandTaskIDs(cmd.Context(), s, chosen.Engine, chosen.TaskIDs)
			body := shape.NewBulkRetry{Filter: chosen, Max: most, DryRun: true, SkipOptions: skip.given(cmd), RecordedArguments: recorded,
				Rebuild: rebuild}
			if body.Filter.Failure, err = resolveFlag(cmd.Context(), s, "failure", filter.failure); err != nil {
				return err
			}
			if filter.failedAgainIn != "" {
				id, err := s.ResolveAs(cmd.Context(), "command", "bulk retry", filter.failedAgainIn)
				if err != nil {
					return err
				}
				body.Filter.FailedAgainIn = shape.UUID(id)
			}
			if body.AgentID, err = resolveFlag(cmd.Context(), s, "agent", agentName); err != nil {
				return err
			}
			var plan cli.Record[shape.BulkPlan]
			if err := s.Post(cmd.Context(), s.Path("bulk-retry-requests"), body, &plan); err != nil {
				return err
			}
			if keys := plan.V.RejectedKeys; len(keys) > 0 {
				return cli.Usagef("--%s: this server does not support this filter; nothing is retried", cli.OneLine(strings.ReplaceAll(keys[0], "_", "-")))
			}
			if n := plan.V.Unconfirmed; n > 0 {
				opts.Out.Say("warning: an earlier retry of %s was never confirmed and may have run", human.Plural(n, "task", "tasks"))
			}
			if n := plan.V.Steps; n > 0 {
				opts.Out.Say("warning: %s", retry.StepsWarning(n, plan.V.LikelySteps))
			} else if plan.V.Caveat != "" {
				opts.Out.Say("note: %s", cli.OneLine(plan.V.Caveat))
			}
			if plan.V.Warning != "" {
				opts.Out.Say("warning: %s", cli.OneLine(plan.V.Warning))
			}
			if plan.V.ArgumentsWarning != "" {
				opts.Out.Say("warning: %s", cli.OneLine(plan.V.ArgumentsWarning))
			}
			if dryRun {
				return opts.Print(cli.Doc("plan", plan), func() error { return showPlan(opts, plan.V) })
			}
			for _, line := range skippedLines(plan.V.Skipped) {
				opts.Out.Say("%s", line)
			}
			if n := plan.V.BeyondMax; n > 0 {
				opts.Out.Say("warning: --max takes only the oldest %d: %s", plan.V.Count, bulkretry.BeyondMaxText(n))
			}
			if cmd.Flags().Changed("count") && exactly != plan.V.Count {
				return cli.Exitf(cli.ExitConflict, "%s, not %d: nothing is retried", matching(plan.V.Count), exactly)
			}
			if plan.V.Count == 0 && key == "" {
				if n := plan.V.LeftOut; n > 0 {
					return cli.NotFound("nothing is retried: no task matches except %d that must be skipped", n)
				}
				return cli.NotFound("no task matches")
			}
			if !confirm.Yes {
				opts.Out.Say("%s", planText(opts, plan.V))
			}
			if err := confirm.Ask(opts, fmt.Sprintf("Retry %s?", human.Plural(plan.V.Count, "task", "tasks"))); err != nil {
				return err
			}
			body.DryRun, body.IdempotencyKey = false, key
			// Tasks go on failing meanwhile, so the count binds only if somebody has looked at it.
			isCountBinding := !confirm.Yes || cmd.Flags().Changed("count")
			if isCountBinding || plan.V.MustConfirm {
				body.ConfirmCount = &plan.V.Count
			}
			if key == "" && !plan.V.Until.Std().IsZero() {
				body.Filter.Until = shape.At(plan.V.Until.Std()) // what was counted; under a key a repeat must ask for the same
			}
			var b cli.Record[shape.BulkRetry]
			start := func() error { return s.Post(cmd.Context(), s.Path("bulk-retry-requests"), body, &b) }
			if isCountBinding {
				err = start()
			} else {
				err = startWithAnyCount(&body, start)
			}
			if err != nil {
				return err
			}
			if !wait {
				return showBulkRetry(opts, b)
			}
			return watchBulkRetry(cmd.Context(), opts, s, b, opts.JSON)
		},
	}
	filter.add(cmd)
	confirm.Add(cmd)
	fs := cmd.Flags()
	cli.NameVar(cmd, &agentName, "agent", "agent that retries them: name, id or unique id prefix (default: any that can)", completeAgents(opts))
	fs.StringVar(&key, "idempotency-key", "", "key that makes the request safe to repeat; 1 to 200 characters, unique in the project")
	fs.IntVar(&most, "max", 1000, "maximum number of tasks, 1 to 10000; oldest first")
	fs.IntVar(&exactly, "count", 0, "start only when exactly this many tasks match")
	skip.add(cmd)
	addRebuildFlag(cmd, &rebuild)
	fs.BoolVar(&recorded, "recorded-arguments", false, "where Celery has not kept a task's arguments, use the recorded ones unless they are masked or truncated")
	fs.BoolVar(&dryRun, "dry-run", false, "count and show the tasks, without retrying them")
	fs.BoolVar(&wait, "wait", false, "show the progress and wait until it finishes")
	return cmd
}

// maxRecounts keeps one command well within the bulk rate limit.
const maxRecounts = 2

// startWithAnyCount is for a user who has confirmed no number. It gives the server the count that it asks for. The last count
// is also the maximum, so that further failures cannot change it again. Not under a key, whose repeats must have the same maximum.
func startWithAnyCount(body *shape.NewBulkRetry, start func() error) error {
	err := start()
	for recount := 1; recount <= maxRecounts; recount++ {
		n := countToConfirm(err)
		if n == 0 {
			break
		}
		body.ConfirmCount = &n
		if recount == maxRecounts && body.IdempotencyKey == "" {
			body.Max = n
		}
		err = start()
	}
	return err
}

// countToConfirm is how many tasks match now, if the server has refused a start for its count; otherwise 0.
func countToConfirm(err error) int {
	var refused *cli.APIError
	if !errors.As(err, &refused) || refused.Fault.Details["error"] != "confirm_count_required" {
		return 0
	}
	count, _ := refused.Fault.Details["count"].(float64)
	return int(count)
}

func matching(n int) string { return human.Plural(n, "task matches", "tasks match") }

func planText(o *cli.Options, p shape.BulkPlan) string {
	s := matching(p.Count)
	if p.More {
		s += " (the oldest; raise --max for more)"
	}
	if p.LeftOut > 0 {
		s += "; " + leftOutText(&p)
	}
	for i, t := range p.Tasks {
		if i == 5 {
			s += fmt.Sprintf("\n  … and %d more", p.Count-i)
			break
		}
		s += fmt.Sprintf("\n  %s  %s", cli.OneLine(t.TaskID), cli.OneLine(t.TaskName))
	}
	return s
}

func showPlan(o *cli.Options, p shape.BulkPlan) error {
	more := ""
	if p.More {
		more = " (the oldest; raise --max for more)"
	}
	if n := p.ArgumentsMissing + p.ArgumentsUnverified; n > 0 {
		o.Out.Text("would try to retry %s%s; the arguments of %d may be gone", human.Count(p.Count, "task"), more, n)
	} else {
		o.Out.Text("would retry %s%s", human.Count(p.Count, "task"), more)
	}
	if p.BeyondMax > 0 {
		o.Out.Text("%s", bulkretry.BeyondMaxText(p.BeyondMax))
	}
	if p.LeftOut > 0 {
		o.Out.Text("%s", leftOutText(&p))
	}
	for _, line := range skippedLines(p.Skipped) {
		o.Out.Text("  %s", line)
	}
	if p.WaitingFor != nil {
		o.Out.Text("they would wait: %s", cli.OneLine(*p.WaitingFor))
	}
	if len(p.Tasks) == 0 {
		return nil
	}
	rows := make([][]string, 0, len(p.Tasks))
	for _, t := range p.Tasks {
		rows = append(rows, []string{t.TaskID, t.TaskName, cli.Dash(cli.Text(t.Queue)), t.State, o.Out.When(t.FinishedAt)})
	}
	if err := o.Out.Table([]string{"TASK", "NAME", "QUEUE", "STATE", "FINISHED"}, rows); err != nil {
		return err
	}
	if n := p.Count - len(p.Tasks); n > 0 {
		o.Out.Text("… and %d more", n)
	}
	return nil
}
