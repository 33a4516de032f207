package queues

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newTasksRunCommand(opts *cli.Options) *cobra.Command {
	var (
		f    issueFlags
		task newTask
	)
	cmd := &cobra.Command{
		Use:   "run NAME",
		Short: "Start a new task",
		Long: `Start a new task, wait until an agent has queued it, and print its id. A name that no online worker has registered gets a
warning. The exit code is 0 when the task was queued, however it ends; 1 when the agent refused it; 7 without a response in time.`,
		Example: `  signalbox tasks run reports.nightly
  signalbox tasks run app.add --args '[1, 2]' --kwargs '{"round": true}' --queue math --json`,
		ValidArgsFunction: cli.CompleteEach(completeRegisteredTasks(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			task.name = args[0]
			if err := f.settle(cmd, 0); err != nil {
				return err
			}
			ctx := cmd.Context()
			s := opts.Scope(ctx)
			if err := s.Err(); err != nil {
				return err
			}
			if err := checkRegistered(ctx, s, opts, &task); err != nil {
				return err
			}
			req, err := task.request(cmd)
			if err != nil {
				return err
			}
			agentID, err := resolveFlag(ctx, s, "agent", f.agent)
			if err != nil {
				return err
			}
			c, offline, err := postCommand(ctx, s, agentID, req, f)
			if err != nil {
				return err
			}
			if c.V.Warning != "" {
				opts.Out.Say("warning: %s", cli.OneLine(c.V.Warning))
			}
			if offline {
				opts.Out.Say("the agent is offline; waiting for it to receive command %s", c.V.ID)
			}
			waitCtx, cancel := context.WithTimeout(ctx, f.timeout)
			defer cancel()
			if err := awaitCommand(waitCtx, opts, s, &c); err != nil && waitCtx.Err() == nil {
				return err
			}
			return cmp.Or(outcome(c.V, f.timeout), showQueued(opts, c, task))
		},
	}
	task.addFlags(cmd)
	f.addWithoutWait(cmd, opts, "the only online one that can start the task")
	cmd.Flags().StringVar(&f.idempotencyKey, "idempotency-key", "", "key that makes the request safe to repeat; 1 to 200 characters, unique in the project")
	return cmd
}

// checkRegistered takes the task's engine from the workers that have registered it, and warns when none has.
func checkRegistered(ctx context.Context, s *cli.Scope, o *cli.Options, task *newTask) error {
	var all []shape.RegisteredTask
	if err := s.Get(ctx, s.Path("registered-tasks"), nil, &all); err != nil && !fault.Is(err, fault.Forbidden) {
		return err
	}
	all = slices.DeleteFunc(all, func(t shape.RegisteredTask) bool { return task.engine != "" && t.Engine != task.engine })
	if at := slices.IndexFunc(all, func(t shape.RegisteredTask) bool { return t.Name == task.name }); at >= 0 {
		task.engine = all[at].Engine
	} else if len(all) > 0 {
		o.Out.Say("warning: no online %s worker has registered %s", cli.OneLine(all[0].Engine), cli.OneLine(task.name))
	}
	return nil
}

// showQueued prints the task that a completed command has queued.
func showQueued(o *cli.Options, c cli.Record[shape.Command], task newTask) error {
	var result struct {
		Engine string `json:"engine"`
		TaskID string `json:"task_id"`
	}
	_ = json.Unmarshal(c.V.Result, &result) // agents may answer with anything
	ref := TaskRef{cmp.Or(result.Engine, task.engine), result.TaskID}
	doc := cli.Doc("engine", cli.OrNull(ref.Engine)).With("task_id", cli.OrNull(ref.TaskID)).With("command", c)
	return o.Print(doc, func() error {
		switch {
		case c.V.Status != "completed":
		case ref.TaskID == "":
			o.Out.Text("%s is queued; the agent did not report its id", cli.OneLine(task.name))
		default:
			o.Out.Text("%s", cli.OneLine(ref.String()))
			o.Out.Say("%s is queued; `signalbox tasks show %s` shows it once a worker has it", cli.OneLine(task.name), cli.OneLine(ref.String()))
		}
		return nil
	})
}

func completeRegisteredTasks(o *cli.Options) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) (names []string, _ cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), cli.CompletionTimeout)
		defer cancel()
		var all []shape.RegisteredTask
		s := o.Scope(ctx)
		if s.Get(ctx, s.Path("registered-tasks"), nil, &all) == nil {
			for _, t := range all {
				if strings.HasPrefix(t.Name, prefix) {
					names = append(names, cli.OneLine(t.Name))
				}
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
