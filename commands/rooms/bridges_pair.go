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
	"signalbox/transport/chat/slack"
)

func newBridgesCreateCommand(opts *cli.Options) *cobra.Command {
	var (
		body        shape.NewBridge
		room        string
		credentials credentialFlags
		confirm     cli.Confirmation
	)
	kinds := []string{"matrix", "slack"}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a bridge and pair its first room",
		Long: `Create a bridge and pair its first room. It prints what the channel's members can then learn, and asks you to confirm.

Matrix needs an account of its own that is invited to an unencrypted room. Slack needs an app: see bridges manifest.
On a terminal you are asked for the tokens or the password. Tokens are stored encrypted and never shown again.`,
		Example: `  signalbox bridges create team --kind matrix --url https://matrix.example.com --user signalbox --room ops --channel '#ops:example.com'
  signalbox bridges create team --kind slack --token-file bot.token --app-token-file app.token --room ops --channel ops --yes`,
		PreRunE: func(*cobra.Command, []string) error {
			switch {
			case body.Kind == "":
				return cli.Usagef("--kind: choose matrix or slack")
			case body.Kind == "matrix" && body.URL == "":
				return cli.Usagef("--url: give the URL of the homeserver")
			case room == "":
				return cli.Usagef("--room: name the room to pair")
			case body.Channel == "":
				return cli.Usagef("--channel: name the Matrix room or Slack channel")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.Client()
			id, err := confirmPairing(cmd.Context(), opts, c, confirm, room, body.Channel)
			if err != nil {
				return err
			}
			body.Name, body.RoomID = args[0], shape.UUID(id)
			if body.BridgeCredentials, err = credentials.read(opts, body.Kind, true); err != nil {
				return err
			}
			if err := changeBridge(cmd.Context(), opts, c, http.MethodPost, "/bridges", body); err != nil {
				return err
			}
			opts.Out.Say("To address agents from the channel, each user links their chat account in the console, under Bridges.")
			return nil
		},
	}
	cli.OneOfVar(cmd, &body.Kind, "kind", kinds, "chat service: matrix or slack")
	cmd.Flags().StringVar(&body.URL, "url", "", "URL of the Matrix homeserver; for Slack, of an API other than the default")
	cli.NameVar(cmd, &room, "room", "the Signalbox room to pair", opts.CompleteRooms())
	cmd.Flags().StringVar(&body.Channel, "channel", "", "the Matrix room or Slack channel: name, id or link")
	credentials.add(cmd)
	confirm.Add(cmd)
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return bridgeTarget(opts, args[0], room) })
	return cmd
}

// confirmPairing returns the room's id. The preview is printed with --yes too, so that a script's log has it.
func confirmPairing(ctx context.Context, o *cli.Options, c *cli.Client, confirm cli.Confirmation, room, channel string) (string, error) {
	id, err := c.Find(ctx, cli.KindRoom, room)
	if err != nil {
		return "", err
	}
	var preview shape.BridgePreview
	if err := c.Get(ctx, cli.APIPath("rooms", id, "bridge-preview"), nil, &preview); err != nil {
		return "", err
	}
	for _, sentence := range preview.Sentences {
		o.Out.Say("%s", cli.OneLine(sentence))
	}
	o.Warn(preview.Warnings)
	return id, confirm.Ask(o, fmt.Sprintf("Pair %s with %s?", preview.Room.Name, channel))
}

func newBridgesPairCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "pair BRIDGE ROOM CHANNEL",
		Short: "Pair another room with a channel, or repair or move a broken pair",
		Example: `  signalbox bridges pair team releases '#releases:example.com'
  signalbox bridges pair team releases C024BE91L --yes --if-missing`,
	}
	confirm.Add(cmd)
	onBridge(opts, cmd, func(ctx context.Context, c *cli.Client, b bridgeRecord, args []string) error {
		room, err := confirmPairing(ctx, opts, c, confirm, args[0], args[1])
		if err != nil {
			return err
		}
		return changeBridge(ctx, opts, c, http.MethodPut, cli.APIPath("bridges", b.V.ID, "rooms", room), shape.NewBridgePair{Channel: args[1]})
	})
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return pairTarget(opts, args[0], args[1]) })
	return cmd
}

// pairOf is nil if the bridge does not have the room.
func pairOf(b shape.Bridge, roomID string) *shape.BridgePair {
	i := slices.IndexFunc(b.Pairs, func(p shape.BridgePair) bool { return p.Room.ID == roomID })
	if i < 0 {
		return nil
	}
	return &b.Pairs[i]
}

func newBridgesUnpairCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "unpair BRIDGE ROOM",
		Short: "Stop bridging a room; messages stay on both sides",
		Example: `  signalbox bridges unpair team releases
  signalbox bridges unpair team releases --yes`,
	}
	confirm.Add(cmd)
	return onBridge(opts, cmd, func(ctx context.Context, c *cli.Client, b bridgeRecord, args []string) error {
		room, err := c.Find(ctx, cli.KindRoom, args[0])
		if err != nil {
			return err
		}
		pair := pairOf(b.V, room)
		if pair == nil {
			return cli.NotFound("bridge %s is not paired with room %s", b.V.Name, args[0])
		}
		if pair.Broken {
			opts.Out.Say("To keep the backlog, move the pair instead: `signalbox bridges pair %s %s CHANNEL`", b.V.ID, room)
		}
		if err := confirm.Ask(opts, fmt.Sprintf("Unpair %s from %s?%s", pair.Room.Name, pair.Channel, unsent(pair.Waiting))); err != nil {
			return err
		}
		if err := c.Do(ctx, http.MethodDelete, cli.APIPath("bridges", b.V.ID, "rooms", room), nil, nil, nil); err != nil {
			return err
		}
		return opts.Print(cli.Doc("room_id", room).With("unpaired", true), opts.Out.Line("room %s unpaired", cli.OneLine(pair.Room.Name)))
	})
}

func newBridgesManifestCommand(opts *cli.Options) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "manifest",
		Short: "Print the manifest for a Slack app",
		Long: `Print the manifest for a Slack app. Paste it at api.slack.com/apps, under Create New App. Install the app for its
bot token, and generate an app-level token with the scope connections:write under Basic Information.`,
		Example: `  signalbox bridges manifest
  signalbox bridges manifest --name Staging`,
		RunE: func(*cobra.Command, []string) error {
			manifest := strings.TrimSpace(slack.Manifest(name))
			return opts.Print(cli.Doc("manifest", manifest), func() error { return opts.Out.WriteLine([]byte(manifest)) })
		},
	}
	cmd.Flags().StringVar(&name, "name", "Signalbox", "the app's name in Slack")
	return cmd
}
