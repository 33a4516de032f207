package accounts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newAPIKeysNarrowCommand(opts *cli.Options) *cobra.Command {
	var (
		confirm cli.Confirmation
		rooms   string
		scopes  []string
	)
	cmd := &cobra.Command{
		Use:   "narrow KEY",
		Short: "Reduce the scopes of an API key without replacing it",
		Long: `Reduce the scopes of an API key. It takes effect at once, and scopes cannot be added again.
The keys that it created keep their scopes.

With --rooms none or public the key cannot post in rooms, and neither can the notification channels that it set up.`,
		Example: `  signalbox apikeys narrow wall-display --rooms public --yes
  signalbox apikeys narrow deploy --scope projects:read,schedules:write --yes`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(scopes) == 0 && (rooms == "" || cmd.Flags().Changed("scope")) {
				return cli.Usagef("say what the key keeps: give --rooms, or --scope with at least one scope")
			}
			c, key, err := unrevokedAPIKey(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			if len(scopes) == 0 {
				scopes = key.Scopes
			}
			if cmd.Flags().Changed("rooms") {
				if scopes, err = limitRooms(scopes, rooms); err != nil {
					return err
				}
			}
			if slices.Contains(key.Scopes, "rooms:write") && !slices.Contains(scopes, "rooms:write") {
				opts.Out.Say("warning: the key will no longer be able to post in rooms, even public ones; to keep that, list its scopes with --scope and include rooms:write")
			}
			question := fmt.Sprintf("Limit API key %s to %s? Scopes cannot be added again.", cli.OneLine(key.Name), strings.Join(scopes, ", "))
			if err := confirm.Ask(opts, question); err != nil {
				return err
			}
			var k cli.Record[shape.APIKey]
			if err := c.Post(cmd.Context(), cli.APIPath("api-keys", key.ID, "narrow"), shape.NarrowAPIKey{Scopes: scopes}, &k); err != nil {
				return err
			}
			doc := cli.Doc("api_key", k)
			return opts.Print(doc, opts.Out.Line("API key %s now has the scopes %s", cli.OneLine(k.V.Name), strings.Join(k.V.Scopes, ", ")))
		},
	}
	confirm.Add(cmd)
	addRoomsFlag(cmd, &rooms)
	cmd.Flags().StringSliceVar(&scopes, "scope", nil, "scope to keep; repeatable (default: all that the key has)")
	return cmd
}

func unrevokedAPIKey(ctx context.Context, o *cli.Options, arg string) (*cli.Client, shape.APIKey, error) {
	c, id, err := resolveAPIKey(ctx, o, arg)
	if err != nil {
		return nil, shape.APIKey{}, err
	}
	var keys []shape.APIKey
	if err := c.Get(ctx, "/api-keys", nil, &keys); err != nil {
		return nil, shape.APIKey{}, err
	}
	i := slices.IndexFunc(keys, func(k shape.APIKey) bool { return k.ID == id })
	if i < 0 {
		return nil, shape.APIKey{}, cli.NotFound("API key %q is revoked or does not exist", arg)
	}
	return c, keys[i], nil
}

func addRoomsFlag(cmd *cobra.Command, rooms *string) {
	cmd.Flags().StringVar(rooms, "rooms", "", "access to rooms: none, public (read-only), or all, which includes direct chats")
	choices := []string{access.RoomsNone, access.RoomsPublic, access.RoomsAll}
	_ = cmd.RegisterFlagCompletionFunc("rooms", cli.Words(choices...))
}

func limitRooms(scopes []string, rooms string) ([]string, error) {
	scopes, err := access.LimitRooms(scopes, rooms)
	if err != nil {
		return nil, cli.Usagef("--%s", fault.Message(err))
	}
	return scopes, nil
}

// limitNewKey turns --rooms into scopes, which is all that the API takes.
func limitNewKey(key *shape.NewAPIKey, rooms string, bound bool) (err error) {
	if bound && rooms != access.RoomsNone {
		return cli.Usagef("--rooms: must be none with --bind, because rooms belong to no project")
	}
	if len(key.Scopes) == 0 {
		key.Scopes = access.DefaultScopes(access.Role(*key.Role))
	}
	if len(key.Scopes) == 0 {
		return cli.Usagef("--role: must be viewer, operator, admin or auditor")
	}
	key.Scopes, err = limitRooms(key.Scopes, rooms)
	return err
}
