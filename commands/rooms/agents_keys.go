package rooms

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newRoomAgentsKeysCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Manage keys that register agents",
		Long: `Manage keys that register agents. Agents registered with a registration key belong to that key's user; those registered
with a bootstrap key belong to a built-in user who cannot sign in. Revoking a key does not affect its agents.`,
		Example: `  signalbox roomagents keys create laptop --person ben@example.com --out registration.key
  signalbox roomagents keys list
  signalbox roomagents keys revoke laptop --yes`,
	}
	cmd.AddCommand(newRegistrationKeysMintCommand(opts), newRegistrationKeysListCommand(opts), newRegistrationKeysRevokeCommand(opts))
	return cmd
}

func newRegistrationKeysMintCommand(opts *cli.Options) *cobra.Command {
	var (
		person, out string
		bootstrap   bool
	)
	cmd := &cobra.Command{
		Use:     "create [LABEL]",
		Aliases: []string{"mint"},
		Short:   "Create a registration key and print it once",
		Long: `Create a registration key. The key is printed once on stdout, or with --out written to a new file that only its owner can
read; everything else goes to stderr.`,
		Example: `  signalbox roomagents keys create laptop --out registration.key
  signalbox roomagents keys create ben-laptop --person ben@example.com
  signalbox roomagents keys create installer --bootstrap --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if bootstrap && person != "" {
				return cli.Usagef("--bootstrap and --person exclude each other: a bootstrap key belongs to no user")
			}
			c := opts.Client()
			body := shape.NewRegistrationKey{Kind: "registration"}
			if bootstrap {
				body.Kind = "bootstrap"
			}
			if len(args) == 1 {
				body.Label = args[0]
			}
			var err error
			if body.PersonID, err = c.FindOptional(cmd.Context(), cli.KindPerson, person); err != nil {
				return err
			}
			return mintRegistrationKey(cmd.Context(), opts, c, body, out)
		},
	}
	cli.NameVar(cmd, &person, "person", "owner of the agents it registers: email, name or id (default: the operator user)", opts.CompletePeople())
	cmd.Flags().BoolVar(&bootstrap, "bootstrap", false, "create a server-wide key whose agents belong to a built-in user")
	cmd.Flags().StringVar(&out, "out", "", "new file for the key, readable by its owner only; never overwrites")
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return registrationKeyTarget(opts, args, person, bootstrap, out) })
	return cmd
}

// mintRegistrationKey asks for a key and shows it once: on stdout, or in the new file. The file is made first.
func mintRegistrationKey(ctx context.Context, o *cli.Options, c *cli.Client, body shape.NewRegistrationKey, out string) error {
	var k cli.Record[shape.MintedRegistrationKey]
	err := cli.SaveSecret(out, func() (string, error) {
		err := c.Create(ctx, "/registration-keys", body, &k)
		return k.V.Key, err
	})
	if err != nil {
		return err
	}
	doc, shown := cli.Doc("registration_key", k), k.V.Key
	if out != "" {
		doc, shown = cli.Doc("registration_key", k.V.RegistrationKey).With("path", out), out
	}
	return o.Print(doc, func() error {
		o.Out.Text("%s", shown)
		o.Out.Say("%s key %s (%s) created for %s; it is not shown again", k.V.Kind, cli.ShortID(k.V.ID), cli.OneLine(k.V.Label),
			cli.OneLine(nameOf(k.V.Person)))
		return nil
	})
}

func newRegistrationKeysListCommand(opts *cli.Options) *cobra.Command {
	var revoked bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List registration keys",
		Example: `  signalbox roomagents keys list
  signalbox roomagents keys list --revoked --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.RegistrationKey]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.RegistrationKey], error) {
				c := opts.Client()
				query := bind.Values(shape.RegistrationKeysQuery{IncludeRevoked: revoked})
				return cli.FetchAll[shape.RegistrationKey](cmd.Context(), c, "/registration-keys", query)
			},
			Header: []string{"LABEL", "KIND", "FOR", "CREATED", "REVOKED", "ID"},
			Row: func(k shape.RegistrationKey) []string {
				return []string{cli.Dash(k.Label), k.Kind, cli.Dash(nameOf(k.Person)), opts.Out.When(&k.CreatedAt),
					opts.Out.When(k.RevokedAt), k.ID}
			},
		}),
	}
	cmd.Flags().BoolVar(&revoked, "revoked", false, "include revoked keys")
	return cmd
}

func newRegistrationKeysRevokeCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	var offer cli.DisableOffer
	cmd := &cobra.Command{
		Use:   "revoke KEY",
		Short: "Revoke a registration key permanently; its agents keep working",
		Example: `  signalbox roomagents keys revoke laptop --yes
  signalbox roomagents keys revoke 0193 --yes --json`,
		RunE: cli.RunOn(opts, cli.ByName(cli.KindRegistrationKey), func(ctx context.Context, c *cli.Client, id string, args []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Revoke registration key %s? This cannot be undone.", args[0])); err != nil {
				return err
			}
			if err := c.Do(ctx, http.MethodDelete, cli.APIPath("registration-keys", id), nil, nil, nil); err != nil {
				return err
			}
			opts.Out.Tell("registration key %s revoked", id)
			offer.NoAsk = confirm.Yes
			return offer.Run(ctx, opts, c, cli.APIPath("registration-keys", id)).Finish(opts,
				cli.Doc("registration_key_id", id).With("revoked", true))
		}),
	}
	confirm.Add(cmd)
	offer.Add(cmd)
	return cmd
}
