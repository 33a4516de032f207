package queues

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newQueuesPurgeCommand(opts *cli.Options) *cobra.Command {
	var f issueFlags
	var engine string
	var depth int
	var yes, force bool
	cmd := &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Delete all waiting tasks of a queue, after showing how many there are",
		Long: `Delete all waiting tasks of a queue. The command shows the last reported depth and asks you to type the queue's name. The
queue is counted again: the server refuses if it holds more, and an agent if the depth has changed. --force skips that check.
In scripts, use --yes with --depth N or --force. Needs the admin role.

The exit code is 0 when the queue was purged, 1 when the purge was refused or failed, 7 without a response within --timeout.`,
		Example: `  signalbox queues purge mail
  signalbox queues purge mail --engine celery --agent web-1 --depth 120 --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if depth < 0 {
				return cli.Usagef("--depth: must not be negative, got %d", depth)
			}
			if f.timeout <= 0 {
				return cli.Usagef("--timeout: must be positive, got %s", f.timeout)
			}
			given := cmd.Flags().Changed("depth")
			if yes && !given && !force {
				return cli.Usagef("--yes needs --depth, the number of tasks that you expect, or --force")
			}
			s := opts.Scope(cmd.Context())
			q, err := findQueue(cmd.Context(), s, args[0], engine)
			if err != nil {
				return err
			}
			name := cmp.Or(q.Name, args[0])
			engine = cmp.Or(engine, q.Engine)
			if !given && q.PendingCount != nil {
				depth = int(*q.PendingCount)
			}
			opts.Out.Say("%s", depthText(opts, name, q))
			if !given && q.PendingCount == nil && !force {
				return cli.Usagef("--depth: the queue's depth is unknown; give the number of waiting tasks, or --force")
			}
			if err := askName(opts, yes, name, depth, force); err != nil {
				return err
			}
			body := shape.PurgeQueue{Queue: name, Engine: engine, Force: force}
			if !force {
				body.ObservedDepth = new(int64(depth))
			}
			return purge(cmd.Context(), opts, s, body, f)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&engine, "engine", "", "engine of the queue, when several have one of this name")
	cli.NameVar(cmd, &f.agent, "agent", "agent: name, id or unique id prefix (default: the server, or the project's only agent)", completeAgents(opts))
	fs.IntVar(&depth, "depth", 0, "number of waiting tasks that you expect (default: as last measured)")
	fs.BoolVarP(&yes, "yes", "y", false, "do not ask for the name of the queue")
	fs.BoolVar(&force, "force", false, "purge regardless of the current depth")
	cli.DurationVar(fs, &f.timeout, "timeout", time.Minute, "how long to wait for the result")
	return cmd
}

// findQueue finds a queue by name or id; the zero value when no agent has reported it.
func findQueue(ctx context.Context, s *cli.Scope, name, engine string) (shape.Queue, error) {
	var all []cli.Record[shape.Queue]
	if err := s.Get(ctx, s.Path("queues"), bind.Values(shape.FleetQuery{Search: name}), &all); err != nil {
		return shape.Queue{}, err
	}
	found := cli.Keep(all, func(q shape.Queue) bool {
		return (q.Name == name || q.ID == name) && (engine == "" || q.Engine == engine)
	})
	switch len(found) {
	case 0:
		return shape.Queue{}, nil
	case 1:
		return found[0].V, nil
	}
	var engines []string
	for _, q := range found {
		engines = append(engines, q.V.Engine)
	}
	return shape.Queue{}, cli.Usagef("--engine: %s have a queue %s, name one", strings.Join(engines, " and "), name)
}

func depthText(o *cli.Options, name string, q shape.Queue) string {
	switch {
	case q.Name == "":
		return fmt.Sprintf("queue %s is not known here: no agent has reported it", name)
	case q.PendingCount == nil:
		return fmt.Sprintf("queue %s of %s: its depth is unknown", q.Name, q.Engine)
	}
	age := ""
	if !q.LastSeenAt.Std().IsZero() {
		age = ", measured " + human.Relative(q.LastSeenAt.Std().Sub(o.Now()))
	}
	return fmt.Sprintf("queue %s of %s: %d tasks waiting%s", q.Name, q.Engine, *q.PendingCount, age)
}

// askName asks for the name of the queue, unless yes says that this was settled.
func askName(o *cli.Options, yes bool, name string, depth int, force bool) error {
	if yes {
		return nil
	}
	if !o.Stdio.InIsTerminal || o.Stdio.In == nil {
		return cli.Usagef("Purge queue %s? Confirm with --yes, and --depth %d or --force.", cli.OneLine(name), depth)
	}
	what := fmt.Sprintf("its %d waiting tasks", depth)
	if force {
		what = "every waiting task"
	}
	fmt.Fprintf(o.Stdio.Err, "This permanently deletes %s. Type the name of the queue to continue: ", what)
	line, err := input.NewLines(o.Stdio.In, 1024).Next()
	if err != nil && err != io.EOF {
		return fmt.Errorf("read confirmation: %w", err)
	}
	if strings.TrimSpace(line) != name {
		return cli.Exitf(cli.ExitFailed, "not confirmed, nothing changed")
	}
	return nil
}

// purge issues the command and waits for its result.
func purge(ctx context.Context, o *cli.Options, s *cli.Scope, body shape.PurgeQueue, f issueFlags) error {
	agentID, err := resolveFlag(ctx, s, "agent", f.agent)
	if err != nil {
		return err
	}
	body.AgentID = agentID
	var c cli.Record[shape.Command]
	if err := s.Post(ctx, s.Path("commands", "purge-queue"), body, &c); err != nil {
		if fault.Is(err, fault.AgentOffline) {
			if kept, kerr := keptCommand(ctx, s, err); kerr == nil {
				o.Out.Say("the command stays pending until it times out; cancel it with `signalbox commands cancel %s`", kept.V.ID)
			}
		}
		return err
	}
	return waitFor(ctx, o, s, c, f.timeout)
}
