package rooms

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newRoomsInviteCommand(opts *cli.Options) *cobra.Command {
	var (
		people    []string
		alias     string
		listening bool
		manager   bool
	)
	cmd := &cobra.Command{
		Use:   "invite ROOM [AGENT…]",
		Short: "Add agents and users to a room",
		Long: `Add agents and users to a room. Existing members are unchanged, except for what the flags set.

An agent receives the messages posted after it joins. Its own policy decides who may address it.`,
		Example: `  signalbox rooms invite plaza build-bot review-bot
  signalbox rooms invite plaza review-bot --alias rb --listening
  signalbox rooms invite plaza --person ben@example.com --manager`,
		ValidArgsFunction: roomThen(opts, completeRoomAgents(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			agents := args[1:]
			switch {
			case len(agents)+len(people) == 0:
				return cli.Usagef("nobody to invite: name agents, or users with --person")
			case alias != "" && len(agents) != 1:
				return cli.Usagef("--alias: is for one agent")
			case manager && len(people) == 0:
				return cli.Usagef("--manager: is for users; name them with --person")
			case listening && len(agents) == 0:
				return cli.Usagef("--listening: is for agents")
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
			if err != nil {
				return err
			}
			agentIDs, err := c.FindAll(cmd.Context(), cli.KindRoomAgent, agents)
			if fault.Is(err, fault.NotFound) {
				return cli.WithHint(err, "name a user with --person, or invite a new one with `signalbox invitations create EMAIL`; "+
					"`signalbox roomagents register NAME` adds an agent")
			}
			if err != nil {
				return err
			}
			personIDs, err := c.FindAll(cmd.Context(), cli.KindPerson, people)
			if err != nil {
				return err
			}
			if len(agentIDs) > 0 {
				body := shape.AddRoomAgents{AgentIDs: shape.UUIDs(agentIDs), Alias: optional.Of(alias),
					Listening: cli.IfChanged(cmd, "listening", listening)}
				if err := c.Post(cmd.Context(), cli.APIPath("rooms", id, "agents"), body, nil); err != nil {
					return blameArchive(cmd.Context(), c, err, id, args[0])
				}
			}
			if len(personIDs) > 0 {
				body := shape.AddRoomUsers{PersonIDs: shape.UUIDs(personIDs), Manager: manager}
				if err := c.Post(cmd.Context(), cli.APIPath("rooms", id, "people"), body, nil); err != nil {
					return blameArchive(cmd.Context(), c, err, id, args[0])
				}
			}
			return showRoomOf(cmd.Context(), opts, c, id)
		},
	}
	cmd.Flags().StringArrayVar(&people, "person", nil, "user: email, name, id or unique id prefix; repeatable")
	cmd.Flags().StringVar(&alias, "alias", "", "another name to mention the agent by in this room")
	cmd.Flags().BoolVar(&listening, "listening", false, "notify the agents when somebody joins")
	cmd.Flags().BoolVar(&manager, "manager", false, "let the users manage the room's members")
	_ = cmd.RegisterFlagCompletionFunc("person", opts.CompletePeople())
	return cmd
}

// showRoomOf reads a room and shows it.
func showRoomOf(ctx context.Context, o *cli.Options, c *cli.Client, id string) error {
	var r cli.Record[shape.RoomDetail]
	if err := c.Get(ctx, cli.APIPath("rooms", id), nil, &r); err != nil {
		return err
	}
	return showRoom(o, r)
}

func newRoomsRemoveCommand(opts *cli.Options) *cobra.Command {
	var people []string
	cmd := &cobra.Command{
		Use:   "remove ROOM [AGENT…]",
		Short: "Remove agents and users from a room",
		Long: `Remove agents and users from a room. An agent loses its claims on the room and its pending events from it; no gap is
reported. Their messages stay in the room's history.`,
		Example: `  signalbox rooms remove plaza build-bot
  signalbox rooms remove plaza --person ben@example.com --json`,
		ValidArgsFunction: roomThen(opts, completeRoomAgents(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && len(people) == 0 {
				return cli.Usagef("nobody to remove: name agents, or users with --person")
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
			if err != nil {
				return err
			}
			agentIDs, err := c.FindAll(cmd.Context(), cli.KindRoomAgent, args[1:])
			if err != nil {
				return err
			}
			personIDs, err := c.FindAll(cmd.Context(), cli.KindPerson, people)
			if err != nil {
				return err
			}
			for _, a := range agentIDs {
				if err := c.Do(cmd.Context(), http.MethodDelete, cli.APIPath("rooms", id, "agents", a), nil, nil, nil); err != nil {
					return err
				}
			}
			for _, p := range personIDs {
				if err := c.Do(cmd.Context(), http.MethodDelete, cli.APIPath("rooms", id, "people", p), nil, nil, nil); err != nil {
					return err
				}
			}
			var r cli.Record[shape.RoomDetail]
			if err := c.Get(cmd.Context(), cli.APIPath("rooms", id), nil, &r); err != nil {
				return err
			}
			if len(personIDs) > 0 {
				opts.Warn(r.V.Bridge.RemovalWarnings())
			}
			return showRoom(opts, r)
		},
	}
	cmd.Flags().StringArrayVar(&people, "person", nil, "user: email, name, id or unique id prefix; repeatable")
	_ = cmd.RegisterFlagCompletionFunc("person", opts.CompletePeople())
	return cmd
}

func newRoomsPolicyCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "policy ROOM",
		Short: "Show who may address whom in a room",
		Long: `Show which members of a room may address each of its agents, according to the agents' policies. Messages from other senders
are still delivered but not marked as addressed, so an agent that only acts when addressed ignores them.`,
		Example: `  signalbox rooms policy plaza
  signalbox rooms policy plaza --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunOn(opts, findRoom, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			var answer struct {
				Agents []cli.Record[shape.RoomPolicy] `json:"agents"`
			}
			if err := c.Get(ctx, cli.APIPath("rooms", id, "policy"), nil, &answer); err != nil {
				return err
			}
			return opts.Print(cli.Doc("room_id", id).With("agents", cli.NonNil(answer.Agents)), func() error {
				rows := make([][]string, 0, len(answer.Agents))
				var hints []string
				for _, a := range answer.Agents {
					var may, mayNot []string
					for _, s := range a.V.Senders {
						if s.Admitted {
							may = append(may, s.Name)
						} else {
							mayNot = append(mayNot, s.Name)
						}
					}
					rows = append(rows, []string{a.V.Name, a.V.Addressable, cli.Dash(strings.Join(may, ", ")), cli.Dash(strings.Join(mayNot, ", "))})
					if a.V.OpenCommand != nil {
						hints = append(hints, cli.OneLine(a.V.Name+" responds only to its owner; open it to everybody with: "+*a.V.OpenCommand))
					}
				}
				if err := opts.Out.Table([]string{"AGENT", "ADDRESSABLE BY", "MAY ADDRESS IT", "MAY NOT"}, rows); err != nil {
					return err
				}
				for _, h := range hints {
					opts.Out.Say("%s", h)
				}
				for _, a := range answer.Agents {
					warnOfPolicy(opts, a.V.Name, a.V.PolicyWarnings...)
				}
				return nil
			})
		}),
	}
}
