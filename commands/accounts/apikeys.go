package accounts

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewAPIKeysCommand builds `signalbox apikeys`.
func NewAPIKeysCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "apikeys",
		Short:   "Create, list, narrow and revoke API keys",
		Example: "  signalbox apikeys list",
	}
	cmd.AddCommand(newAPIKeysCreateCommand(opts), newAPIKeysListCommand(opts), newAPIKeysNarrowCommand(opts), newAPIKeysRevokeCommand(opts),
		cli.NewSetupsCommand(opts, "KEY", "a key", "signalbox apikeys setups deploy", "api-keys", resolveAPIKey))
	return cmd
}

func newAPIKeysCreateCommand(opts *cli.Options) *cobra.Command {
	var (
		role, rooms, out string
		scopes           []string
		expiresDays      int
		bound            bool
	)
	roles := []string{"viewer", "operator", "admin", "auditor"}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create an API key and print it once",
		Long: `Create an API key. Only the key goes to stdout or the file of --out, and it is never shown again; everything else goes to stderr.

With --bind the key works in one project only: the one of --project, or the default project.

Only an admin key reads private rooms and direct chats, unless you add --rooms all or the scope rooms:read.`,
		Example: `  signalbox apikeys create ci --role operator --rooms none --expires-in-days 90 --out ci.key
  signalbox apikeys create dashboards --role viewer --project payments --bind --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			body := shape.NewAPIKey{Name: args[0], Role: &role}
			if len(scopes) > 0 {
				body.Scopes = scopes
			}
			if cmd.Flags().Changed("rooms") {
				if err := limitNewKey(&body, rooms, bound); err != nil {
					return err
				}
			}
			body.ExpiresInDays = cli.IfChanged(cmd, "expires-in-days", expiresDays)
			c := opts.Client()
			if bound {
				s := opts.Scope(cmd.Context())
				var p cli.Record[shape.Project]
				if err := s.Get(cmd.Context(), s.Path(), nil, &p); err != nil {
					return err
				}
				body.ProjectID = shape.UUID(p.V.ID)
			}
			var k cli.Record[shape.MintedAPIKey]
			err := cli.SaveSecret(out, func() (string, error) {
				err := c.Create(cmd.Context(), "/api-keys", body, &k)
				return k.V.Token, err
			})
			if err != nil {
				return err
			}
			warnOfWideKey(opts, cmd, k.V, scopes, bound)
			doc, shown := cli.Doc("api_key", k), k.V.Token
			if out != "" {
				doc, shown = cli.Doc("api_key", k.V.APIKey).With("path", out), out
			}
			return opts.Print(doc, func() error {
				opts.Out.Text("%s", shown)
				opts.Out.Say("API key %s (%s, role %s) created; it is not shown again", k.V.Name, cli.ShortID(k.V.ID), k.V.Role)
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&role, "role", "viewer", strings.Join(roles, ", "))
	cmd.Flags().StringSliceVar(&scopes, "scope", nil, "scope such as commands:write; repeatable (default: all of the role)")
	addRoomsFlag(cmd, &rooms)
	cmd.Flags().IntVar(&expiresDays, "expires-in-days", 0, "days until it expires, 1 to 3650 (default: never)")
	cmd.Flags().BoolVar(&bound, "bind", false, "bind the key to one project")
	_ = cmd.RegisterFlagCompletionFunc("role", cli.Words(roles...))
	cmd.Flags().StringVar(&out, "out", "", "new file for the key, readable by its owner only; never overwrites")
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return apiKeyTarget(opts, args[0], bound, out) })
	return cmd
}

func newAPIKeysListCommand(opts *cli.Options) *cobra.Command {
	var q shape.APIKeysQuery
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List API keys",
		Example: `  signalbox apikeys list
  signalbox apikeys list --private-rooms
  signalbox apikeys list --revoked --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.APIKey]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.APIKey], error) {
				return cli.FetchAll[shape.APIKey](cmd.Context(), opts.Client(), "/api-keys", bind.Values(q))
			},
			Header: []string{"NAME", "PREFIX", "ROLE", "PROJECT", "CREATED", "EXPIRES", "LAST USED", "ID"},
			Row: func(k shape.APIKey) []string {
				return []string{k.Name, k.Prefix, k.Role, cli.Dash(cli.Text(k.ProjectID)), opts.Out.When(&k.CreatedAt),
					opts.Out.When(k.ExpiresAt), opts.Out.When(k.LastUsedAt), k.ID}
			},
		}),
	}
	cmd.Flags().BoolVar(&q.PrivateRooms, "private-rooms", false, "only keys that can read private rooms and direct chats")
	cmd.Flags().BoolVar(&q.Revoked, "revoked", false, "list the revoked keys instead")
	return cmd
}

func keysQuery(revoked bool) url.Values { return bind.Values(shape.APIKeysQuery{Revoked: revoked}) }

func newAPIKeysRevokeCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	var handOver bool
	var offer cli.DisableOffer
	cmd := &cobra.Command{
		Use:   "revoke KEY",
		Short: "Revoke an API key and the keys that it created",
		Long: `Revoke an API key, by its name, its prefix, its id or an id prefix.

The API keys and registration keys that it created are revoked too, recursively, except the key that you are using.
With --hand-over they stay valid, as if you had created them.

` + cli.SetupsHelp,
		Example: `  signalbox apikeys revoke 91c4 --yes
  signalbox apikeys revoke 91c4 --also-disable all --yes
  signalbox apikeys revoke 91c4 --hand-over --yes`,
		RunE: cli.RunOn(opts, resolveAPIKey, func(ctx context.Context, c *cli.Client, id string, _ []string) error {
			also := ""
			if !handOver {
				var keys []cli.Record[shape.APIKey]
				if err := c.Get(ctx, "/api-keys", nil, &keys); err != nil {
					return err
				}
				if names := keysMadeBy(keys, id); len(names) > 0 {
					also = fmt.Sprintf(" and the keys that it created (%s), except your own", cli.OneLine(strings.Join(names, ", ")))
				}
			}
			if err := confirm.Ask(opts, revokeQuestion(ctx, c, id, also)); err != nil {
				return err
			}
			offer.NoAsk = confirm.Yes
			return revokeAPIKey(ctx, opts, c, id, handOver, also, offer)
		}),
	}
	confirm.Add(cmd)
	offer.Add(cmd)
	cmd.Flags().BoolVar(&handOver, "hand-over", false, "keep the keys that it created, as if you had created them")
	return cmd
}

// revokeQuestion names the key if it can be listed; if it cannot, the revocation says why.
func revokeQuestion(ctx context.Context, c *cli.Client, id, also string) string {
	name, revoked := id, false
	for _, ofRevoked := range []bool{false, true} {
		var keys []shape.APIKey
		_ = c.Get(ctx, "/api-keys", keysQuery(ofRevoked), &keys)
		if i := slices.IndexFunc(keys, func(k shape.APIKey) bool { return k.ID == id }); i >= 0 {
			name, revoked = cli.PrincipalText(id, &keys[i].Name), keys[i].RevokedAt != nil
			break
		}
	}
	if revoked && also == "" {
		return fmt.Sprintf("API key %s is already revoked. Review what it set up?", name)
	}
	return fmt.Sprintf("Revoke API key %s%s? This cannot be undone.", name, also)
}

// revokeAPIKey revokes a key and makes the offer. also names the keys that go with it.
func revokeAPIKey(ctx context.Context, o *cli.Options, c *cli.Client, id string, handOver bool, also string, offer cli.DisableOffer) error {
	var (
		me   shape.Who
		left cli.OfferResult
	)
	path := cli.APIPath("api-keys", id)
	own := c.Get(ctx, "/whoami", nil, &me) == nil && me.Principal == id
	if own { // afterwards it can do nothing, so the offer comes first, without what the revocation will end or hand over
		offer.Concern = func(s shape.Setup) bool {
			return cli.OutlivesRevocation(s) && (!handOver || s.By.ID == id)
		}
		left = offer.Run(ctx, o, c, path)
	}
	if err := c.Do(ctx, http.MethodDelete, path, bind.Values(shape.RevokeKeyQuery{HandOver: handOver}), nil, nil); err != nil {
		return err
	}
	if !o.JSON {
		if also != "" {
			o.Out.Say("Revoked the key%s.", also)
		}
		o.Out.Text("API key %s revoked", id)
	}
	if !own {
		left = offer.Run(ctx, o, c, path)
	}
	return left.Finish(o, cli.Doc("api_key_id", id).With("revoked", true))
}

// keysMadeBy names the keys of the list that descend from a key.
func keysMadeBy(keys []cli.Record[shape.APIKey], id string) (names []string) {
	for _, k := range keys {
		if k.V.CreatedBy == id {
			names = slices.Concat(names, []string{k.V.Name}, keysMadeBy(keys, k.V.ID))
		}
	}
	return names
}

// resolveAPIKey matches against the list: keys belong to no project, and the resolve route is a project's. Revoked keys count
// only if no other matches, since a key's successor often has its name.
func resolveAPIKey(ctx context.Context, o *cli.Options, arg string) (*cli.Client, string, error) {
	c := o.Client()
	if id, ok := cli.FullID(arg); ok {
		return c, id, c.Err()
	}
	for _, revoked := range []bool{false, true} {
		var keys []shape.APIKey
		if err := c.Get(ctx, "/api-keys", keysQuery(revoked), &keys); err != nil {
			return c, "", err
		}
		k, err := cli.Only("API key", arg, keys, nil, func(k shape.APIKey) (string, bool) {
			return k.ID + " " + k.Name, k.Name == arg || k.Prefix == arg || cli.BeginsID(k.ID, arg)
		})
		if k.ID != "" || err != nil {
			return c, k.ID, err
		}
	}
	return c, "", cli.NotFound("no API key %q", arg)
}
