package admin

import (
	"context"
	"fmt"
	"net/url"
	"os"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/server"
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
		Args: cobra.NoArgs,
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
	cmd.Flags().StringVar(&person, "person", "", "whose password the link sets: email, name or id")
	cmd.Flags().BoolVar(&resetTwoFactor, "reset-two-factor", false, resetTwoFactorHelp)
	_ = cmd.RegisterFlagCompletionFunc("person", opts.CompletePeople())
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
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cli.FirstArg(opts.CompletePeople()),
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
			o.Out.Say("%s", browserAdvice(o))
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
	if tunnel := tunnelTo(link.URL, runsInContainer(o)); tunnel != "" {
		o.Out.Say("From another computer, first run: %s", tunnel)
	}
}

// tunnelTo is the command that makes a loopback address work on another computer; "" for any other address.
func tunnelTo(address string, inContainer bool) string {
	u, err := url.Parse(address)
	if err != nil || !loopback.Is(u.Hostname()) || u.Port() == "" {
		return ""
	}
	tunnel := "ssh -L " + cli.ShellQuote(u.Port()+":"+u.Host) + " "
	if inContainer { // nobody outside knows its name
		return tunnel + "HOST  # the machine that publishes this container's port"
	}
	host, err := os.Hostname()
	if err != nil {
		host = "HOST"
	}
	return tunnel + cli.ShellQuote(host)
}

// runsInContainer goes by the marks of Docker, Podman and Kubernetes.
func runsInContainer(o *cli.Options) bool {
	return cli.Exists("/.dockerenv") || cli.Exists("/run/.containerenv") || o.Stdio.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

// offerConsole tells the way into the console at a start. Only a terminal gets a link: anything else is a log.
func offerConsole(ctx context.Context, o *cli.Options, a *server.Appliance, command string) {
	say := func(format string, args ...any) { fmt.Fprintf(o.Stdio.Out, format+"\n", args...) }
	if a.Authority().Serves(a.URL()) {
		defer say("%s", browserAdvice(o))
	}
	var link string
	if o.Stdio.IsTerminal {
		link, _ = a.FirstLink(context.WithoutCancel(ctx)) // the command will say what is wrong
	}
	if link == "" {
		say("Console: %s/console/", a.URL())
		say("For a sign-in link, run: %s", command)
		return
	}
	say("Open the console with this link. It works once, within 15 minutes:")
	say("  %s", link)
	if tunnel := tunnelTo(link, runsInContainer(o)); tunnel != "" {
		say("From another computer, first run: %s", tunnel)
	}
	say("For a new link, run: %s", command)
}
