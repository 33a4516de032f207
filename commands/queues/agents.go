package queues

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewAgentsCommand builds `signalbox agents`.
func NewAgentsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "agents",
		Short:   "Manage the agents that connect task workers",
		Example: "  signalbox agents list",
	}
	cmd.AddCommand(newAgentsMintCommand(opts), newAgentsListCommand(opts), newAgentsShowCommand(opts), newAgentsSecretCommand(opts),
		newAgentsDeclareCommand(opts), newAgentsRevokeCommand(opts))
	return cmd
}

func newAgentsListCommand(opts *cli.Options) *cobra.Command {
	var (
		f       cli.Filters
		revoked bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List agents",
		Example: `  signalbox agents list
  signalbox agents list --state online --project payments --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Agent]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Agent], error) {
				s := opts.Scope(cmd.Context())
				query := bind.Values(shape.AgentsQuery{IncludeRevoked: revoked || f.State == "revoked"})
				var all []cli.Record[shape.Agent]
				err := s.Get(cmd.Context(), s.Path("agents"), query, &all)
				if err == nil && !slices.ContainsFunc(cli.Values(all), hasConnected) {
					sayNotABot(opts)
				}
				all = cli.Keep(all, func(a shape.Agent) bool { return f.State == "" || a.State == f.State || agentState(a) == f.State })
				return cli.OnePage(cli.LimitRows(opts, all, f.Limit), err)
			},
			Header: []string{"NAME", "STATE", "ENGINES", "HOST", "VERSION", "LAST SEEN", "ID"},
			Row: func(a shape.Agent) []string {
				return []string{a.Name, agentState(a), cli.Dash(strings.Join(a.EngineAdapters, ",")),
					cli.Dash(cli.Text(a.HostName)), cli.Dash(cli.Text(a.AgentVersion)), opts.Out.When(a.LastSeenAt), a.ID}
			},
		}),
	}
	f.AddState(cmd, "online", "offline", "revoked", "unknown")
	f.AddLimit(cmd)
	cmd.Flags().BoolVar(&revoked, "revoked", false, "include revoked agents")
	return cmd
}

func agentState(a shape.Agent) string {
	if a.RevokedAt != nil {
		return "revoked"
	}
	return a.State
}

func newAgentsShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show AGENT",
		Short: "Show one agent with its live sessions",
		Example: `  signalbox agents show web-1
  signalbox agents show 3f1c --json`,
		ValidArgsFunction: cli.CompleteEach(completeAgents(opts)),
		RunE: cli.RunOn(opts, findAgent, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var a cli.Record[shape.AgentDetail]
			if err := s.Get(ctx, s.Path("agents", id), nil, &a); err != nil {
				return err
			}
			return opts.Print(cli.Doc("agent", a), func() error { return showAgent(opts, a.V) })
		}),
	}
}

func showAgent(o *cli.Options, a shape.AgentDetail) error {
	err := o.Out.Facts(
		[2]string{"name", a.Name}, [2]string{"id", a.ID}, [2]string{"state", agentState(a.Agent)},
		[2]string{"host", cli.Text(a.HostName)},
		[2]string{"agent version", strings.TrimSpace(cli.Text(a.AgentVersion) + " " + bracket(cli.Text(a.VersionStatus)))},
		[2]string{"protocol", a.ProtocolVersion}, [2]string{"framework", a.FrameworkAdapter},
		[2]string{"engines", strings.Join(a.EngineAdapters, ", ")},
		[2]string{"declared engines", strings.Join(a.DeclaredEngines, ", ")},
		[2]string{"schedulers", strings.Join(a.SchedulerAdapters, ", ")},
		[2]string{"capabilities", capabilityText(a.Capabilities)},
		[2]string{"features", strings.Join(a.RuntimeFeatures, ", ")},
		[2]string{"last seen", o.Out.When(a.LastSeenAt)}, [2]string{"last connect", o.Out.When(a.LastConnectAt)},
		[2]string{"created", o.Out.When(&a.CreatedAt)})
	if err != nil {
		return err
	}
	o.ShowPeerNotes(a.Notes)
	rows := make([][]string, 0, len(a.Sessions))
	for _, s := range a.Sessions {
		rows = append(rows, []string{s.Transport, cli.Dash(cli.Text(s.WorkerID)), cli.Dash(cli.Text(s.WorkerRole)), cli.Dash(s.RemoteAddr),
			o.Out.When(&s.ConnectedAt), o.Out.When(s.LastFrameAt), s.SessionID})
	}
	return o.Out.Section([]string{"TRANSPORT", "WORKER", "ROLE", "REMOTE", "CONNECTED", "LAST FRAME", "SESSION"}, rows)
}

func bracket(s string) string {
	if s == "" {
		return ""
	}
	return "(" + s + ")"
}

func capabilityText(caps map[string][]string) string {
	adapters := slices.Sorted(maps.Keys(caps))
	parts := make([]string, 0, len(adapters))
	for _, name := range adapters {
		parts = append(parts, name+": "+strings.Join(caps[name], " "))
	}
	return strings.Join(parts, "; ")
}

func newAgentsSecretCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "secret AGENT",
		Short: "Show an agent's current signing secret",
		Long: `Show an agent's current signing secret (Z4J_HMAC_SECRET).

After the master secret is rotated, an agent's token still works but its old signing secret does not: give the agent
the new one and restart it. All agents of a project share the secret. This command is recorded in the audit log.`,
		Example: `  signalbox agents secret web-1
  signalbox agents secret web-1 --json`,
		ValidArgsFunction: cli.CompleteEach(completeAgents(opts)),
		RunE: cli.RunOn(opts, findAgent, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var answer shape.AgentSecret
			if err := s.Post(ctx, s.Path("agents", id, "hmac-secret"), nil, &answer); err != nil {
				return err
			}
			doc := cli.Doc("agent_id", id).With("hmac_secret", answer.HMACSecret)
			return opts.Print(doc, opts.Out.Line("export Z4J_HMAC_SECRET=%s", cli.ShellQuote(answer.HMACSecret)))
		}),
	}
}

func newAgentsRevokeCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "revoke AGENT",
		Short: "Permanently revoke an agent's token and close its connections",
		Example: `  signalbox agents revoke web-1 --yes
  signalbox agents revoke 3f1c --yes --json`,
		ValidArgsFunction: cli.CompleteEach(completeAgents(opts)),
		RunE: cli.RunOn(opts, findAgent, func(ctx context.Context, s *cli.Scope, id string, args []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Revoke agent %s of project %s? This cannot be undone.", args[0], s.Slug)); err != nil {
				return err
			}
			if err := s.Do(ctx, http.MethodDelete, s.Path("agents", id), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("agent_id", id).With("revoked", true), opts.Out.Line("agent %s revoked", id))
		}),
	}
	confirm.Add(cmd)
	return cmd
}

func hasConnected(a shape.Agent) bool { return a.LastSeenAt != nil }

// sayNotABot is for those who look for the agents of rooms.
func sayNotABot(o *cli.Options) {
	if o.Stdio.IsTerminal && !o.JSON {
		o.Out.Say("These agents run in task queue workers. For a bot in a room, use `signalbox roomagents register NAME`.")
	}
}
