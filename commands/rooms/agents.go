package rooms

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/input"
	"signalbox/appliance/room"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewAgentsCommand builds `signalbox roomagents`.
func NewAgentsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "roomagents",
		Short: "Manage room agents, their keys and who may address them",
		Long: `Manage room agents, their keys and who may address them. AGENT is a name, an id or a unique id prefix.
For task queue agents, see signalbox agents.`,
		Example: `  signalbox roomagents register build-bot --out build-bot.env
  signalbox roomagents policy build-bot --open
  signalbox roomagents list --room plaza`,
	}
	cmd.AddCommand(newRoomAgentsRegisterCommand(opts), newRoomAgentsRotateCommand(opts), newRoomAgentsListCommand(opts),
		newRoomAgentsShowCommand(opts), newRoomAgentsDeleteCommand(opts), newRoomAgentsPolicyCommand(opts), newRoomAgentsKeysCommand(opts),
		newRoomAgentsRunCommand(opts), newRoomGrantsCommand(opts), newRoomAgentsWatchCommand(opts), newRoomAgentsAskCommand(opts),
		newRoomAgentsApproversCommand(opts))
	return cmd
}

func newRoomAgentsListCommand(opts *cli.Options) *cobra.Command {
	var room string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List agents with their status, and why any would not respond",
		Long: `List agents with their current status, overall or in one room (--room): who may address each, and who can reach it right now.
If that is not everybody, the reason is printed on stderr: the agent is offline, is in no room, has no connection that covers
the room, or is owner-only.`,
		Example: `  signalbox roomagents list
  signalbox roomagents list --room plaza --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.RoomAgent]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.RoomAgent], error) {
				c := opts.Client()
				var query shape.RoomAgentsQuery
				var err error
				if query.Room, err = c.FindOptional(cmd.Context(), cli.KindRoom, room); err != nil {
					return nil, err
				}
				return cli.FetchAll[shape.RoomAgent](cmd.Context(), c, "/room-agents", bind.Values(query))
			},
			Show: func(agents []shape.RoomAgent) error {
				rows := make([][]string, 0, len(agents))
				for _, a := range agents {
					rows = append(rows, []string{a.Name, a.Status, cli.Dash(nameOf(a.Owner)), addressableBy(whoWord(a.Addressable), a.ExceptGuests),
						whoWord(a.ReactsTo), cli.Itoa(a.Connections), a.ID})
				}
				if err := opts.Out.Table([]string{"NAME", "STATUS", "OWNER", "ADDRESSABLE BY", "REACHED BY", "CONNECTIONS", "ID"}, rows); err != nil {
					return err
				}
				for _, a := range agents {
					adviseDeaf(opts, a.Name, a.Deaf)
					warnOfPolicy(opts, a.Name, a.PolicyWarnings...)
				}
				return nil
			},
		}),
	}
	cli.NameVar(cmd, &room, "room", "the agents of this room, and their status in it", opts.CompleteRooms())
	return cmd
}

func newRoomAgentsShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show AGENT",
		Short: "Show an agent and its status in each of its rooms",
		Example: `  signalbox roomagents show build-bot
  signalbox roomagents show 0193 --json`,
		ValidArgsFunction: cli.CompleteEach(completeRoomAgents(opts)),
		RunE: cli.RunOn(opts, findAgent, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			var a cli.Record[shape.RoomAgentDetail]
			if err := c.Get(ctx, cli.APIPath("room-agents", id), nil, &a); err != nil {
				return err
			}
			return opts.Print(cli.Doc("room_agent", a), func() error { return showRoomAgent(opts, a.V) })
		}),
	}
}

func showRoomAgent(o *cli.Options, a shape.RoomAgentDetail) error {
	err := o.Out.Facts(
		[2]string{"name", a.Name}, [2]string{"display name", cli.Text(a.DisplayName)}, [2]string{"id", a.ID},
		[2]string{"description", a.Description}, [2]string{"owner", nameOf(a.Owner)}, [2]string{"status", a.Status},
		[2]string{"connections", cli.Itoa(a.Connections)}, [2]string{"addressable by", addressableBy(a.Addressable, a.ExceptGuests)},
		[2]string{"type", cli.Text(a.Type)}, [2]string{"connection model", a.ConnectionModel}, [2]string{"watched", cli.YesNo(a.Watched)},
		[2]string{"commands", fmt.Sprintf("reset %s, compact %s, interrupt %s", a.Commands.Reset, a.Commands.Compact, a.Commands.Interrupt)},
		[2]string{"key set", o.Out.When(&a.KeySetAt)}, [2]string{"created", o.Out.When(&a.CreatedAt)})
	if err != nil {
		return err
	}
	o.ShowPeerNotes(a.Notes)
	rows := make([][]string, 0, len(a.Rooms))
	for _, r := range a.Rooms {
		rows = append(rows, []string{r.Name, cli.Dash(cli.Text(r.Alias)), r.Status, cli.YesNo(r.Listening), whoWord(r.ReactsTo), r.ID})
	}
	if err := o.Out.Section([]string{"ROOM", "ALIAS", "STATUS", "HEARS JOINS", "REACHED BY", "ID"}, rows); err != nil {
		return err
	}
	for _, f := range a.Failures {
		o.Out.Text("")
		o.Out.Text("Last failed run in %s, %s: %s", cli.OneLine(f.RoomName), o.Out.Relative(&f.At), f.Reason)
		for line := range strings.SplitSeq(f.Detail, "\n") {
			o.Out.Text("  %s", cli.OneLine(line))
		}
	}
	adviseDeaf(o, a.Name, a.Deaf)
	warnOfPolicy(o, a.Name, a.PolicyWarnings...)
	for _, r := range a.Rooms {
		for _, d := range r.Deaf {
			if !mentions(a.Deaf, d.Code) {
				o.Out.Say("%s in %s: %s", cli.OneLine(a.Name), cli.OneLine(r.Name), cli.OneLine(d.Text))
			}
		}
	}
	return nil
}

func mentions(reasons []shape.DeafReason, code string) bool {
	return slices.ContainsFunc(reasons, func(r shape.DeafReason) bool { return r.Code == code })
}

func newRoomAgentsWatchCommand(opts *cli.Options) *cobra.Command {
	var off bool
	cmd := &cobra.Command{
		Use:   "watch AGENT",
		Short: "Turn alerts for an offline agent on or off",
		Long: `Turn alerts for an offline agent on, or with --off turn them off. By default, an agent is watched if it has had a runner
or its model is always_on.`,
		Example: `  signalbox roomagents watch build-bot
  signalbox roomagents watch build-bot --off`,
		ValidArgsFunction: cli.CompleteEach(completeRoomAgents(opts)),
		RunE: cli.RunOn(opts, findAgent, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			var a cli.Record[shape.RoomAgentDetail]
			if err := c.Do(ctx, http.MethodPatch, cli.APIPath("room-agents", id), nil, shape.RoomAgentPatch{Watched: !off}, &a); err != nil {
				return err
			}
			return opts.Print(cli.Doc("room_agent", a), opts.Out.Line("%s is watched: %s", cli.OneLine(a.V.Name), cli.YesNo(a.V.Watched)))
		}),
	}
	cmd.Flags().BoolVar(&off, "off", false, "stop watching it")
	return cmd
}

func newRoomAgentsDeleteCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "delete AGENT",
		Short: "Delete an agent with its key, memberships and pending events",
		Long: `Delete an agent. Its key stops working immediately, its connections close, and its memberships and pending events are
removed. Its messages stay in the rooms, and its name can be reused.`,
		Example: `  signalbox roomagents delete build-bot --yes
  signalbox roomagents delete 0193 --yes --json`,
		ValidArgsFunction: cli.CompleteEach(completeRoomAgents(opts)),
		RunE: cli.RunOn(opts, findAgent, func(ctx context.Context, c *cli.Client, id string, args []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Delete room agent %s? This cannot be undone.", args[0])); err != nil {
				return err
			}
			if err := c.Do(ctx, http.MethodDelete, cli.APIPath("room-agents", id), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("room_agent_id", id).With("deleted", true), opts.Out.Line("room agent %s deleted", id))
		}),
	}
	confirm.Add(cmd)
	return cmd
}

func newRoomAgentsPolicyCommand(opts *cli.Options) *cobra.Command {
	var (
		open, ownerOnly bool
		file            string
		confirm         cli.Confirmation
	)
	cmd := &cobra.Command{
		Use:   "policy AGENT",
		Short: "Show or set who may address an agent",
		Long: `Show or set who may address an agent. A new agent responds only to its owner; --open lets everybody except guests address it,
--owner-only reverts that, and --file sets rules.

A policy is {"rules": […]}. A rule has rooms, room_groups, users and agents, each "*" or a list of ids (default "*"), owner
(the agent's owner) and owner_agents (agents of the same owner), both false by default. A sender is allowed when a rule
matches room and group, and the list of the sender's kind or an owner field. With "guests": false, "*" does not match guests.
An empty list of rules allows everybody. Without a flag the policy is shown; --file takes what that prints with --json, too.

So {"owner": true} alone allows everybody: add "users": [] and "agents": []. Such rules get a warning. So does a file that holds
only null, which opens the agent; on a terminal you are asked first.`,
		Example: `  signalbox roomagents policy build-bot
  signalbox roomagents policy build-bot --open
  signalbox roomagents policy build-bot --file policy.json`,
		ValidArgsFunction: cli.CompleteEach(completeRoomAgents(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var rules json.RawMessage
			change := true
			ways := 0
			for _, flag := range []string{"open", "owner-only", "file"} {
				if cmd.Flags().Changed(flag) {
					ways++
				}
			}
			switch {
			case ways > 1:
				return cli.Usagef("--open, --owner-only and --file exclude each other: an agent has one policy")
			case open:
				var err error
				if rules, err = json.Marshal(room.OpenPolicy()); err != nil {
					return err
				}
			case ownerOnly:
				rules = json.RawMessage(`{"rules":[{"users":[],"agents":[],"owner":true}]}`)
			case file != "":
				var err error
				if rules, err = readPolicy(opts, file); err != nil {
					return err
				}
			default:
				change = false
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoomAgent, args[0])
			if err != nil {
				return err
			}
			if file != "" && strings.TrimSpace(string(rules)) == "null" {
				warnOfPolicy(opts, args[0], room.NullPolicyWarning)
				if err := confirm.AskIfAttended(opts, file == "-" || file == "/dev/stdin", "Open "+args[0]+" to everybody?"); err != nil {
					return err
				}
			}
			path := cli.APIPath("room-agents", id, "policy")
			var p cli.Record[shape.AgentPolicy]
			if change {
				err = c.Do(cmd.Context(), http.MethodPut, path, nil, shape.SetAgentPolicy{Policy: rules}, &p)
			} else {
				err = c.Get(cmd.Context(), path, nil, &p)
			}
			if err != nil {
				return err
			}
			return showAddressing(opts, args[0], p)
		},
	}
	cmd.Flags().BoolVar(&open, "open", false, "let everybody except guests address it")
	cmd.Flags().BoolVar(&ownerOnly, "owner-only", false, "let only its owner address it")
	cmd.Flags().StringVar(&file, "file", "", "JSON file with the rules; - is stdin")
	confirm.Add(cmd)
	return cmd
}

func showAddressing(o *cli.Options, name string, p cli.Record[shape.AgentPolicy]) error {
	defer warnOfPolicy(o, name, p.V.PolicyWarnings...)
	return o.Print(cli.Doc("policy", p), func() error {
		o.Out.Text("%s is addressable by: %s", cli.OneLine(name), addressableBy(p.V.Addressable, p.V.ExceptGuests))
		if p.V.OpenCommand != nil {
			o.Out.Say("open it to everybody with: %s", *p.V.OpenCommand)
		}
		if p.V.Addressable == "some" || len(p.V.PolicyWarnings) > 0 {
			o.Out.Text("%s", cli.Printable(string(p.V.Policy.Raw)))
		}
		return nil
	})
}

func addressableBy(who string, exceptGuests bool) string {
	if exceptGuests {
		return who + " except guests"
	}
	return who
}

func warnOfPolicy(o *cli.Options, agent string, warnings ...string) {
	for _, w := range warnings {
		o.Out.Say("warning: %s: %s", cli.OneLine(agent), cli.OneLine(w))
	}
}

// readPolicy reads a policy by itself, or as --json prints it: two levels down under "policy".
func readPolicy(o *cli.Options, path string) (json.RawMessage, error) {
	text, err := o.ReadText("--file", path, cli.MaxTextFile)
	if err != nil {
		return nil, err
	}
	policy, err := input.JSON([]byte(text))
	if err != nil {
		return nil, cli.Usagef("--file: %s %w", path, err)
	}
	for range 2 {
		var outer map[string]json.RawMessage
		if json.Unmarshal(policy, &outer) == nil && outer["policy"] != nil && outer["rules"] == nil {
			policy = outer["policy"]
		}
	}
	return policy, nil
}
