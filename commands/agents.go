package commands

import (
	"fmt"
	"net/http"
	"sort"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newAgentsCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "agents",
		Short:   "Manage the agents that connect task workers",
		Example: "  signalbox agents list",
	}
	cmd.AddCommand(newAgentsMintCommand(opts), newAgentsListCommand(opts), newAgentsShowCommand(opts), newAgentsSecretCommand(opts),
		newAgentsDeclareCommand(opts), newAgentsRevokeCommand(opts))
	return cmd
}

func newAgentsListCommand(opts *options) *cobra.Command {
	var (
		f       filters
		revoked bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List agents",
		Example: `  signalbox agents list
  signalbox agents list --state online --project payments --json`,
		RunE: runList(opts, listing[shape.Agent]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Agent], error) {
				s := opts.newScope(cmd.Context())
				query := bind.Values(shape.AgentsQuery{IncludeRevoked: revoked})
				var all []record[shape.Agent]
				err := s.get(cmd.Context(), s.path("agents"), query, &all)
				all = keep(all, len(all), func(a shape.Agent) bool { return f.state == "" || a.State == f.state })
				return onePage(limitRows(opts, all, f.limit), err)
			},
			header: []string{"NAME", "STATE", "ENGINES", "HOST", "VERSION", "LAST SEEN", "ID"},
			row: func(a shape.Agent) []string {
				return []string{a.Name, agentState(a), dash(strings.Join(a.EngineAdapters, ",")),
					dash(text(a.HostName)), dash(text(a.AgentVersion)), opts.out.when(a.LastSeenAt), a.ID}
			},
		}),
	}
	f.addState(cmd, "online", "offline", "unknown")
	f.addLimit(cmd)
	cmd.Flags().BoolVar(&revoked, "revoked", false, "include revoked agents")
	return cmd
}

func agentState(a shape.Agent) string {
	if a.RevokedAt != nil {
		return "revoked"
	}
	return a.State
}

func newAgentsShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show AGENT",
		Short: "Show one agent with its live sessions",
		Example: `  signalbox agents show web-1
  signalbox agents show 3f1c --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: firstArg(opts.completeAgents()),
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.newScope(cmd.Context())
			id, err := s.resolve(cmd.Context(), "agent", args[0])
			if err != nil {
				return err
			}
			var a record[shape.AgentDetail]
			if err := s.get(cmd.Context(), s.path("agents", id), nil, &a); err != nil {
				return err
			}
			return opts.print(newDoc("agent", a), func() error { return opts.showAgent(a.V) })
		},
	}
}

func (o *options) showAgent(a shape.AgentDetail) error {
	err := o.out.facts(
		[2]string{"name", a.Name}, [2]string{"id", a.ID}, [2]string{"state", agentState(a.Agent)},
		[2]string{"host", text(a.HostName)},
		[2]string{"agent version", strings.TrimSpace(text(a.AgentVersion) + " " + bracket(text(a.VersionStatus)))},
		[2]string{"protocol", a.ProtocolVersion}, [2]string{"framework", a.FrameworkAdapter},
		[2]string{"engines", strings.Join(a.EngineAdapters, ", ")},
		[2]string{"declared engines", strings.Join(a.DeclaredEngines, ", ")},
		[2]string{"schedulers", strings.Join(a.SchedulerAdapters, ", ")},
		[2]string{"capabilities", capabilityText(a.Capabilities)},
		[2]string{"features", strings.Join(a.RuntimeFeatures, ", ")},
		[2]string{"last seen", o.out.when(a.LastSeenAt)}, [2]string{"last connect", o.out.when(a.LastConnectAt)},
		[2]string{"created", o.out.when(&a.CreatedAt)})
	if err != nil {
		return err
	}
	o.showPeerNotes(a.Notes)
	if len(a.Sessions) == 0 {
		return nil
	}
	o.out.text("")
	rows := make([][]string, 0, len(a.Sessions))
	for _, s := range a.Sessions {
		rows = append(rows, []string{s.Transport, dash(text(s.WorkerID)), dash(text(s.WorkerRole)), dash(s.RemoteAddr),
			o.out.when(&s.ConnectedAt), o.out.when(s.LastFrameAt), s.SessionID})
	}
	return o.out.table([]string{"TRANSPORT", "WORKER", "ROLE", "REMOTE", "CONNECTED", "LAST FRAME", "SESSION"}, rows)
}

// showPeerNotes prints the server's sentences about an agent or a daemon as a paragraph.
func (o *options) showPeerNotes(notes []string) {
	for i, note := range notes {
		if i == 0 {
			o.out.text("")
		}
		o.out.text("%s", printable(note))
	}
}

func bracket(s string) string {
	if s == "" {
		return ""
	}
	return "(" + s + ")"
}

func capabilityText(caps map[string][]string) string {
	adapters := make([]string, 0, len(caps))
	for name := range caps {
		adapters = append(adapters, name)
	}
	sort.Strings(adapters)
	parts := make([]string, 0, len(adapters))
	for _, name := range adapters {
		parts = append(parts, name+": "+strings.Join(caps[name], " "))
	}
	return strings.Join(parts, "; ")
}

func newAgentsSecretCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "secret AGENT",
		Short: "Show an agent's current signing secret",
		Long: `Show an agent's current signing secret (Z4J_HMAC_SECRET).

After the master secret is rotated, an agent's token still works but its old signing secret does not: give the agent
the new one and restart it. All agents of a project share the secret. This command is recorded in the audit log.`,
		Example: `  signalbox agents secret web-1
  signalbox agents secret web-1 --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: firstArg(opts.completeAgents()),
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.newScope(cmd.Context())
			id, err := s.resolve(cmd.Context(), "agent", args[0])
			if err != nil {
				return err
			}
			var answer shape.AgentSecret
			if err := s.post(cmd.Context(), s.path("agents", id, "hmac-secret"), nil, &answer); err != nil {
				return err
			}
			doc := newDoc("agent_id", id).with("hmac_secret", answer.HMACSecret)
			return opts.print(doc, opts.out.line("export Z4J_HMAC_SECRET=%s", shellQuote(answer.HMACSecret)))
		},
	}
}

func newAgentsRevokeCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "revoke AGENT",
		Short: "Permanently revoke an agent's token and close its connections",
		Example: `  signalbox agents revoke web-1 --yes
  signalbox agents revoke 3f1c --yes --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: firstArg(opts.completeAgents()),
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.newScope(cmd.Context())
			id, err := s.resolve(cmd.Context(), "agent", args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Revoke agent %s of project %s? This cannot be undone.", args[0], s.slug)); err != nil {
				return err
			}
			if err := s.do(cmd.Context(), http.MethodDelete, s.path("agents", id), nil, nil, nil); err != nil {
				return err
			}
			return opts.print(newDoc("agent_id", id).with("revoked", true), opts.out.line("agent %s revoked", id))
		},
	}
	confirm.add(cmd)
	return cmd
}
