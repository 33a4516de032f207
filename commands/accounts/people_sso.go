package accounts

import (
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/appliance/room"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newPeopleLinkCommand(opts *cli.Options) *cobra.Command {
	var body shape.LinkSSO
	cmd := &cobra.Command{
		Use:   "link PERSON",
		Short: "Link a user to single sign-on",
		Long: `Link a user to single sign-on, whatever the allowed domains and groups. Without --subject, the account goes to
whoever first signs in with its email address, if the provider has verified that address.`,
		Example: `  signalbox users link ben@example.com
  signalbox users link ben@example.com --method proxy --subject ben`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePerson(opts, cmd, args[0], http.MethodPut, "sso", body)
		},
	}
	methods := []string{"oidc", "proxy"}
	cli.OneOfVar(cmd, &body.Method, "method", methods, "oidc or proxy (default: oidc, unless only the proxy is configured)")
	cmd.Flags().StringVar(&body.Subject, "subject", "", "the user's id at the provider, or the value of the proxy's header")
	cmd.Flags().BoolVar(&body.ResetTwoFactor, "reset-two-factor", false, "turn off two-factor authentication, and give the user 15 minutes to set it up")
	return cmd
}

func newPeopleUnlinkCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "unlink PERSON",
		Short: "Unlink a user from single sign-on",
		Long:  `Unlink a user from single sign-on. This ends the sessions that it began and removes the roles that groups gave.`,
		Example: `  signalbox users unlink ben@example.com
  signalbox users unlink ben@example.com --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePerson(opts, cmd, args[0], http.MethodDelete, "sso", nil)
		},
	}
}

func newPeopleVerifyCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "verify PERSON EMAIL",
		Short: "Vouch for the email address of a single sign-on user",
		Long: `Vouch for the email address of a user whose provider has verified none. It replaces their placeholder, so
invitations and roles for that address reach them. Until then, PERSON is their name or id.`,
		Example: `  signalbox users verify Ben ben@example.com
  signalbox users verify Ben ben@example.com --json`,
		ValidArgsFunction: cli.CompleteEach(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[1] == "" { // the request would link the account instead
				return cli.Usagef("EMAIL must not be empty")
			}
			return changePerson(opts, cmd, args[0], http.MethodPut, "sso", shape.LinkSSO{Email: args[1]})
		},
	}
}

func ssoFacts(o *cli.Options, p shape.Person) (facts [][2]string) {
	if p.HasSSO {
		facts = append(facts, [2]string{"last SSO", o.Out.When(p.SSOConfirmedAt)})
	}
	if p.UnverifiedEmail != nil {
		facts = append(facts, [2]string{"unverified email", *p.UnverifiedEmail})
	}
	if p.Suspension != "" {
		facts = append(facts, [2]string{"suspended", room.Suspension(p.Suspension).Explain()},
			[2]string{"if they left", "signalbox users disable " + p.ID})
	}
	return facts
}
