package accounts

import (
	"cmp"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewSessionsCommand builds `signalbox sessions`.
func NewSessionsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sessions",
		Short: "List and end sessions of the console and the gateway",
		Example: `  signalbox sessions list
  signalbox sessions end 3c1aca06`,
	}
	cmd.AddCommand(newSessionsListCommand(opts), &cobra.Command{
		Use:   "end SESSION",
		Short: "Sign one browser or client out",
		Long:  "Sign one browser or client out. A session is named by its id, a unique id prefix, or the email of a user who has only one.",
		Example: `  signalbox sessions end 3c1aca06
  signalbox sessions end ben@example.com --json`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return opts.DeleteListed(cmd.Context(), "sessions", "session", args[0], "ended")
		},
	})
	return cmd
}

func newSessionsListCommand(opts *cli.Options) *cobra.Command {
	var person string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List who is signed in",
		Example: `  signalbox sessions list
  signalbox sessions list --person ben@example.com --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.SignIn]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.SignIn], error) {
				c := opts.Client()
				var id string
				if cmd.Flags().Changed("person") {
					var err error
					if id, err = c.Find(cmd.Context(), cli.KindPerson, person); err != nil {
						return nil, err
					}
				}
				return cli.FetchAll[shape.SignIn](cmd.Context(), c, "/sessions", bind.Values(shape.SessionsQuery{PersonID: shape.UUID(id)}))
			},
			Header: []string{"WHO", "KIND", "ADDRESS", "CLIENT", "STARTED", "LAST SEEN", "ID"},
			Row: func(n shape.SignIn) []string {
				return []string{cmp.Or(optional.Value(n.Email), n.Name), n.Kind, cli.Dash(n.SourceIP), cli.Dash(truncate.FitRunes(n.UserAgent, 40)),
					opts.Out.When(&n.CreatedAt), opts.Out.When(&n.LastSeenAt), n.ID}
			},
		}),
	}
	cli.NameVar(cmd, &person, "person", "only this user's: email, name or id", opts.CompletePeople())
	return cmd
}
