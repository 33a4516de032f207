package queues

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// issueRequest is one command to issue: the route below /commands ("" for the generic one) and its body without the
// fields all routes share.
type issueRequest struct {
	route string
	body  shape.CommandRequest
	task  *TaskRef // the task it is about, when an agent has to know it already
}

// timeToShow is how long the server may wait for evidence of the effect after the agent's answer.
func (r issueRequest) timeToShow() time.Duration {
	if generic, ok := r.body.(*shape.NewCommand); r.route == "restart-worker" || ok && generic.Action == "restart_worker" {
		return command.RestartPatience
	}
	return 0
}

// genericRequest goes to the route that takes any action.
func genericRequest(action, targetType, targetID string, payload any) (issueRequest, error) {
	text, err := transport.EncodeJSON(payload)
	return issueRequest{body: &shape.NewCommand{Action: action, TargetType: targetType, TargetID: targetID, Payload: text}}, err
}

// issueFlags are common to all actions.
type issueFlags struct {
	agent          string
	idempotencyKey string
	wait           bool
	timeout        time.Duration
	deadline       time.Duration // 0: the server's setting
}

func (f *issueFlags) add(cmd *cobra.Command, opts *cli.Options, defaultAgent string) {
	cmd.Flags().BoolVar(&f.wait, "wait", false, "wait for the result")
	f.addWithoutWait(cmd, opts, defaultAgent)
}

// addWithoutWait is for a command that always waits.
func (f *issueFlags) addWithoutWait(cmd *cobra.Command, opts *cli.Options, defaultAgent string) {
	fs := cmd.Flags()
	cli.NameVar(cmd, &f.agent, "agent", "agent: name, id or unique id prefix (default: "+defaultAgent+")", completeAgents(opts))
	cli.DurationVar(fs, &f.timeout, "timeout", time.Minute,
		"how long to wait for the result before exit code 7; the command continues. --deadline adds to the default")
	cli.DurationVar(fs, &f.deadline, "deadline", 0, "time for an agent to receive the command, and again to respond; 1s to 24h (default: agent.command_timeout, 60s)")
}

// settle checks the times, and lets the default wait outlast the deadline and the time that the effect takes to show.
func (f *issueFlags) settle(cmd *cobra.Command, effect time.Duration) error {
	if f.timeout <= 0 {
		return cli.Usagef("--timeout: must be positive, got %s", f.timeout)
	}
	if cmd.Flags().Changed("deadline") && (f.deadline <= 0 || f.deadline > command.MaxTimeout || f.deadline%time.Second != 0) {
		return cli.Usagef("--deadline: must be whole seconds between 1s and 24h, got %s", human.Duration(f.deadline))
	}
	if !cmd.Flags().Changed("timeout") {
		f.timeout += f.deadline + effect
	}
	return nil
}

// issueVerb describes one `commands issue` subcommand.
type issueVerb struct {
	use, short, long, example string
	question                  string // asked before issuing; empty: the action is not destructive
	flags                     func(cmd *cobra.Command)
	request                   func(cmd *cobra.Command) (issueRequest, error)
	// expand replaces the shortened task ids in its flags.
	expand func(ctx context.Context, s *cli.Scope)
}

// asking makes the destructive one of some sibling verbs.
func (v issueVerb) asking(question string) issueVerb {
	v.question, v.example = question, v.example+" --yes"
	return v
}

const issueLong = `Issue a command to an agent. The command is stored before this returns and survives restarts of either side.

Without --wait the exit code is 0 when the agent is online; 8 when the agent is offline and the
command stays pending (its id is printed). With --wait it says how the command ended: 0 completed, 1 failed or cancelled,
7 not finished within --timeout, or the command itself timed out. A bulk-retry that completed exits
with 1 when the agent could not retry one of its tasks.

A command has a deadline: 60 seconds, unless --deadline or agent.command_timeout says otherwise.

--agent may be left out when the project has one agent, or the server controls Celery's broker.
Repeating a request with the same --idempotency-key never issues it twice.`

func newCommandsIssueCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "issue",
		Short: "Issue a command to an agent",
		Long:  issueLong,
		Example: `  signalbox commands issue retry-task --agent web-1 --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --wait
  signalbox commands issue raw --agent web-1 --action rate_limit --target-type task --target-id app.mail \
      --payload '{"task_name":"app.mail","rate":"10/m"}'`,
	}
	for _, verb := range issueVerbs() {
		cmd.AddCommand(newIssueVerbCommand(opts, verb))
	}
	return cmd
}

func newIssueVerbCommand(opts *cli.Options, verb issueVerb) *cobra.Command {
	var (
		f       issueFlags
		confirm cli.Confirmation
	)
	cmd := &cobra.Command{
		Use:     verb.use,
		Short:   verb.short,
		Long:    verb.long,
		Example: verb.example,
		RunE: func(cmd *cobra.Command, _ []string) error {
			req, err := verb.request(cmd)
			if err != nil {
				return err
			}
			if err := f.settle(cmd, req.timeToShow()); err != nil {
				return err
			}
			if verb.question != "" {
				if err := confirm.Ask(opts, verb.question); err != nil {
					return err
				}
			}
			if verb.expand != nil { // only now, so that wrong flags are refused without a server
				verb.expand(cmd.Context(), opts.Scope(cmd.Context()))
				if req, err = verb.request(cmd); err != nil {
					return err
				}
			}
			return issue(cmd.Context(), opts, req, f)
		},
	}
	verb.flags(cmd)
	if verb.question != "" {
		confirm.Add(cmd)
	}
	f.add(cmd, opts, "the server, or the project's only agent")
	cmd.Flags().StringVar(&f.idempotencyKey, "idempotency-key", "", "key that makes the request safe to repeat; 1 to 200 characters, unique in the project")
	return cmd
}

// issue sends the request and shows what became of it.
func issue(ctx context.Context, o *cli.Options, req issueRequest, f issueFlags) error {
	s := o.Scope(ctx)
	agentID, err := resolveFlag(ctx, s, "agent", f.agent)
	if err != nil {
		return err
	}
	if req.task != nil {
		task, _, err := targetTask(ctx, s, o, *req.task)
		if err != nil && !fault.Is(err, fault.Forbidden) {
			return err
		}
		if given := req.task.split(); given.looksShortened() && task.TaskID != given.TaskID { // the body has the id as it was typed
			return needsWholeID(given, task)
		}
		if req.route == "retry-task" {
			warnBeforeRetry(ctx, s, o, req.body.(*shape.RetryTask), task)
		}
	}
	c, offline, err := postCommand(ctx, s, agentID, req, f)
	if err != nil {
		return err
	}
	if f.wait || wasSkipped(c.V) {
		if offline {
			o.Out.Say("the agent is offline; waiting for it to receive command %s", c.V.ID)
		}
		if req.timeToShow() > 0 && o.Stdio.IsTerminal {
			o.Out.Say("a Celery worker takes about a minute to show whether it has restarted")
		}
		return waitFor(ctx, o, s, c, f.timeout)
	}
	if !offline {
		return showCommand(ctx, o, s, c)
	}
	if err := showCommand(ctx, o, s, c, cli.Doc("agent_offline", true)); err != nil {
		return err
	}
	exit := cli.Exitf(cli.ExitDegraded, "the agent is offline: command %s stays pending", c.V.ID)
	exit.Hint = "`signalbox commands explain " + c.V.ID + "` shows what it is waiting for"
	return exit
}

// postCommand issues a command. offline tells that it was kept for an agent that is away.
func postCommand(ctx context.Context, s *cli.Scope, agentID shape.UUID, req issueRequest,
	f issueFlags) (c cli.Record[shape.Command], offline bool, err error) {
	*req.body.Options() = shape.CommandOptions{AgentID: agentID, IdempotencyKey: f.idempotencyKey,
		TimeoutSeconds: int(f.deadline / time.Second)}
	path := s.Path("commands")
	if req.route != "" {
		path = s.Path("commands", req.route)
	}
	err = s.Post(ctx, path, req.body, &c)
	if offline = fault.Is(err, fault.AgentOffline); offline {
		c, err = keptCommand(ctx, s, err)
	}
	return c, offline, err
}

// keptCommand finds the row that an agent_offline answer says was kept pending.
func keptCommand(ctx context.Context, s *cli.Scope, offline error) (cli.Record[shape.Command], error) {
	var c cli.Record[shape.Command]
	var api *cli.APIError
	if !errors.As(offline, &api) {
		return c, offline
	}
	id, _ := api.Fault.Details["command_id"].(string)
	if id, ok := cli.FullID(id); ok {
		return c, s.Get(ctx, s.Path("commands", id), nil, &c)
	}
	return c, offline
}

// waitFor follows the command until it is finished, shows it, and returns its outcome as the exit.
func waitFor(ctx context.Context, o *cli.Options, s *cli.Scope, c cli.Record[shape.Command], timeout time.Duration) error {
	ctx, stop := cli.UntilInterrupt(ctx)
	defer stop()
	waitCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := awaitCommand(waitCtx, o, s, &c); err != nil && waitCtx.Err() == nil {
		return err
	}
	if ctx.Err() != nil {
		return cli.Exitf(cli.ExitFailed, "stopped waiting; command %s continues", c.V.ID)
	}
	if err := showCommand(ctx, o, s, c, cli.Doc("timed_out", !c.V.Terminal())); err != nil {
		return err
	}
	return outcome(c.V, timeout)
}

// awaitCommand follows a command until it has ended or ctx has. If the server replaces it, c becomes the replacement.
func awaitCommand(ctx context.Context, o *cli.Options, s *cli.Scope, c *cli.Record[shape.Command]) error {
	if err := awaitEnd(ctx, o, s, c); err != nil || c == nil {
		return err
	}
	fallback, err := findFallback(ctx, s, c.V)
	if err != nil || fallback == nil {
		return err
	}
	o.Out.Say("Celery has not kept the arguments; command %s retries with the recorded ones", fallback.V.ID)
	*c = *fallback
	return awaitEnd(ctx, o, s, c)
}

// awaitEnd reads the row again each time the stream has been opened: what happened before that the stream does not tell.
func awaitEnd(ctx context.Context, o *cli.Options, s *cli.Scope, c *cli.Record[shape.Command]) error {
	if c == nil || c.V.Terminal() || ctx.Err() != nil {
		return nil
	}
	query := bind.Values(shape.CommandStreamQuery{CommandID: shape.UUID(c.V.ID)})
	follow := &cli.Stream{Client: s.Client, Path: s.Path("commands", "stream"), Query: query, Follow: true,
		Delay: o.RetryDelay, Notice: o.Out.Say, Opened: func(ctx context.Context) error { return recheck(ctx, s, c) }}
	return follow.Run(ctx, func(*cli.StreamRecord) error { return recheck(ctx, s, c) })
}

// recheck reads the row and ends the stream when the command is finished.
func recheck(ctx context.Context, s *cli.Scope, c *cli.Record[shape.Command]) error {
	var latest cli.Record[shape.Command]
	if err := s.Get(ctx, s.Path("commands", c.V.ID), nil, &latest); err != nil {
		return err
	}
	*c = latest
	if latest.V.Terminal() {
		return cli.ErrStop
	}
	return nil
}

// outcome is the exit of a waiting command: how the awaited command ended.
func outcome(c shape.Command, waited time.Duration) error {
	switch c.Status {
	case "completed":
		if c.Action == "bulk_retry" {
			return failedRetries(c)
		}
		return nil
	case "failed":
		return cli.Exitf(cli.ExitFailed, "command %s failed: %s", c.ID, cli.OneLine(cli.Text(c.Error)))
	case "cancelled":
		return cli.Exitf(cli.ExitFailed, "command %s was cancelled", c.ID)
	case "timeout":
		return cli.Exitf(cli.ExitTimeout, "command %s timed out: %s", c.ID, cli.OneLine(cli.Text(c.Error)))
	}
	exit := cli.Exitf(cli.ExitTimeout, "command %s is still %s after %s", c.ID, c.Status, waited)
	exit.Hint = "`signalbox commands explain " + c.ID + "` shows what it is waiting for"
	return exit
}

// failedRetries is the exit of a completed bulk_retry: agents report success even when they could not retry every task.
func failedRetries(c shape.Command) error {
	var result struct {
		Failed   int               `json:"failed"`
		Skipped  int               `json:"skipped"`
		Failures map[string]string `json:"failures"` // Celery's reasons, by task id
		Errors   map[string]string `json:"errors"`   // RQ's
	}
	_ = json.Unmarshal(c.Result, &result) // the form is the adapter's own: what fits is read
	reasons := result.Failures
	if len(reasons) == 0 {
		reasons = result.Errors
	}
	failed := max(result.Failed, len(reasons)) + result.Skipped
	if failed == 0 {
		return nil
	}
	exit := cli.Exitf(cli.ExitFailed, "command %s completed, but %d of its retries failed", c.ID, failed)
	if c.Unconfirmed > 0 {
		exit.Msg = fmt.Sprintf("command %s completed, but %s, and %d failed", c.ID, retry.UnconfirmedRetries(c.Unconfirmed), failed-c.Unconfirmed)
	}
	if ids := slices.Sorted(maps.Keys(reasons)); len(ids) > 0 {
		exit.Msg += cli.OneLine("; task " + ids[0] + ": " + reasons[ids[0]])
	}
	exit.Hint = "repeat it only for the tasks that were not retried; Celery needs result_extended to keep their names and arguments"
	return exit
}

// rawPayload parses --payload; absent means an empty object.
func rawPayload(j *cli.JSONFlag) json.RawMessage {
	if j.Raw == nil {
		return json.RawMessage("{}")
	}
	return j.Raw
}
