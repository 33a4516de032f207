package commands

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/input"
	"signalbox/appliance/room"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newRoomAgentsCommand(opts *options) *cobra.Command {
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
		newRoomAgentsRunCommand(opts), newRoomGrantsCommand(opts))
	return cmd
}

func newRoomAgentsListCommand(opts *options) *cobra.Command {
	var room string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List agents with their status, and why any would not respond",
		Long: `List agents with their current status, overall or in one room (--room): who may address each, and who can reach it right now.
If that is not everybody, the reason is printed on stderr: the agent is offline, is in no room, has no connection that covers
the room, or is owner-only.`,
		Example: `  signalbox roomagents list
  signalbox roomagents list --room plaza --json`,
		RunE: runList(opts, listing[shape.RoomAgent]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.RoomAgent], error) {
				c := opts.newClient()
				var query shape.RoomAgentsQuery
				var err error
				if query.Room, err = c.findOptional(cmd.Context(), kindRoom, room); err != nil {
					return nil, err
				}
				return fetchAll[shape.RoomAgent](cmd.Context(), c, "/room-agents", bind.Values(query))
			},
			show: func(agents []shape.RoomAgent) error {
				rows := make([][]string, 0, len(agents))
				for _, a := range agents {
					rows = append(rows, []string{a.Name, a.Status, dash(nameOf(a.Owner)), whoWord(a.Addressable), whoWord(a.ReactsTo),
						itoa(a.Connections), a.ID})
				}
				if err := opts.out.table([]string{"NAME", "STATUS", "OWNER", "ADDRESSABLE BY", "REACHED BY", "CONNECTIONS", "ID"}, rows); err != nil {
					return err
				}
				for _, a := range agents {
					opts.adviseDeaf(a.Name, a.Deaf)
					opts.warnOfPolicy(a.Name, a.PolicyWarnings...)
				}
				return nil
			},
		}),
	}
	cmd.Flags().StringVar(&room, "room", "", "the agents of this room, and their status in it")
	_ = cmd.RegisterFlagCompletionFunc("room", opts.completeRooms())
	return cmd
}

func newRoomAgentsShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show AGENT",
		Short: "Show an agent and its status in each of its rooms",
		Example: `  signalbox roomagents show build-bot
  signalbox roomagents show 0193 --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: firstArg(opts.completeRoomAgents()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.clientAnd(cmd.Context(), kindRoomAgent, args[0])
			if err != nil {
				return err
			}
			var a record[shape.RoomAgentDetail]
			if err := c.get(cmd.Context(), apiPath("room-agents", id), nil, &a); err != nil {
				return err
			}
			return opts.print(newDoc("room_agent", a), func() error { return opts.showRoomAgent(a.V) })
		},
	}
}

func (o *options) showRoomAgent(a shape.RoomAgentDetail) error {
	err := o.out.facts(
		[2]string{"name", a.Name}, [2]string{"display name", text(a.DisplayName)}, [2]string{"id", a.ID},
		[2]string{"description", a.Description}, [2]string{"owner", nameOf(a.Owner)}, [2]string{"status", a.Status},
		[2]string{"connections", itoa(a.Connections)}, [2]string{"addressable by", a.Addressable},
		[2]string{"type", text(a.Type)}, [2]string{"connection model", a.ConnectionModel},
		[2]string{"commands", fmt.Sprintf("reset %s, compact %s, interrupt %s", a.Commands.Reset, a.Commands.Compact, a.Commands.Interrupt)},
		[2]string{"key set", o.out.when(&a.KeySetAt)}, [2]string{"created", o.out.when(&a.CreatedAt)})
	if err != nil {
		return err
	}
	o.showPeerNotes(a.Notes)
	if len(a.Rooms) > 0 {
		o.out.text("")
		rows := make([][]string, 0, len(a.Rooms))
		for _, r := range a.Rooms {
			rows = append(rows, []string{r.Name, dash(text(r.Alias)), r.Status, yesNo(r.Listening), whoWord(r.ReactsTo), r.ID})
		}
		if err := o.out.table([]string{"ROOM", "ALIAS", "STATUS", "HEARS JOINS", "REACHED BY", "ID"}, rows); err != nil {
			return err
		}
	}
	o.adviseDeaf(a.Name, a.Deaf)
	o.warnOfPolicy(a.Name, a.PolicyWarnings...)
	for _, r := range a.Rooms {
		for _, d := range r.Deaf {
			if !mentions(a.Deaf, d.Code) {
				o.out.say("%s in %s: %s", oneLine(a.Name), oneLine(r.Name), oneLine(d.Text))
			}
		}
	}
	return nil
}

func mentions(reasons []shape.DeafReason, code string) bool {
	for _, r := range reasons {
		if r.Code == code {
			return true
		}
	}
	return false
}

func newRoomAgentsDeleteCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "delete AGENT",
		Short: "Delete an agent with its key, memberships and pending events",
		Long: `Delete an agent. Its key stops working immediately, its connections close, and its memberships and pending events are
removed. Its messages stay in the rooms, and its name can be reused.`,
		Example: `  signalbox roomagents delete build-bot --yes
  signalbox roomagents delete 0193 --yes --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: firstArg(opts.completeRoomAgents()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.clientAnd(cmd.Context(), kindRoomAgent, args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Delete room agent %s? This cannot be undone.", args[0])); err != nil {
				return err
			}
			if err := c.do(cmd.Context(), http.MethodDelete, apiPath("room-agents", id), nil, nil, nil); err != nil {
				return err
			}
			return opts.print(newDoc("room_agent_id", id).with("deleted", true), opts.out.line("room agent %s deleted", id))
		},
	}
	confirm.add(cmd)
	return cmd
}

func newRoomAgentsPolicyCommand(opts *options) *cobra.Command {
	var (
		open, ownerOnly bool
		file            string
		confirm         confirmation
	)
	cmd := &cobra.Command{
		Use:   "policy AGENT",
		Short: "Show or set who may address an agent",
		Long: `Show or set who may address an agent. A new agent responds only to its owner; --open lets everybody address it, --owner-only
reverts that, and --file sets rules.

A policy is {"rules": […]}. A rule has rooms, room_groups, users and agents, each "*" or a list of ids (default "*"), owner
(the agent's owner) and owner_agents (agents of the same owner), both false by default. A sender is allowed when a rule
matches room and group, and the list of the sender's kind or an owner field. An empty list of rules allows everybody. Without a flag the
policy is shown; --file takes what that prints with --json, too.

So {"owner": true} alone allows everybody: add "users": [] and "agents": []. Such rules get a warning. So does a file that holds
only null, which opens the agent; on a terminal you are asked first.`,
		Example: `  signalbox roomagents policy build-bot
  signalbox roomagents policy build-bot --open
  signalbox roomagents policy build-bot --file policy.json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: firstArg(opts.completeRoomAgents()),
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
				return usagef("--open, --owner-only and --file exclude each other: an agent has one policy")
			case open:
				rules = json.RawMessage("null")
			case ownerOnly:
				rules = json.RawMessage(`{"rules":[{"users":[],"agents":[],"owner":true}]}`)
			case file != "":
				var err error
				if rules, err = opts.readPolicy(file); err != nil {
					return err
				}
			default:
				change = false
			}
			c, id, err := opts.clientAnd(cmd.Context(), kindRoomAgent, args[0])
			if err != nil {
				return err
			}
			if file != "" && strings.TrimSpace(string(rules)) == "null" {
				opts.warnOfPolicy(args[0], room.NullPolicyWarning)
				if err := confirm.askIfAttended(opts, file == "-" || file == "/dev/stdin", "Open "+args[0]+" to everybody?"); err != nil {
					return err
				}
			}
			path := apiPath("room-agents", id, "policy")
			var p record[shape.AgentPolicy]
			if change {
				err = c.do(cmd.Context(), http.MethodPut, path, nil, shape.SetAgentPolicy{Policy: rules}, &p)
			} else {
				err = c.get(cmd.Context(), path, nil, &p)
			}
			if err != nil {
				return err
			}
			return opts.showAddressing(args[0], p)
		},
	}
	cmd.Flags().BoolVar(&open, "open", false, "let everybody address it")
	cmd.Flags().BoolVar(&ownerOnly, "owner-only", false, "let only its owner address it")
	cmd.Flags().StringVar(&file, "file", "", "JSON file with the rules; - is stdin")
	confirm.add(cmd)
	return cmd
}

func (o *options) showAddressing(name string, p record[shape.AgentPolicy]) error {
	defer o.warnOfPolicy(name, p.V.PolicyWarnings...)
	return o.print(newDoc("policy", p), func() error {
		o.out.text("%s is addressable by: %s", oneLine(name), p.V.Addressable)
		if p.V.OpenCommand != nil {
			o.out.say("open it to everybody with: %s", *p.V.OpenCommand)
		}
		if p.V.Addressable == "some" || len(p.V.PolicyWarnings) > 0 {
			o.out.text("%s", printable(string(p.V.Policy.Raw)))
		}
		return nil
	})
}

func (o *options) warnOfPolicy(agent string, warnings ...string) {
	for _, w := range warnings {
		o.out.say("warning: %s: %s", oneLine(agent), oneLine(w))
	}
}

// readPolicy reads a policy by itself, or as --json prints it: two levels down under "policy".
func (o *options) readPolicy(path string) (json.RawMessage, error) {
	text, err := o.readText("--file", path, maxTextFile)
	if err != nil {
		return nil, err
	}
	policy, err := input.JSON([]byte(text))
	if err != nil {
		return nil, usagef("--file: %s %w", path, err)
	}
	for range 2 {
		var outer map[string]json.RawMessage
		if json.Unmarshal(policy, &outer) == nil && outer["policy"] != nil && outer["rules"] == nil {
			policy = outer["policy"]
		}
	}
	return policy, nil
}
