package archive

import (
	"fmt"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/archivejoin"
)

func newDaemonsInviteCommand(opts *cli.Options) *cobra.Command {
	var address string
	cmd := &cobra.Command{
		Use:   "invite [NAME...]",
		Short: "Print the command by which a machine joins",
		Long: `Print one "signalbox daemon join" command for each NAME, to be run on that machine. Without a name, the machine joins
under its host name.

A link works once within 15 minutes, and hands over the token that all daemons share. A new link for a name replaces the
earlier one. With the built-in CA, the link pins that CA, so no certificate has to be copied.`,
		Example: `  signalbox daemons invite nas box
  signalbox daemons invite box --address nas.example.org:7700 --json`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, names []string) error {
			c := opts.Client()
			if len(names) == 0 {
				names = []string{""}
			}
			made := make([]cli.Record[shape.DaemonInvitation], len(names))
			for i, name := range names {
				if err := c.Post(cmd.Context(), "/daemon-invitations", shape.NewDaemonInvitation{Name: name, Address: address}, &made[i]); err != nil {
					return err
				}
			}
			return opts.Print(cli.Doc("invitations", made), func() error {
				for i, inv := range made {
					if names[i] != "" {
						opts.Out.Say("On %s:", names[i])
					}
					opts.Out.Text("signalbox daemon join %s", cli.ShellQuote(cli.OneLine(inv.V.Link)))
				}
				opts.Out.Say("A link works once within 15 minutes. It hands over the token that all daemons share, so keep it secret.")
				WarnOfLocalLink(opts, made[0].V)
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&address, "address", "", "the server as the machine reaches it, HOST[:PORT] or a URL (default: server.public_url, or the server's host name)")
	return cmd
}

func newDaemonsAdmitCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "admit CLIENT_ID",
		Short: "Let in a daemon that has the token and is refused",
		Long: `Let in a daemon that has the token and is refused. Once a daemon was forgotten, the token alone admits no daemon that is new,
forgotten or has lost its database. Take the id from client_id in that daemon's configuration. A daemon that joins with a link
does not need this.`,
		Example: `  signalbox daemons admit 5d0c7a52-3f1e-4b8a-9c64-0e2d1f7b8a93`,
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := uuid.Parse(args[0])
			if err != nil {
				return cli.Usagef("CLIENT_ID: must be the whole client_id of the daemon's configuration")
			}
			if err := opts.Client().Post(cmd.Context(), cli.APIPath("daemons", id.String(), "admit"), nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("daemon_id", id).With("admitted", true), opts.Out.Line("daemon %s is let in at its next attempt", id))
		},
	}
}

// HowToLetIn says how a server that listens only on loopback is opened to other machines.
func HowToLetIn(serverURL string) string {
	return fmt.Sprintf("restart the server with `--listen %[1]s --server-tls internal`; for the installed service, set listen = %[1]q and "+
		`tls = "internal" under [server] in /etc/signalbox/signalbox.toml. If it has a proxy or a certificate already, give its https URL with --address`,
		archivejoin.OpenListen(serverURL))
}

// WarnOfLocalLink says how to get a link that works on other machines.
func WarnOfLocalLink(o *cli.Options, inv shape.DaemonInvitation) {
	if link, err := archivejoin.Parse(inv.Link); err == nil && inv.LocalOnly {
		o.Out.Say("warning: it works only on the server's own machine. For others, %s", HowToLetIn(link.Server))
	}
}
