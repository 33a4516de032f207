package rooms

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewConnectionsCommand builds `signalbox connections`.
func NewConnectionsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "connections",
		Short: "List, show and evict the live connections of room agents",
		Long: `List, show and evict the live connections of room agents. Clients reconnect automatically, including after a
server restart.`,
		Example: `  signalbox connections list
  signalbox connections show 5d0c
  signalbox connections evict 5d0c --yes`,
	}
	cmd.AddCommand(newConnectionsListCommand(opts), newConnectionsShowCommand(opts), newConnectionsEvictCommand(opts))
	return cmd
}

func newConnectionsListCommand(opts *cli.Options) *cobra.Command {
	var agent string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List connections with their rooms, lag and last heartbeat",
		Long: `List connections: scope and filter, claimed rooms, cursor, the number of events behind the agent's newest (LAG),
transport, last heartbeat and the client's version.`,
		Example: `  signalbox connections list
  signalbox connections list --agent build-bot --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Connection]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Connection], error) {
				c := opts.Client()
				var query shape.ConnectionsQuery
				var err error
				if query.Agent, err = c.FindOptional(cmd.Context(), cli.KindRoomAgent, agent); err != nil {
					return nil, err
				}
				return cli.FetchAll[shape.Connection](cmd.Context(), c, "/connections", bind.Values(query))
			},
			Header: []string{"AGENT", "SCOPE/FILTER", "CLAIMS", "ATTACHED", "CURSOR", "LAG", "LAST BEAT", "CLIENT", "CONNECTION"},
			Row: func(r shape.Connection) []string {
				return []string{r.Agent.Name, r.Scope + "/" + r.Filter, cli.Dash(claimNames(r)), attachment(r),
					cli.Itoa(r.Cursor), cli.Itoa(r.Lag), beatAge(r), cli.Dash(clientText(r)), r.ConnectionID}
			},
		}),
	}
	cli.NameVar(cmd, &agent, "agent", "only this agent's connections: name, id or unique id prefix", completeRoomAgents(opts))
	return cmd
}

func claimNames(c shape.Connection) string {
	names := make([]string, 0, len(c.Claims))
	for i := range c.Claims {
		names = append(names, nameOf(&c.Claims[i]))
	}
	return strings.Join(names, ", ")
}

// attachment says over what the connection is read, and whether it waits for a claim.
func attachment(c shape.Connection) string {
	switch {
	case !c.Attached:
		return "no"
	case c.Held:
		return c.Transport + ", held"
	}
	return c.Transport
}

func beatAge(c shape.Connection) string {
	return (time.Duration(c.LastBeatAgeMS) * time.Millisecond).Round(100 * time.Millisecond).String()
}

func clientText(c shape.Connection) string {
	return strings.TrimSpace(cli.Text(c.Client) + " " + cli.Text(c.ClientVersion))
}

func newConnectionsShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show CONNECTION",
		Short: "Show one connection",
		Example: `  signalbox connections show 5d0c
  signalbox connections show 5d0c1c3e-8d0e-4f64-9b9f-3c2b7b1a0e11 --json`,
		ValidArgsFunction: cli.CompleteEach(completeConnections(opts)),
		RunE: cli.RunOn(opts, findConnection, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			var r cli.Record[shape.Connection]
			if err := c.Get(ctx, cli.APIPath("connections", id), nil, &r); err != nil {
				return err
			}
			return opts.Print(cli.Doc("connection", r), func() error { return showConnection(opts, r.V) })
		}),
	}
}

func showConnection(o *cli.Options, c shape.Connection) error {
	protocol, lease := cli.Itoa(c.Protocol)+" (the client declared none)", ""
	if c.Declared != nil {
		protocol = fmt.Sprintf("%d (the client speaks %d)", c.Protocol, *c.Declared)
	}
	if c.RoleLease != nil {
		lease = c.RoleLease.Role + " in " + c.RoleLease.RoomName
	}
	err := o.Out.Facts(
		[2]string{"connection", c.ConnectionID}, [2]string{"agent", c.Agent.Name}, [2]string{"scope", c.Scope},
		[2]string{"filter", c.Filter}, [2]string{"claims", claimNames(c)}, [2]string{"attached", attachment(c)},
		[2]string{"read up to", cli.Itoa(c.Cursor)}, [2]string{"behind", fmt.Sprintf("%d of %d", c.Lag, c.Head)},
		[2]string{"generation", cli.Itoa(c.Generation)}, [2]string{"last beat", beatAge(c) + " ago"},
		[2]string{"role", lease}, [2]string{"starts sessions", cli.YesNo(c.SpawnCapable)}, [2]string{"client", clientText(c)},
		[2]string{"protocol", protocol}, [2]string{"opened", o.Out.When(&c.OpenedAt)})
	if err != nil {
		return err
	}
	rows := make([][]string, 0, len(c.Placements))
	for _, p := range c.Placements {
		rows = append(rows, []string{p.SessionID, cli.Dash(p.RoomName), p.RoomID})
	}
	return o.Out.Section([]string{"SESSION", "PLACED IN", "ROOM"}, rows)
}

func newConnectionsEvictCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "evict CONNECTION",
		Short: "Close a connection and release its claims, placements and role",
		Long: `Close a connection and release its claims, placements and role. A healthy client reconnects and resumes
after the last event it handled; to keep an agent out, rotate its key instead.`,
		Example: `  signalbox connections evict 5d0c --yes
  signalbox connections evict 5d0c --yes --json`,
		ValidArgsFunction: cli.CompleteEach(completeConnections(opts)),
		RunE: cli.RunOn(opts, findConnection, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Close connection %s?", id)); err != nil {
				return err
			}
			if err := c.Do(ctx, http.MethodDelete, cli.APIPath("connections", id), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("connection_id", id).With("evicted", true), opts.Out.Line("connection %s evicted", cli.OneLine(id)))
		}),
	}
	confirm.Add(cmd)
	return cmd
}
