package accounts

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewConsoleCommand builds `signalbox console`.
func NewConsoleCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Sign in to the web console",
		Example: `  signalbox console link
  signalbox console link --person ben@example.com`,
	}
	cmd.AddCommand(newConsoleLinkCommand(opts))
	return cmd
}

const resetTwoFactorHelp = "also turn off the user's two-factor authentication"

func newConsoleLinkCommand(opts *cli.Options) *cobra.Command {
	var person string
	var resetTwoFactor bool
	cmd := &cobra.Command{
		Use:   "link",
		Short: "Print a link that signs in to the console once",
		Long: `Print a link that works once, within 15 minutes. It signs a browser in as this machine's administrator for 12 hours, or with
--person lets that user choose a password. It needs the admin socket, so run it on the server.`,
		Example: `  signalbox console link
  signalbox console link --person ben@example.com --reset-two-factor`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var c *cli.Client
			var id string
			switch {
			case cmd.Flags().Changed("person"):
				c, id, err = opts.Find(cmd.Context(), cli.KindPerson, person)
			case resetTwoFactor:
				err = cli.Usagef("--reset-two-factor needs --person")
			case cmd.Flags().Changed(revokeKeysFlag):
				err = cli.Usagef("--revoke-keys needs --person")
			default:
				c = opts.Client()
			}
			if err != nil {
				return err
			}
			return makeLink(opts, cmd, c, "/console-links", id, shape.NewConsoleLink{PersonID: shape.UUID(id), ResetTwoFactor: resetTwoFactor})
		},
	}
	cli.NameVar(cmd, &person, "person", "whose password the link sets: email, name or id", opts.CompletePeople())
	cmd.Flags().BoolVar(&resetTwoFactor, "reset-two-factor", false, resetTwoFactorHelp)
	return offersKeys(cmd)
}

func newPeopleResetCommand(opts *cli.Options) *cobra.Command {
	var resetTwoFactor bool
	cmd := &cobra.Command{
		Use:   "reset PERSON",
		Short: "Print a password reset link for a user",
		Long: `Print a password reset link for a user. It works once, within 24 hours, and replaces earlier ones. The
password stays the same until it is used.`,
		Example: `  signalbox users reset ben@example.com
  signalbox users reset ben@example.com --reset-two-factor`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.Find(cmd.Context(), cli.KindPerson, args[0])
			if err != nil {
				return err
			}
			return makeLink(opts, cmd, c, cli.APIPath("people", id, "password-link"), id, shape.NewPasswordLink{ResetTwoFactor: resetTwoFactor})
		},
	}
	cmd.Flags().BoolVar(&resetTwoFactor, "reset-two-factor", false, resetTwoFactorHelp)
	return offersKeys(cmd)
}

// makeLink prints a new link. user is the id of the user whose password it sets, if it does.
func makeLink(o *cli.Options, cmd *cobra.Command, c *cli.Client, path, user string, body any) error {
	var link cli.Record[shape.OneTimeLink]
	if err := c.Post(cmd.Context(), path, body, &link); err != nil {
		return err
	}
	if !o.JSON {
		printLink(o, link.V)
		if cli.AuthorityOf(cmd.Context(), c, link.V.URL) != nil {
			o.Out.Say("%s", cli.BrowserAdvice(o))
		}
	}
	if user != "" {
		return reviewKeys(o, cmd, c, user, cli.Doc("link", link))
	}
	return o.Print(cli.Doc("link", link), nil)
}

// printLink keeps stdout for the link alone.
func printLink(o *cli.Options, link shape.OneTimeLink) {
	o.Out.Text("%s", cli.OneLine(link.URL))
	o.Out.Say("The link works once. Expires: %s", o.Out.Relative(&link.ExpiresAt))
	if tunnel := cli.TunnelTo(link.URL, cli.RunsInContainer(o)); tunnel != "" {
		o.Out.Say("From another computer, first run: %s", tunnel)
	}
}
