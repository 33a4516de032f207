package commands

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newAPIKeysCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "apikeys",
		Short:   "Create, list, narrow and revoke API keys",
		Example: "  signalbox apikeys list",
	}
	cmd.AddCommand(newAPIKeysCreateCommand(opts), newAPIKeysListCommand(opts), newAPIKeysNarrowCommand(opts), newAPIKeysRevokeCommand(opts),
		newSetupsCommand(opts, "KEY", "a key", "signalbox apikeys setups deploy", func(cmd *cobra.Command, arg string) (*client, string, error) {
			c := opts.newClient()
			id, err := resolveAPIKey(cmd, c, arg)
			return c, apiPath("api-keys", id), err
		}))
	return cmd
}

func newAPIKeysCreateCommand(opts *options) *cobra.Command {
	var (
		role, rooms string
		scopes      []string
		expiresDays int
		bound       bool
	)
	roles := []string{"viewer", "operator", "admin", "auditor"}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create an API key and print it once",
		Long: `Create an API key. Only the key goes to stdout, and it is never shown again; everything else goes to stderr.

With --bind the key works in one project only: the one of --project, or the default project.

Without --bind, --scope or --rooms, a key of any role can read private rooms and direct chats.`,
		Example: `  signalbox apikeys create ci --role operator --rooms none --expires-in-days 90 > ci.key
  signalbox apikeys create dashboards --role viewer --project payments --bind --json`,
		Args: cobra.ExactArgs(1),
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
			if cmd.Flags().Changed("expires-in-days") {
				body.ExpiresInDays = &expiresDays
			}
			c := opts.newClient()
			if bound {
				s := opts.newScope(cmd.Context())
				var p record[shape.Project]
				if err := s.get(cmd.Context(), s.path(), nil, &p); err != nil {
					return err
				}
				body.ProjectID = shape.UUID(p.V.ID)
			}
			var k record[shape.MintedAPIKey]
			if err := c.post(cmd.Context(), "/api-keys", body, &k); err != nil {
				return err
			}
			opts.warnOfWideKey(cmd, k.V, scopes, bound)
			return opts.print(newDoc("api_key", k), func() error {
				opts.out.text("%s", k.V.Token)
				opts.out.say("API key %s (%s, role %s) created; it is not shown again", k.V.Name, shortID(k.V.ID), k.V.Role)
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&role, "role", "viewer", strings.Join(roles, ", "))
	cmd.Flags().StringSliceVar(&scopes, "scope", nil, "scope such as commands:write; repeatable (default: all of the role)")
	addRoomsFlag(cmd, &rooms)
	cmd.Flags().IntVar(&expiresDays, "expires-in-days", 0, "days until it expires, 1 to 3650 (default: never)")
	cmd.Flags().BoolVar(&bound, "bind", false, "bind the key to one project")
	_ = cmd.RegisterFlagCompletionFunc("role", cobra.FixedCompletions(roles, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func newAPIKeysListCommand(opts *options) *cobra.Command {
	var q shape.APIKeysQuery
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List API keys",
		Example: `  signalbox apikeys list
  signalbox apikeys list --private-rooms
  signalbox apikeys list --revoked --json`,
		RunE: runList(opts, listing[shape.APIKey]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.APIKey], error) {
				c := opts.newClient()
				keys, err := fetchAll[shape.APIKey](cmd.Context(), c, "/api-keys", bind.Values(q))
				if err == nil && !q.PrivateRooms && !opts.json {
					opts.notePrivateReaders(keys.Items)
				}
				return keys, err
			},
			header: []string{"NAME", "PREFIX", "ROLE", "PROJECT", "CREATED", "EXPIRES", "LAST USED", "ID"},
			row: func(k shape.APIKey) []string {
				return []string{k.Name, k.Prefix, k.Role, dash(text(k.ProjectID)), opts.out.when(&k.CreatedAt),
					opts.out.when(k.ExpiresAt), opts.out.when(k.LastUsedAt), k.ID}
			},
		}),
	}
	cmd.Flags().BoolVar(&q.PrivateRooms, "private-rooms", false, "only keys that can read private rooms and direct chats")
	cmd.Flags().BoolVar(&q.Revoked, "revoked", false, "list the revoked keys instead")
	return cmd
}

func keysQuery(revoked bool) url.Values { return bind.Values(shape.APIKeysQuery{Revoked: revoked}) }

func newAPIKeysRevokeCommand(opts *options) *cobra.Command {
	var confirm confirmation
	var handOver bool
	var offer disableOffer
	cmd := &cobra.Command{
		Use:   "revoke KEY",
		Short: "Revoke an API key and the keys that it created",
		Long: `Revoke an API key, by its name, its prefix, its id or an id prefix.

The API keys and registration keys that it created are revoked too, recursively, except the key that you are using.
With --hand-over they stay valid, as if you had created them.

` + setupsHelp,
		Example: `  signalbox apikeys revoke 91c4 --yes
  signalbox apikeys revoke 91c4 --also-disable all --yes
  signalbox apikeys revoke 91c4 --hand-over --yes`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.newClient()
			id, err := resolveAPIKey(cmd, c, args[0])
			if err != nil {
				return err
			}
			also := ""
			if !handOver {
				var keys []record[shape.APIKey]
				if err := c.get(cmd.Context(), "/api-keys", nil, &keys); err != nil {
					return err
				}
				if names := keysMadeBy(keys, id); len(names) > 0 {
					also = fmt.Sprintf(" and the keys that it created (%s), except your own", oneLine(strings.Join(names, ", ")))
				}
			}
			if err := confirm.ask(opts, revokeQuestion(cmd.Context(), c, id, also)); err != nil {
				return err
			}
			offer.noAsk = confirm.yes
			return opts.revokeAPIKey(cmd.Context(), c, id, handOver, also, offer)
		},
	}
	confirm.add(cmd)
	offer.add(cmd)
	cmd.Flags().BoolVar(&handOver, "hand-over", false, "keep the keys that it created, as if you had created them")
	return cmd
}

// revokeQuestion names the key if it can be listed; if it cannot, the revocation says why.
func revokeQuestion(ctx context.Context, c *client, id, also string) string {
	name, revoked := id, false
	for _, ofRevoked := range []bool{false, true} {
		var keys []shape.APIKey
		_ = c.get(ctx, "/api-keys", keysQuery(ofRevoked), &keys)
		if i := slices.IndexFunc(keys, func(k shape.APIKey) bool { return k.ID == id }); i >= 0 {
			name, revoked = principalText(id, &keys[i].Name), keys[i].RevokedAt != nil
			break
		}
	}
	if revoked && also == "" {
		return fmt.Sprintf("API key %s is already revoked. Review what it set up?", name)
	}
	return fmt.Sprintf("Revoke API key %s%s? This cannot be undone.", name, also)
}

// revokeAPIKey revokes a key and makes the offer. also names the keys that go with it.
func (o *options) revokeAPIKey(ctx context.Context, c *client, id string, handOver bool, also string, offer disableOffer) error {
	var (
		me   shape.Who
		left offerResult
	)
	path := apiPath("api-keys", id)
	own := c.get(ctx, "/whoami", nil, &me) == nil && me.Principal == id
	if own { // afterwards it can do nothing, so the offer comes first, without what the revocation will end or hand over
		offer.concern = func(s shape.Setup) bool {
			return outlivesRevocation(s) && (!handOver || s.By.ID == id)
		}
		left = offer.run(ctx, o, c, path)
	}
	if err := c.do(ctx, http.MethodDelete, path, bind.Values(shape.RevokeKeyQuery{HandOver: handOver}), nil, nil); err != nil {
		return err
	}
	if !o.json {
		if also != "" {
			o.out.say("Revoked the key%s.", also)
		}
		o.out.text("API key %s revoked", id)
	}
	if !own {
		left = offer.run(ctx, o, c, path)
	}
	return left.finish(o, newDoc("api_key_id", id).with("revoked", true))
}

// keysMadeBy names the keys of the list that descend from a key.
func keysMadeBy(keys []record[shape.APIKey], id string) (names []string) {
	for _, k := range keys {
		if k.V.CreatedBy == id {
			names = slices.Concat(names, []string{k.V.Name}, keysMadeBy(keys, k.V.ID))
		}
	}
	return names
}

// resolveAPIKey matches against the list: keys belong to no project, and the resolve route is a project's. Revoked keys count
// only if no other matches, since a key's successor often has its name.
func resolveAPIKey(cmd *cobra.Command, c *client, arg string) (string, error) {
	if id, ok := fullID(arg); ok {
		return id, c.Err()
	}
	prefix := strings.ToLower(strings.ReplaceAll(arg, "-", ""))
	for _, revoked := range []bool{false, true} {
		var keys []record[shape.APIKey]
		if err := c.get(cmd.Context(), "/api-keys", keysQuery(revoked), &keys); err != nil {
			return "", err
		}
		var ids, candidates []string
		for _, k := range keys {
			if k.V.Name == arg || k.V.Prefix == arg || hexPrefix.MatchString(prefix) && strings.HasPrefix(strings.ReplaceAll(k.V.ID, "-", ""), prefix) {
				ids = append(ids, k.V.ID)
				candidates = append(candidates, k.V.ID+" "+k.V.Name)
			}
		}
		if len(ids) == 1 {
			return ids[0], nil
		}
		if len(ids) > 1 {
			return "", ambiguous("API key", arg, candidates)
		}
	}
	return "", notFound("no API key %q", arg)
}
