package queues

import (
	"regexp"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func purgeQueueVerb() issueVerb {
	var (
		queue, token, engine string
		depth                int
		force                bool
	)
	return issueVerb{
		use: "purge-queue", short: "Delete all waiting tasks of a queue",
		long: `Delete all waiting tasks of a queue. The agent measures the queue again and refuses when the depth differs from the one
the confirmation token was made for; --force skips that check. Needs the admin role.`,
		example: `  signalbox commands issue purge-queue --agent web-1 --queue mail --confirm-token 9b2f… --observed-depth 120 --yes
  signalbox commands issue purge-queue --agent web-1 --queue mail --force --yes --wait`,
		question: "Delete every waiting task of the queue?",
		flags: func(cmd *cobra.Command) {
			cmd.Flags().StringVar(&queue, "queue", "", "queue name")
			cmd.Flags().StringVar(&token, "confirm-token", "", "confirmation token made for the observed depth")
			cmd.Flags().IntVar(&depth, "observed-depth", 0, "queue depth the confirmation token was made for")
			addEngine(cmd, &engine)
			cmd.Flags().BoolVar(&force, "force", false, "purge regardless of the current depth")
			mustRequire(cmd, "queue")
			cmd.MarkFlagsOneRequired("confirm-token", "observed-depth", "force")
		},
		request: func(cmd *cobra.Command) (issueRequest, error) {
			body := &shape.PurgeQueue{Queue: queue, ConfirmToken: token, Force: force, Engine: engine}
			if cmd.Flags().Changed("observed-depth") {
				if depth < 0 {
					return issueRequest{}, cli.Usagef("--observed-depth: must not be negative, got %d", depth)
				}
				body.ObservedDepth = new(int64(depth))
			}
			return issueRequest{route: "purge-queue", body: body}, nil
		},
	}
}

// addEngine is the optional engine of actions that most agents have one adapter for.
func addEngine(cmd *cobra.Command, engine *string) {
	cmd.Flags().StringVar(engine, "engine", "", "engine, for an agent with several")
}

func addWorker(cmd *cobra.Command, worker *string) {
	cmd.Flags().StringVar(worker, "worker", "", "worker: its name, such as celery@host, or its id")
}

func restartWorkerVerb() issueVerb {
	var worker, engine string
	return issueVerb{
		use: "restart-worker", short: "Restart a worker's processes",
		long: `Restart a worker's processes.

Celery needs worker_pool_restarts = True, which is off by default, and the prefork pool. The command stays open until the
worker's next report shows a new process, about a minute later, and fails when it does not. The default of --timeout is
three minutes longer for that.

With other engines the agent's own process exits, if it has run for a minute and finds a supervisor to start it again.`,
		example:  "  signalbox commands issue restart-worker --agent web-1 --worker celery@host --yes",
		question: "Restart the worker?",
		flags: func(cmd *cobra.Command) {
			addWorker(cmd, &worker)
			addEngine(cmd, &engine)
			mustRequire(cmd, "worker")
		},
		request: func(*cobra.Command) (issueRequest, error) {
			body := &shape.WorkerCommand{WorkerName: worker, Engine: engine}
			return issueRequest{route: "restart-worker", body: body}, nil
		},
	}
}

func poolResizeVerb() issueVerb {
	var (
		worker, engine string
		grow, shrink   int
	)
	return issueVerb{
		use: "pool-resize", short: "Grow or shrink a worker's pool",
		example: `  signalbox commands issue pool-resize --agent web-1 --worker celery@host --grow 2
  signalbox commands issue pool-resize --agent web-1 --worker celery@host --shrink 1`,
		flags: func(cmd *cobra.Command) {
			addWorker(cmd, &worker)
			addEngine(cmd, &engine)
			cmd.Flags().IntVar(&grow, "grow", 0, "processes to add, 1 to 100")
			cmd.Flags().IntVar(&shrink, "shrink", 0, "processes to remove, 1 to 100")
			mustRequire(cmd, "worker")
			cmd.MarkFlagsMutuallyExclusive("grow", "shrink")
			cmd.MarkFlagsOneRequired("grow", "shrink")
		},
		request: func(cmd *cobra.Command) (issueRequest, error) {
			name, delta := "grow", grow
			if cmd.Flags().Changed("shrink") {
				name, delta = "shrink", shrink
			}
			if delta < 1 || delta > 100 {
				return issueRequest{}, cli.Usagef("--%s: must be between 1 and 100, got %d", name, delta)
			}
			if name == "shrink" {
				delta = -delta
			}
			body := &shape.ResizePool{WorkerCommand: shape.WorkerCommand{WorkerName: worker, Engine: engine}, Delta: delta}
			return issueRequest{route: "pool-resize", body: body}, nil
		},
	}
}

func consumerVerb(route, short string) issueVerb {
	var worker, queue, engine string
	return issueVerb{
		use: route, short: short,
		example: "  signalbox commands issue " + route + " --agent web-1 --worker celery@host --queue mail",
		flags: func(cmd *cobra.Command) {
			addWorker(cmd, &worker)
			addEngine(cmd, &engine)
			cmd.Flags().StringVar(&queue, "queue", "", "queue name")
			mustRequire(cmd, "worker", "queue")
		},
		request: func(*cobra.Command) (issueRequest, error) {
			body := &shape.ConsumerCommand{WorkerCommand: shape.WorkerCommand{WorkerName: worker, Engine: engine}, Queue: queue}
			return issueRequest{route: route, body: body}, nil
		},
	}
}

// rateForm is the form of a rate limit (agents E.9).
var rateForm = regexp.MustCompile(`^(0|[1-9][0-9]*(/[smh])?)$`)

func rateLimitVerb() issueVerb {
	var task, rate, worker, engine string
	return issueVerb{
		use: "rate-limit", short: "Limit how often a task may run",
		example: `  signalbox commands issue rate-limit --agent web-1 --task app.tasks.mail --rate 10/m
  signalbox commands issue rate-limit --agent web-1 --task app.tasks.mail --rate 0   # no limit`,
		flags: func(cmd *cobra.Command) {
			cmd.Flags().StringVar(&task, "task", "", "task name")
			cmd.Flags().StringVar(&rate, "rate", "", "0 for no limit, or a number with an optional /s, /m or /h")
			addWorker(cmd, &worker)
			addEngine(cmd, &engine)
			mustRequire(cmd, "task", "rate")
		},
		request: func(*cobra.Command) (issueRequest, error) {
			if !rateForm.MatchString(rate) {
				return issueRequest{}, cli.Usagef("--rate: must be 0 for no limit, or a whole number with an optional /s, /m or /h, "+
					"such as 10/m; got %q", rate)
			}
			body := &shape.RateLimit{TaskName: task, Rate: rate, WorkerName: worker, Engine: engine}
			return issueRequest{route: "rate-limit", body: body}, nil
		},
	}
}

func deadLetterListVerb() issueVerb {
	var (
		engine, queue, cursor string
		limit                 int
	)
	return issueVerb{
		use: "dlq-list", short: "Ask an agent for its dead letters",
		example: "  signalbox commands issue dlq-list --agent web-1 --engine rq --queue default --wait --json",
		flags: func(cmd *cobra.Command) {
			cmd.Flags().StringVar(&engine, "engine", "", "engine of the queue, such as celery")
			cmd.Flags().StringVar(&queue, "queue", "", "only this queue (default: all)")
			cmd.Flags().IntVar(&limit, "limit", 100, "maximum number of entries, 1 to 200")
			cmd.Flags().StringVar(&cursor, "cursor", "", "next_cursor of an earlier result")
			mustRequire(cmd, "engine")
		},
		request: func(*cobra.Command) (issueRequest, error) {
			if limit < 1 || limit > 200 {
				return issueRequest{}, cli.Usagef("--limit: must be between 1 and 200, got %d", limit)
			}
			payload := map[string]any{"engine": engine, "queue": cli.OrNull(queue), "limit": limit, "cursor": cli.OrNull(cursor)}
			return genericRequest("dlq.list", "queue", queue, payload)
		},
	}
}
