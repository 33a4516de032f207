package rooms

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newRoomGrantsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "grants",
		Short: "Let agents read a project or the archive in named rooms",
		Example: `  signalbox roomagents grants add build-bot --project default --room ops
  signalbox roomagents grants list`,
	}
	cmd.AddCommand(newRoomGrantsAddCommand(opts), newRoomGrantsListCommand(opts), &cobra.Command{
		Use:   "revoke GRANT",
		Short: "Revoke a grant by its id, in open sessions too",
		Example: `  signalbox roomagents grants revoke 3c1aca06
  signalbox roomagents grants revoke 3c1aca06 --json`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return opts.DeleteListed(cmd.Context(), "room-grants", "grant", args[0], "revoked")
		},
	})
	return cmd
}

func newRoomGrantsAddCommand(opts *cli.Options) *cobra.Command {
	var rooms []string
	var archive bool
	cmd := &cobra.Command{
		Use:   "add AGENT",
		Short: "Grant an agent a project or the archive",
		Long: `Give an agent read-only MCP tools for the project, or with --archive for the archive, in the rooms that you name.
Members of those rooms can learn whatever the agent can read, including task arguments, results and file names. From then on,
only their owners, managers and admins can add members.`,
		Example: `  signalbox roomagents grants add build-bot --project default --room ops
  signalbox roomagents grants add build-bot --archive --room ops --room media`,
		ValidArgsFunction: cli.CompleteEach(completeRoomAgents(opts)),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			switch named := cmd.Flags().Changed("project"); {
			case len(rooms) == 0:
				return cli.Usagef("--room: name at least one room in which the grant works")
			case named && archive:
				return cli.Usagef("--archive excludes --project")
			case named && opts.Project == "": // an unset variable must not grant the default project
				return cli.Usagef("--project: must not be empty")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return addGrants(cmd.Context(), opts, args[0], rooms, archive)
		},
	}
	cmd.Flags().StringArrayVar(&rooms, "room", nil, "a room in which the grant works (repeatable)")
	cmd.Flags().BoolVar(&archive, "archive", false, "grant the archive instead of a project")
	_ = cmd.RegisterFlagCompletionFunc("room", opts.CompleteRooms())
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return grantsTarget(opts, args[0], rooms, archive) })
	return cmd
}

func newGrants(ctx context.Context, o *cli.Options, agent string, rooms []string, archive bool) (c *cli.Client, body shape.NewRoomGrants, err error) {
	c, id, err := o.Find(ctx, cli.KindRoomAgent, agent)
	if err != nil {
		return nil, body, err
	}
	ids, err := c.FindAll(ctx, cli.KindRoom, rooms)
	if err != nil {
		return nil, body, err
	}
	body = shape.NewRoomGrants{AgentID: shape.UUID(id), RoomIDs: shape.UUIDs(ids), Archive: archive}
	if !archive {
		s := o.Scope(ctx)
		if err := s.Err(); err != nil {
			return nil, body, err
		}
		body.Project = s.Slug
	}
	return c, body, nil
}

func addGrants(ctx context.Context, o *cli.Options, agent string, rooms []string, archive bool) error {
	c, body, err := newGrants(ctx, o, agent, rooms, archive)
	if err != nil {
		return err
	}
	var grants []cli.Record[shape.RoomGrant]
	if err := c.Post(ctx, "/room-grants", body, &grants); err != nil {
		return err
	}
	return o.Print(cli.Doc("grants", grants), func() error {
		for _, g := range grants {
			o.Out.Text("%s can read %s in %s (grant %s)", g.V.Agent.Name, g.V.Target(), cli.OneLine(g.V.RoomName()), g.V.ID)
		}
		o.Out.Say("Members of these rooms can learn whatever the agent can read, and so can those of a bridged channel. " +
			"A connected MCP host must reconnect to see new tools.")
		return nil
	})
}

func newRoomGrantsListCommand(opts *cli.Options) *cobra.Command {
	var agent string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the grants of everything that you administer",
		Example: `  signalbox roomagents grants list
  signalbox roomagents grants list --agent build-bot --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.RoomGrant]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.RoomGrant], error) {
				c := opts.Client()
				var query shape.RoomGrantsQuery
				var err error
				if query.Agent, err = c.FindOptional(cmd.Context(), cli.KindRoomAgent, agent); err != nil {
					return nil, err
				}
				return cli.FetchAll[shape.RoomGrant](cmd.Context(), c, "/room-grants", bind.Values(query))
			},
			Header: []string{"AGENT", "READS", "ROOM", "BY", "ID"},
			Row: func(g shape.RoomGrant) []string {
				return []string{g.Agent.Name, g.Target(), g.RoomName(), cmp.Or(cli.Text(g.CreatedByName), g.CreatedBy), g.ID}
			},
		}),
	}
	cli.NameVar(cmd, &agent, "agent", "only the grants of this agent", completeRoomAgents(opts))
	return cmd
}
