package queues

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// errorHinter adds to the error about an unknown id what the id stands for in another plane.
type errorHinter func(o *cli.Options, cmd *cobra.Command, id string, err error) error

// NewCommandsCommand builds `signalbox commands` without explain, which spans planes.
func NewCommandsCommand(opts *cli.Options, addHint errorHinter) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "commands",
		Short: "Issue, list, watch, explain and cancel commands to agents",
		Example: `  signalbox commands issue retry-task --agent web-1 --engine celery --task-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --wait
  signalbox commands explain 7d2a`,
	}
	cmd.AddCommand(newCommandsIssueCommand(opts), newCommandsListCommand(opts), newCommandsShowCommand(opts, addHint),
		newCommandsWatchCommand(opts), newCommandsCancelCommand(opts))
	return cmd
}

var commandStates = [...]string{"pending", "dispatched", "completed", "failed", "timeout", "cancelled"}

func newCommandsListCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	var names agentNames
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List commands, newest first",
		Example: `  signalbox commands list --state pending
  signalbox commands list --agent web-1 --action retry_task --since 2h --limit 200 --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Command]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Command], error) {
				s, filter, err := commandQuery(opts, cmd, &f)
				if err != nil {
					return nil, err
				}
				since, err := f.SinceTime(opts.Now())
				if err != nil {
					return nil, err
				}
				query := bind.Values(shape.CommandsQuery{CommandFilter: filter, Since: shape.Timestamp(since)})
				p, err := cli.SearchPages[shape.Command](cmd.Context(), opts, s, s.Path("commands"), query, &f)
				if !opts.JSON && len(p.Items) > 0 {
					names = fetchAgentNames(cmd.Context(), s)
				}
				return p, err
			},
			Header: []string{"ID", "ACTION", "TARGET", "STATE", "AGENT", "ISSUED", "ERROR"},
			Row: func(r shape.Command) []string {
				return []string{r.ID, r.Action, targetText(r), r.Status, cli.Dash(names.of(cli.Text(r.AgentID))),
					opts.Out.When(&r.IssuedAt), truncate.FitRunes(cli.Text(r.Error), 60)}
			},
		}),
	}
	f.AddState(cmd, commandStates[:]...)
	addAgentFilter(&f, cmd, opts)
	addActionFilter(&f, cmd)
	f.AddSince(cmd)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	f.AddPartial(cmd)
	return cmd
}

// commandQuery settles the project and turns the filters that list and watch share into a query.
func commandQuery(o *cli.Options, cmd *cobra.Command, f *cli.Filters) (s *cli.Scope, filter shape.CommandFilter, err error) {
	if f.Limit != 0 {
		if err := f.CheckLimit(); err != nil {
			return nil, filter, err
		}
	}
	s = o.Scope(cmd.Context())
	agentID, err := resolveFlag(cmd.Context(), s, "agent", f.Agent)
	return s, shape.CommandFilter{Status: f.State, Action: f.Action, AgentID: agentID}, err
}

// resolveFlag resolves the name or id prefix in an optional flag.
func resolveFlag(ctx context.Context, s *cli.Scope, kind, value string) (shape.UUID, error) {
	if value == "" {
		return "", s.Err()
	}
	id, err := s.Resolve(ctx, kind, value)
	return shape.UUID(id), err
}

func targetText(c shape.Command) string {
	return fmt.Sprintf("%s/%s", c.TargetType, cli.Dash(cli.Text(c.TargetID)))
}

func newCommandsShowCommand(opts *cli.Options, addHint errorHinter) *cobra.Command {
	return &cobra.Command{
		Use:   "show COMMAND",
		Short: "Show one command with its payload and result",
		Example: `  signalbox commands show 7d2a
  signalbox commands show 7d2a91c4-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := FindCommand(cmd.Context(), opts, args[0])
			if err != nil {
				return addHint(opts, cmd, args[0], err)
			}
			var c cli.Record[shape.Command]
			if err := s.Get(cmd.Context(), s.Path("commands", id), nil, &c); err != nil {
				return addHint(opts, cmd, args[0], err)
			}
			return showCommand(cmd.Context(), opts, s, c)
		},
	}
}

// agentNames are the names of a project's agents by id.
type agentNames map[string]string

// of is the name of an agent, its id where the name is not known.
func (n agentNames) of(id string) string { return cmp.Or(n[id], id) }

// fetchAgentNames asks for the names. They only help to read: without them, ids are shown.
func fetchAgentNames(ctx context.Context, s *cli.Scope) agentNames {
	var agents []cli.Record[shape.Agent]
	names := agentNames{}
	if s.Get(ctx, s.Path("agents"), bind.Values(shape.AgentsQuery{IncludeRevoked: true}), &agents) != nil {
		return names
	}
	for _, a := range agents {
		names[a.V.ID] = a.V.Name
	}
	return names
}

// agentText is the name and the id of an agent.
func agentText(ctx context.Context, s *cli.Scope, id string) string {
	var a cli.Record[shape.AgentDetail]
	if id == "" || s.Get(ctx, s.Path("agents", id), nil, &a) != nil || a.V.Name == "" {
		return id
	}
	return a.V.Name + " (" + id + ")"
}

func showCommand(ctx context.Context, o *cli.Options, s *cli.Scope, c cli.Record[shape.Command], more ...cli.Document) error {
	return o.Print(cli.Doc("command", c).And(more...), func() error {
		v := c.V
		return o.Out.Facts(
			[2]string{"id", v.ID}, [2]string{"action", v.Action}, [2]string{"target", targetText(v)},
			[2]string{"state", v.Status}, [2]string{"agent", agentText(ctx, s, cli.Text(v.AgentID))},
			[2]string{"issued by", cli.PrincipalText(cli.Text(v.IssuedBy), v.IssuedByName)},
			[2]string{"issued", o.Out.When(&v.IssuedAt)}, [2]string{"dispatched", o.Out.When(v.DispatchedAt)},
			[2]string{"completed", o.Out.When(v.CompletedAt)}, [2]string{"times out", timeoutText(o, v)},
			[2]string{"payload", string(v.Payload)}, [2]string{"result", cli.JSONText(v.Result)}, [2]string{"error", cli.Text(v.Error)},
			[2]string{"rule", cli.Text(v.RuleName)}, [2]string{"caveat", v.Caveat}, [2]string{"warning", v.Warning},
			[2]string{"skipped", skippedText(v.Skipped)})
	})
}

// timeoutText is shown only while the deadline still matters.
func timeoutText(o *cli.Options, c shape.Command) string {
	if c.Terminal() {
		return ""
	}
	return o.Out.When(&c.TimeoutAt)
}

func newCommandsCancelCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "cancel COMMAND",
		Short: "Cancel a command that is not finished",
		Long: `Cancel a command that is pending or dispatched. A dispatched command may already be running: cancelling it only
updates the record, and a later result is ignored. Exit code 5 when it is already finished.`,
		Example: `  signalbox commands cancel 7d2a --yes`,
		RunE: cli.RunOn(opts, FindCommand, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Cancel command %s?", id)); err != nil {
				return err
			}
			var c cli.Record[shape.Command]
			if err := s.Post(ctx, s.Path("commands", id, "cancel"), nil, &c); err != nil {
				return err
			}
			return showCommand(ctx, opts, s, c)
		}),
	}
	confirm.Add(cmd)
	return cmd
}

func addActionFilter(f *cli.Filters, cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Action, "action", "", "only this action, such as retry_task")
	_ = cmd.RegisterFlagCompletionFunc("action", cli.Words(actionNames()...))
}
