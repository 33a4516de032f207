package commands

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// errorHinter adds to the error about an unknown id what the id stands for in another plane.
type errorHinter func(o *options, cmd *cobra.Command, id string, err error) error

// newCommandsCommand builds `signalbox commands` without explain, which spans planes.
func newCommandsCommand(opts *options, addHint errorHinter) *cobra.Command {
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

func newCommandsListCommand(opts *options) *cobra.Command {
	var f filters
	var names agentNames
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List commands, newest first",
		Example: `  signalbox commands list --state pending
  signalbox commands list --agent web-1 --action retry_task --since 2h --limit 200 --json`,
		RunE: runList(opts, listing[shape.Command]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Command], error) {
				s, filter, err := opts.commandQuery(cmd, &f)
				if err != nil {
					return nil, err
				}
				since, err := f.sinceTime(opts.now())
				if err != nil {
					return nil, err
				}
				query := bind.Values(shape.CommandsQuery{CommandFilter: filter, Since: shape.Timestamp(since)})
				p, err := searchPages[shape.Command](cmd.Context(), opts, s, s.path("commands"), query, &f)
				if !opts.json && len(p.Items) > 0 {
					names = s.agentNames(cmd.Context())
				}
				return p, err
			},
			header: []string{"ID", "ACTION", "TARGET", "STATE", "AGENT", "ISSUED", "ERROR"},
			row: func(r shape.Command) []string {
				return []string{r.ID, r.Action, targetText(r), r.Status, dash(names.of(text(r.AgentID))),
					opts.out.when(&r.IssuedAt), truncate.FitRunes(text(r.Error), 60)}
			},
		}),
	}
	f.addState(cmd, commandStates[:]...)
	f.addAgent(cmd, opts)
	f.addAction(cmd)
	f.addSince(cmd)
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	f.addPartial(cmd)
	return cmd
}

// commandQuery settles the project and turns the filters that list and watch share into a query.
func (o *options) commandQuery(cmd *cobra.Command, f *filters) (s *scope, filter shape.CommandFilter, err error) {
	if f.limit != 0 {
		if err := f.checkLimit(); err != nil {
			return nil, filter, err
		}
	}
	s = o.newScope(cmd.Context())
	agentID, err := s.resolveFlag(cmd.Context(), "agent", f.agent)
	return s, shape.CommandFilter{Status: f.state, Action: f.action, AgentID: agentID}, err
}

// resolveFlag resolves the name or id prefix in an optional flag.
func (s *scope) resolveFlag(ctx context.Context, kind, value string) (shape.UUID, error) {
	if value == "" {
		return "", s.Err()
	}
	id, err := s.resolve(ctx, kind, value)
	return shape.UUID(id), err
}

func targetText(c shape.Command) string {
	return fmt.Sprintf("%s/%s", c.TargetType, dash(text(c.TargetID)))
}

func newCommandsShowCommand(opts *options, addHint errorHinter) *cobra.Command {
	return &cobra.Command{
		Use:   "show COMMAND",
		Short: "Show one command with its payload and result",
		Example: `  signalbox commands show 7d2a
  signalbox commands show 7d2a91c4-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveCommand(cmd, args[0])
			if err != nil {
				return addHint(opts, cmd, args[0], err)
			}
			var c record[shape.Command]
			if err := s.get(cmd.Context(), s.path("commands", id), nil, &c); err != nil {
				return addHint(opts, cmd, args[0], err)
			}
			return opts.showCommand(cmd.Context(), s, c)
		},
	}
}

func (o *options) resolveCommand(cmd *cobra.Command, arg string) (*scope, string, error) {
	s := o.newScope(cmd.Context())
	id, err := s.resolve(cmd.Context(), "command", arg)
	return s, id, err
}

// agentNames are the names of a project's agents by id.
type agentNames map[string]string

// of is the name of an agent, its id where the name is not known.
func (n agentNames) of(id string) string {
	if name := n[id]; name != "" {
		return name
	}
	return id
}

// agentNames asks for the names. They only help to read: without them, ids are shown.
func (s *scope) agentNames(ctx context.Context) agentNames {
	var agents []record[shape.Agent]
	names := agentNames{}
	if s.get(ctx, s.path("agents"), bind.Values(shape.AgentsQuery{IncludeRevoked: true}), &agents) != nil {
		return names
	}
	for _, a := range agents {
		names[a.V.ID] = a.V.Name
	}
	return names
}

// agentText is the name and the id of an agent.
func (s *scope) agentText(ctx context.Context, id string) string {
	var a record[shape.AgentDetail]
	if id == "" || s.get(ctx, s.path("agents", id), nil, &a) != nil || a.V.Name == "" {
		return id
	}
	return a.V.Name + " (" + id + ")"
}

func (o *options) showCommand(ctx context.Context, s *scope, c record[shape.Command], more ...document) error {
	return o.print(newDoc("command", c).and(more...), func() error {
		v := c.V
		return o.out.facts(
			[2]string{"id", v.ID}, [2]string{"action", v.Action}, [2]string{"target", targetText(v)},
			[2]string{"state", v.Status}, [2]string{"agent", s.agentText(ctx, text(v.AgentID))}, [2]string{"issued by", principalText(text(v.IssuedBy), v.IssuedByName)},
			[2]string{"issued", o.out.when(&v.IssuedAt)}, [2]string{"dispatched", o.out.when(v.DispatchedAt)},
			[2]string{"completed", o.out.when(v.CompletedAt)}, [2]string{"times out", timeoutText(o, v)},
			[2]string{"payload", string(v.Payload)}, [2]string{"result", jsonText(v.Result)}, [2]string{"error", text(v.Error)},
			[2]string{"rule", text(v.RuleName)}, [2]string{"caveat", v.Caveat}, [2]string{"warning", v.Warning})
	})
}

// timeoutText is shown only while the deadline still matters.
func timeoutText(o *options, c shape.Command) string {
	if c.Terminal() {
		return ""
	}
	return o.out.when(&c.TimeoutAt)
}

// jsonText is the text of a JSON value, "" for null.
func jsonText(raw []byte) string {
	if string(raw) == "null" {
		return ""
	}
	return string(raw)
}

func newCommandsCancelCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "cancel COMMAND",
		Short: "Cancel a command that is not finished",
		Long: `Cancel a command that is pending or dispatched. A dispatched command may already be running: cancelling it only
updates the record, and a later result is ignored. Exit code 5 when it is already finished.`,
		Example: `  signalbox commands cancel 7d2a --yes`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveCommand(cmd, args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Cancel command %s?", id)); err != nil {
				return err
			}
			var c record[shape.Command]
			if err := s.post(cmd.Context(), s.path("commands", id, "cancel"), nil, &c); err != nil {
				return err
			}
			return opts.showCommand(cmd.Context(), s, c)
		},
	}
	confirm.add(cmd)
	return cmd
}
