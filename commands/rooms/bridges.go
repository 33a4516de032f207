package rooms

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

type bridgeRecord = cli.Record[shape.Bridge]

// NewBridgesCommand builds `signalbox bridges`.
func NewBridgesCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bridges",
		Short: "Pair rooms with Matrix rooms and Slack channels",
		Long: `Pair rooms with Matrix rooms and Slack channels.

A bridge is one account at a chat service, and can pair several rooms. BRIDGE is a name, an id or a unique id prefix.
Users link their own chat accounts in the console, under Bridges. See docs/bridges.md.`,
		Example: `  signalbox bridges create team --kind slack --room ops --channel ops
  signalbox bridges show team`,
	}
	cmd.AddCommand(newBridgesCreateCommand(opts), newBridgesManifestCommand(opts), newBridgesListCommand(opts), newBridgesShowCommand(opts),
		newBridgesPairCommand(opts), newBridgesUnpairCommand(opts), newBridgesUpdateCommand(opts), newBridgesDeleteCommand(opts),
		newBridgesEnableCommand(opts, "enable", "Resume a bridge and send its backlog"),
		newBridgesEnableCommand(opts, "disable", "Pause a bridge; messages wait on both sides"),
		newBridgesAllowCommand(opts), newBridgesUnlinkCommand(opts))
	return cmd
}

func findBridge(ctx context.Context, c *cli.Client, arg string) (bridgeRecord, error) {
	var all []bridgeRecord
	if err := c.Get(ctx, "/bridges", nil, &all); err != nil {
		return bridgeRecord{}, err
	}
	return cli.Pick("bridge", arg, all, func(b shape.Bridge) (id, name string) { return b.ID, b.Name })
}

// onBridge completes a command whose first argument is a bridge. run gets the other arguments.
func onBridge(o *cli.Options, cmd *cobra.Command, run func(context.Context, *cli.Client, bridgeRecord, []string) error) *cobra.Command {
	cmd.ValidArgsFunction = cli.CompleteEach(o.CompleteFrom("/bridges", func(r cli.Completable) (string, string) { return r.Name, r.Status }))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c := o.Client()
		b, err := findBridge(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		return run(cmd.Context(), c, b, args[1:])
	}
	return cmd
}

func newBridgesListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List bridges with their state and backlog",
		Example: `  signalbox bridges list
  signalbox bridges list --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Bridge]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Bridge], error) {
				return cli.FetchAll[shape.Bridge](cmd.Context(), opts.Client(), "/bridges", nil)
			},
			Header: []string{"NAME", "KIND", "STATE", "ROOMS", "WAITING", "ID"},
			Row: func(b shape.Bridge) []string {
				return []string{b.Name, b.Kind, b.Status, cli.Itoa(len(b.Pairs)), cli.Itoa(b.Waiting()), b.ID}
			},
		}),
	}
}

func newBridgesShowCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show BRIDGE",
		Short: "Show a bridge with its rooms, errors and linked accounts",
		Example: `  signalbox bridges show team
  signalbox bridges show team --json`,
	}
	return onBridge(opts, cmd, func(ctx context.Context, c *cli.Client, b bridgeRecord, _ []string) error {
		links, err := bridgeLinks(ctx, c, b.V.ID)
		if err != nil {
			return err
		}
		opts.Warn(b.V.Warnings)
		return opts.Print(cli.Doc("bridge", b).With("links", links), func() error {
			if err := showBridge(opts, b.V); err != nil {
				return err
			}
			var rows [][]string
			for _, l := range cli.Values(links) {
				rows = append(rows, []string{l.Account.ID, l.User.Name, opts.Out.When(l.LinkedAt)})
			}
			return opts.Out.Section([]string{"ACCOUNT", "USER", "LINKED"}, rows)
		})
	})
}

func bridgeLinks(ctx context.Context, c *cli.Client, id string) (links []cli.Record[shape.BridgeLink], err error) {
	err = c.Get(ctx, "/bridge-links", nil, &links)
	return slices.DeleteFunc(links, func(l cli.Record[shape.BridgeLink]) bool { return l.V.Bridge.ID != id }), err
}

func showBridge(o *cli.Options, b shape.Bridge) error {
	var agents []string
	for _, a := range b.Agents {
		agents = append(agents, a.Name)
	}
	err := o.Out.Facts([2]string{"name", b.Name}, [2]string{"id", b.ID}, [2]string{"kind", b.Kind}, [2]string{"url", b.URL},
		[2]string{"account", b.Account.ID}, [2]string{"state", b.Status}, [2]string{"error", b.Error},
		[2]string{"failing since", o.Out.When(b.FailingSince)}, [2]string{"guests may address", strings.Join(agents, ", ")})
	if err != nil {
		return err
	}
	var rows [][]string
	for _, p := range b.Pairs {
		rows = append(rows, []string{p.Room.Name, p.Channel, cli.Itoa(p.Waiting), cli.Itoa(p.Rejected), cli.Dash(p.Error)})
		if p.Broken {
			command := "signalbox bridges pair " + b.ID + " " + p.Room.ID
			o.Out.Say("The pair of %s is broken. To move it to another channel with its backlog, run `%s CHANNEL`", cli.OneLine(p.Room.Name), command)
			o.Out.Say("If the channel was upgraded or the bridge's account was removed, invite the account, then run `%s %s`",
				command, cli.ShellQuote(cli.OneLine(p.ChannelID)))
		}
	}
	return o.Out.Section([]string{"ROOM", "CHANNEL", "WAITING", "REJECTED", "ERROR"}, rows)
}

// changeBridge sends a request whose response is a bridge, and prints that.
func changeBridge(ctx context.Context, o *cli.Options, c *cli.Client, method, path string, body any) error {
	var b bridgeRecord
	if err := c.Do(ctx, method, path, nil, body, &b); err != nil {
		return err
	}
	o.Warn(b.V.PairingWarnings())
	return o.Print(cli.Doc("bridge", b), func() error { return showBridge(o, b.V) })
}

func newBridgesEnableCommand(opts *cli.Options, verb, short string) *cobra.Command {
	example := "  signalbox bridges " + verb + " team"
	cmd := &cobra.Command{Use: verb + " BRIDGE", Short: short, Example: example + "\n" + example + " --json"}
	return onBridge(opts, cmd, func(ctx context.Context, c *cli.Client, b bridgeRecord, _ []string) error {
		return changeBridge(ctx, opts, c, http.MethodPatch, cli.APIPath("bridges", b.V.ID), shape.BridgePatch{Enabled: new(verb == "enable")})
	})
}

func newBridgesDeleteCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "delete BRIDGE",
		Short: "Delete a bridge with its tokens, pairs and linked accounts",
		Example: `  signalbox bridges delete team
  signalbox bridges delete team --yes`,
	}
	confirm.Add(cmd)
	return onBridge(opts, cmd, func(ctx context.Context, c *cli.Client, b bridgeRecord, _ []string) error {
		question := fmt.Sprintf("Delete bridge %s with its pairs and linked accounts?%s", b.V.Name, unsent(b.V.Waiting()))
		if err := confirm.Ask(opts, question); err != nil {
			return err
		}
		if err := c.Do(ctx, http.MethodDelete, cli.APIPath("bridges", b.V.ID), nil, nil, nil); err != nil {
			return err
		}
		opts.Out.Say("Its tokens stay valid until you revoke them at the chat service.")
		return opts.Print(cli.Doc("bridge_id", b.V.ID).With("deleted", true), opts.Out.Line("bridge %s deleted", b.V.Name))
	})
}

func unsent(waiting int) string {
	if waiting == 0 {
		return ""
	}
	return fmt.Sprintf(" Its backlog of %d will not be sent.", waiting)
}

func newBridgesAllowCommand(opts *cli.Options) *cobra.Command {
	var revoke bool
	cmd := &cobra.Command{
		Use:   "allow BRIDGE AGENT",
		Short: "Let people without a linked account address an agent",
		Long: `Let everyone in the bridge's channels start the agent's runs and send it commands, in the paired rooms that it is in.
They can learn whatever it can read. You must own the agent or be an admin, and its policy applies too.`,
		Example: `  signalbox bridges allow team triage
  signalbox bridges allow team triage --revoke`,
	}
	cmd.Flags().BoolVar(&revoke, "revoke", false, "allow only linked users again")
	return onBridge(opts, cmd, func(ctx context.Context, c *cli.Client, b bridgeRecord, args []string) error {
		agent, err := c.Find(ctx, cli.KindRoomAgent, args[0])
		if err != nil {
			return err
		}
		method, who := http.MethodPut, "unlinked people"
		warning := "\nthrough its answers they can reach other agents in its rooms that accept its mentions; " +
			"prevent that with: signalbox roomagents policy OTHER --owner-only"
		if revoke {
			method, who = http.MethodDelete, "only linked users"
			warning = ""
		}
		if err := c.Do(ctx, method, cli.APIPath("bridges", b.V.ID, "agents", agent), nil, nil, nil); err != nil {
			return err
		}
		return opts.Print(cli.Doc("bridge_id", b.V.ID).With("agent_id", agent).With("allowed", !revoke),
			opts.Out.Line("%s on %s may address %s, within its policy%s", who, b.V.Name, args[0], warning))
	})
}

func newBridgesUnlinkCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unlink BRIDGE ACCOUNT",
		Short: "Unlink a chat account from its user",
		Example: `  signalbox bridges unlink team @ada:example.com
  signalbox bridges unlink team U024BE7LH --json`,
	}
	return onBridge(opts, cmd, func(ctx context.Context, c *cli.Client, b bridgeRecord, args []string) error {
		links, err := bridgeLinks(ctx, c, b.V.ID)
		if err != nil {
			return err
		}
		link, err := cli.Pick("linked account", args[0], links, func(l shape.BridgeLink) (id, name string) { return l.ID, l.Account.ID })
		if err != nil {
			return err
		}
		if err := c.Do(ctx, http.MethodDelete, cli.APIPath("bridge-links", link.V.ID), nil, nil, nil); err != nil {
			return err
		}
		return opts.Print(cli.Doc("link_id", link.V.ID).With("deleted", true), opts.Out.Line("%s is a guest again", cli.OneLine(link.V.Account.ID)))
	})
}

func bridgedTo(r shape.Room) string {
	if r.Bridge == nil {
		return ""
	}
	return r.Bridge.Channel + " (" + r.Bridge.Kind + ")"
}
