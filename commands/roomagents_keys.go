package commands

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newRoomAgentsKeysCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Manage keys that register agents",
		Long: `Manage keys that register agents. Agents registered with a registration key belong to that key's user; those registered
with a bootstrap key belong to a built-in user who cannot sign in. Revoking a key does not affect its agents.`,
		Example: `  signalbox roomagents keys mint laptop --person ben@example.com --out registration.key
  signalbox roomagents keys list
  signalbox roomagents keys revoke laptop --yes`,
	}
	cmd.AddCommand(newRegistrationKeysMintCommand(opts), newRegistrationKeysListCommand(opts), newRegistrationKeysRevokeCommand(opts))
	return cmd
}

func newRegistrationKeysMintCommand(opts *options) *cobra.Command {
	var (
		person, out string
		bootstrap   bool
	)
	cmd := &cobra.Command{
		Use:     "mint [LABEL]",
		Aliases: []string{"create"},
		Short:   "Create a registration key and print it once (alias: create)",
		Long: `Create a registration key. The key is printed once on stdout, or with --out written to a new file that only its owner can
read; everything else goes to stderr.`,
		Example: `  signalbox roomagents keys mint laptop --out registration.key
  signalbox roomagents keys mint ben-laptop --person ben@example.com
  signalbox roomagents keys mint installer --bootstrap --json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if bootstrap && person != "" {
				return usagef("--bootstrap and --person exclude each other: a bootstrap key belongs to no user")
			}
			c := opts.newClient()
			body := shape.NewRegistrationKey{Kind: "registration"}
			if bootstrap {
				body.Kind = "bootstrap"
			}
			if len(args) == 1 {
				body.Label = args[0]
			}
			var err error
			if body.PersonID, err = c.findOptional(cmd.Context(), kindPerson, person); err != nil {
				return err
			}
			return opts.mintRegistrationKey(cmd.Context(), c, body, out)
		},
	}
	cmd.Flags().StringVar(&person, "person", "", "owner of the agents it registers: email, name or id (default: the operator user)")
	cmd.Flags().BoolVar(&bootstrap, "bootstrap", false, "create a server-wide key whose agents belong to a built-in user")
	cmd.Flags().StringVar(&out, "out", "", "new file for the key, readable by its owner only; never overwrites")
	_ = cmd.RegisterFlagCompletionFunc("person", opts.completePeople())
	return cmd
}

// mintRegistrationKey asks for a key and shows it once: on stdout, or in the new file. The file is made first.
func (o *options) mintRegistrationKey(ctx context.Context, c *client, body shape.NewRegistrationKey, out string) (err error) {
	file, _, err := (&keyOut{path: out}).create("", false)
	if err != nil {
		return err
	}
	if file != nil {
		defer func() {
			if err = errors.Join(err, file.Close()); err != nil {
				err = errors.Join(err, os.Remove(file.Name()))
			}
		}()
	}
	var k record[shape.MintedRegistrationKey]
	if err := c.post(ctx, "/registration-keys", body, &k); err != nil {
		return err
	}
	if file != nil {
		_, err := file.WriteString(k.V.Key + "\n")
		if err := errors.Join(err, file.Sync()); err != nil {
			return fmt.Errorf("write registration key %s: %w", k.V.ID, err)
		}
	}
	doc, shown := newDoc("registration_key", k), k.V.Key
	if file != nil {
		doc, shown = newDoc("registration_key", k.V.RegistrationKey).with("path", out), out
	}
	return o.print(doc, func() error {
		o.out.text("%s", shown)
		o.out.say("%s key %s (%s) created for %s; it is not shown again", k.V.Kind, shortID(k.V.ID), oneLine(k.V.Label), oneLine(nameOf(k.V.Person)))
		return nil
	})
}

func newRegistrationKeysListCommand(opts *options) *cobra.Command {
	var revoked bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List registration keys",
		Example: `  signalbox roomagents keys list
  signalbox roomagents keys list --revoked --json`,
		RunE: runList(opts, listing[shape.RegistrationKey]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.RegistrationKey], error) {
				c := opts.newClient()
				query := bind.Values(shape.RegistrationKeysQuery{IncludeRevoked: revoked})
				return fetchAll[shape.RegistrationKey](cmd.Context(), c, "/registration-keys", query)
			},
			header: []string{"LABEL", "KIND", "FOR", "CREATED", "REVOKED", "ID"},
			row: func(k shape.RegistrationKey) []string {
				return []string{dash(k.Label), k.Kind, dash(nameOf(k.Person)), opts.out.when(&k.CreatedAt),
					opts.out.when(k.RevokedAt), k.ID}
			},
		}),
	}
	cmd.Flags().BoolVar(&revoked, "revoked", false, "include revoked keys")
	return cmd
}

func newRegistrationKeysRevokeCommand(opts *options) *cobra.Command {
	var confirm confirmation
	var offer disableOffer
	cmd := &cobra.Command{
		Use:   "revoke KEY",
		Short: "Revoke a registration key permanently; its agents keep working",
		Example: `  signalbox roomagents keys revoke laptop --yes
  signalbox roomagents keys revoke 0193 --yes --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.clientAnd(cmd.Context(), kindRegistrationKey, args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Revoke registration key %s? This cannot be undone.", args[0])); err != nil {
				return err
			}
			if err := c.do(cmd.Context(), http.MethodDelete, apiPath("registration-keys", id), nil, nil, nil); err != nil {
				return err
			}
			if !opts.json {
				opts.out.text("registration key %s revoked", id)
			}
			offer.noAsk = confirm.yes
			return offer.run(cmd.Context(), opts, c, apiPath("registration-keys", id)).finish(opts, newDoc("registration_key_id", id).with("revoked", true))
		},
	}
	confirm.add(cmd)
	offer.add(cmd)
	return cmd
}
