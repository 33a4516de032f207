package commands

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

func newRoomsEditMessageCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "edit-message MESSAGE TEXT",
		Short: "Replace the text of your own message",
		Long: `Replace the text of your own message and erase the old text from the server. An edit addresses no agent.

MESSAGE is its id, or ROOM:POSITION as rooms tail shows it. TEXT "-" reads the text from stdin.`,
		Example: `  signalbox rooms edit-message plaza:12 'the token is in the vault'
  signalbox rooms edit-message plaza:12 'deploy finished' --json`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := opts.messageText(args[1])
			if err != nil {
				return err
			}
			c, path, err := opts.messageToRevise(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return opts.reviseMessage(cmd.Context(), c, http.MethodPatch, path, shape.MessagePatch{Body: text})
		},
	}
}

func newRoomsDeleteMessageCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "delete-message MESSAGE",
		Short: "Delete a message and its files",
		Long: `Delete a message and erase its text and files from the server. Its position and its replies stay.
Agents that already have it and existing backups keep it.

MESSAGE is its id, or ROOM:POSITION as rooms tail shows it.`,
		Example: `  signalbox rooms delete-message plaza:12
  signalbox rooms delete-message plaza:12 --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, path, err := opts.messageToRevise(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, "Delete message "+args[0]+"? This cannot be undone."); err != nil {
				return err
			}
			return opts.reviseMessage(cmd.Context(), c, http.MethodDelete, path, nil)
		},
	}
	confirm.add(cmd)
	return cmd
}

// messageText is the argument TEXT, or for "-" what stdin has.
func (o *options) messageText(arg string) (string, error) {
	if arg != "-" {
		return arg, nil
	}
	piped, err := o.readText("TEXT", arg, maxTextFile)
	return strings.TrimRight(piped, "\r\n"), err
}

// messageToRevise finds a message and prints who keeps it anyway.
func (o *options) messageToRevise(ctx context.Context, arg string) (c *client, path string, err error) {
	c = o.newClient()
	id, err := c.findItem(ctx, arg)
	if err != nil {
		return nil, "", err
	}
	var recipients shape.MessageRecipients
	if err := c.get(ctx, apiPath("room-messages", id, "recipients"), nil, &recipients); err != nil {
		return nil, "", err
	}
	for _, warning := range recipients.Warnings() {
		o.out.say("%s", oneLine(warning))
	}
	return c, apiPath("room-messages", id), nil
}

func (o *options) reviseMessage(ctx context.Context, c *client, method, path string, body any) error {
	var done record[shape.RevisedMessage]
	if err := c.do(ctx, method, path, nil, body, &done); err != nil {
		return err
	}
	for _, warning := range done.V.Warnings() {
		o.out.say("warning: %s", warning)
	}
	return o.print(newDoc("message", done), o.out.line("%s", o.itemLine(&done.V.Item)))
}
