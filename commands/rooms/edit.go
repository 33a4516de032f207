package rooms

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newRoomsEditMessageCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "edit-message MESSAGE TEXT",
		Short: "Replace the text of your own message",
		Long: `Replace the text of your own message and erase the old text from the server. An edit addresses no agent.

MESSAGE is its id, or ROOM:POSITION as rooms tail shows it. TEXT "-" reads the text from stdin.`,
		Example: `  signalbox rooms edit-message plaza:12 'the token is in the vault'
  signalbox rooms edit-message plaza:12 'deploy finished' --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := messageText(opts, args[1])
			if err != nil {
				return err
			}
			c, path, err := messageToRevise(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			return reviseMessage(cmd.Context(), opts, c, http.MethodPatch, path, shape.MessagePatch{Body: text})
		},
	}
}

func newRoomsDeleteMessageCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "delete-message MESSAGE",
		Short: "Delete a message and its files",
		Long: `Delete a message and erase its text and files from the server. Its position and its replies stay.
Agents that already have it, existing backups and the history of a replica keep it.
If a bridge's chat service rejected the deletion, repeat the command to try again.

MESSAGE is its id, or ROOM:POSITION as rooms tail shows it.`,
		Example: `  signalbox rooms delete-message plaza:12
  signalbox rooms delete-message plaza:12 --yes --json`,
		RunE: cli.RunOn(opts, messageToRevise, func(ctx context.Context, c *cli.Client, path string, args []string) error {
			if err := confirm.Ask(opts, "Delete message "+args[0]+"? This cannot be undone."); err != nil {
				return err
			}
			return reviseMessage(ctx, opts, c, http.MethodDelete, path, nil)
		}),
	}
	confirm.Add(cmd)
	return cmd
}

// messageText is the argument TEXT, or for "-" what stdin has.
func messageText(o *cli.Options, arg string) (string, error) {
	if arg != "-" {
		return arg, nil
	}
	piped, err := o.ReadText("TEXT", arg, cli.MaxTextFile)
	return strings.TrimRight(piped, "\r\n"), err
}

// messageToRevise finds a message and prints who keeps it anyway.
func messageToRevise(ctx context.Context, o *cli.Options, arg string) (c *cli.Client, path string, err error) {
	c = o.Client()
	id, err := FindItem(ctx, c, arg)
	if err != nil {
		return nil, "", err
	}
	var recipients shape.MessageRecipients
	if err := c.Get(ctx, cli.APIPath("room-messages", id, "recipients"), nil, &recipients); err != nil {
		return nil, "", err
	}
	for _, warning := range recipients.Warnings() {
		o.Out.Say("%s", cli.OneLine(warning))
	}
	return c, cli.APIPath("room-messages", id), nil
}

func reviseMessage(ctx context.Context, o *cli.Options, c *cli.Client, method, path string, body any) error {
	var done cli.Record[shape.RevisedMessage]
	if err := c.Do(ctx, method, path, nil, body, &done); err != nil {
		return err
	}
	o.Warn(done.V.Warnings())
	if !done.V.Erased {
		o.Out.Say("The old content is being erased in the background; repeat this command to see whether that is done.")
	}
	return o.Print(cli.Doc("message", done), o.Out.Line("%s", itemLine(o, &done.V.Item)))
}
