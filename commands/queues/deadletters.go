package queues

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewDeadLettersCommand builds `signalbox dead-letters`.
func NewDeadLettersCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dead-letters",
		Short: "List and requeue dead letters",
		Example: `  signalbox dead-letters list --engine rq
  signalbox dead-letters requeue rq 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --wait`,
	}
	cmd.AddCommand(newDeadLettersListCommand(opts), newDeadLettersRequeueCommand(opts))
	return cmd
}

func newDeadLettersListCommand(opts *cli.Options) *cobra.Command {
	var engine, queue, cursor string
	var limit int
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Ask an agent for an engine's dead letters",
		Long: `Fetch an engine's dead letters from an agent; the server does not store them. It prefers an agent that reports this
capability, then one that reports none, such as a long-poll agent. Exit code 5 if no agent is eligible, with the reason for
each; 7 if there is no response within 15 seconds; 1 if the agent failed.`,
		Example: `  signalbox dead-letters list --engine rq
  signalbox dead-letters list --engine celery --queue mail --limit 20 --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 || limit > 200 {
				return cli.Usagef("--limit: must be between 1 and 200, got %d", limit)
			}
			s := opts.Scope(cmd.Context())
			query := bind.Values(shape.DeadLettersQuery{Engine: engine, Queue: queue, Limit: limit, Cursor: cursor})
			var p cli.Record[shape.DeadLetterPage]
			if err := s.Get(cmd.Context(), s.Path("dead-letters"), query, &p); err != nil {
				return explainCandidates(err)
			}
			return opts.Print(cli.Doc("dead_letters", p), func() error {
				rows := make([][]string, 0, len(p.V.Entries))
				for _, e := range p.V.Entries {
					rows = append(rows, []string{e.TaskID, cli.Dash(cli.Text(e.TaskName)), cli.Dash(cli.Text(e.Queue)), cli.Number(e.Attempts),
						cli.Dash(cli.Text(e.FailedAt)), truncate.FitRunes(cli.Text(e.ErrorExcerpt), 80)})
				}
				if err := opts.Out.Table([]string{"TASK", "NAME", "QUEUE", "ATTEMPTS", "FAILED", "ERROR"}, rows); err != nil {
					return err
				}
				if p.V.NextCursor != nil {
					opts.Out.Say("more with --cursor %s", *p.V.NextCursor)
				}
				return nil
			})
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&engine, "engine", "", "engine, such as celery")
	fs.StringVar(&queue, "queue", "", "only this queue (default: all)")
	fs.IntVar(&limit, "limit", 100, "maximum number of entries, 1 to 200")
	fs.StringVar(&cursor, "cursor", "", "next_cursor of an earlier page")
	mustRequire(cmd, "engine")
	return cmd
}

// explainCandidates adds to a refusal why each agent cannot answer.
func explainCandidates(err error) error {
	list, _ := fault.Details(err)["candidates"].([]any)
	var reasons []string
	for _, c := range list {
		m, _ := c.(map[string]any)
		if reason, ok := m["reason"].(string); ok {
			reasons = append(reasons, cli.OneLine(reason))
		}
	}
	if len(reasons) == 0 {
		return err
	}
	return fmt.Errorf("%w:\n  %s", err, strings.Join(reasons, "\n  "))
}

func newDeadLettersRequeueCommand(opts *cli.Options) *cobra.Command {
	b := taskBatch{action: "requeue_dead_letter", things: "dead letters", done: "requeued"}
	cmd := &cobra.Command{
		Use:   "requeue [ENGINE] TASK...",
		Short: "Put dead letters back on their queues",
		Long:  "Put dead letters back on their queues." + taskBatchLong,
		Example: `  signalbox dead-letters requeue rq 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 77ab0c5e-6b1d-4f0a-8a3e-1c2d3e4f5a6b --wait
  signalbox dead-letters requeue rq:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --agent web-1 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, isID := cli.FullID(args[0]); b.engine == "" && !isID && engineName.MatchString(args[0]) {
				b.engine, args = args[0], args[1:]
			}
			if len(args) == 0 {
				return cli.Usagef("dead-letters requeue needs TASK after the engine %s, or ENGINE:TASK_ID", b.engine)
			}
			return b.run(cmd, opts, args)
		},
	}
	b.add(cmd, opts)
	addAgainFlag(cmd, &b.again)
	return cmd
}
