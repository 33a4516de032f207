package admin

import (
	"net/http"

	"github.com/spf13/cobra"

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
		Example: `  signalbox people link ben@example.com
  signalbox people link ben@example.com --method proxy --subject ben`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cli.FirstArg(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePerson(opts, cmd, args[0], http.MethodPut, "sso", body)
		},
	}
	methods := []string{"oidc", "proxy"}
	cmd.Flags().Var(&cli.OneOf{Into: &body.Method, Words: methods}, "method", "oidc or proxy (default: oidc, unless only the proxy is configured)")
	cmd.Flags().StringVar(&body.Subject, "subject", "", "the user's id at the provider, or the value of the proxy's header")
	cmd.Flags().BoolVar(&body.ResetTwoFactor, "reset-two-factor", false, "also turn off the user's two-factor authentication")
	_ = cmd.RegisterFlagCompletionFunc("method", cobra.FixedCompletions(methods, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func newPeopleUnlinkCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "unlink PERSON",
		Short: "Unlink a user from single sign-on",
		Long:  `Unlink a user from single sign-on. This ends the sessions that it began and removes the roles that groups gave.`,
		Example: `  signalbox people unlink ben@example.com
  signalbox people unlink ben@example.com --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cli.FirstArg(opts.CompletePeople()),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePerson(opts, cmd, args[0], http.MethodDelete, "sso", nil)
		},
	}
}
