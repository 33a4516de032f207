package commands

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
	"signalbox/transport/api/userkeys"
)

const revokeKeysFlag = "revoke-keys"

const keysHelp = `

The user's API keys and registration keys keep working, so they are listed. On a terminal you are asked whether to revoke them
now; --revoke-keys or --revoke-keys=false answers in advance.`

// offersKeys prepares a command that resets a password for reviewKeys.
func offersKeys(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool(revokeKeysFlag, false, "also revoke the user's API keys and registration keys, at once")
	cmd.Long += keysHelp
	return cmd
}

// reviewKeys follows a password reset: it lists the user's keys on stderr, and revokes them if that is wanted. The reset has
// happened, so a failure is an error only where keys were to be revoked.
func (o *options) reviewKeys(cmd *cobra.Command, c *client, user string) (userkeys.List, error) {
	ctx := cmd.Context()
	revoke, _ := cmd.Flags().GetBool(revokeKeysFlag)
	l, err := userkeys.Of(user, func(path string, query url.Values, out any) error { return c.get(ctx, path, query, out) })
	if err != nil {
		if revoke {
			return l, fmt.Errorf("no key was revoked: %w", err)
		}
		l.Gaps = append(l.Gaps, "their keys could not be listed: "+err.Error())
	}
	o.listKeys(l)
	if len(l.Keys) > 0 && !cmd.Flags().Changed(revokeKeysFlag) && !o.json && o.stdio.InIsTerminal {
		revoke = new(confirmation).ask(o, "Revoke these keys now, with the keys made with them?") == nil
	}
	if !revoke {
		return l, nil
	}
	if err := o.revokeKeys(ctx, c, l.Keys); err != nil {
		return l, err
	}
	if len(l.Gaps) > 0 {
		return l, exitf(ExitAuth, "some keys may still work: %s", strings.Join(l.Gaps, "; "))
	}
	return l, nil
}

func (o *options) listKeys(l userkeys.List) {
	for _, gap := range l.Gaps {
		o.out.say("warning: %s", oneLine(gap))
	}
	if len(l.RoomAgents) > 0 {
		o.out.say("Their room agents keep their keys. To replace one:")
	}
	for _, a := range l.RoomAgents {
		o.out.say("  signalbox roomagents rotate %s", oneLine(a.Name))
	}
	if len(l.Keys) > 0 {
		o.out.say("A new password does not end these keys:")
	}
	for _, k := range l.Keys {
		facts, command := "created "+o.out.when(&k.CreatedAt), "roomagents keys revoke"
		if k.Kind == userkeys.APIKey {
			command = "apikeys revoke"
		}
		if k.LastUsedAt != nil {
			facts += ", last used " + o.out.when(k.LastUsedAt)
		}
		o.out.say("  %s (%s): signalbox %s %s", oneLine(k.Label()), facts, command, k.ID)
	}
}

func (o *options) revokeKeys(ctx context.Context, c *client, keys []userkeys.Key) error {
	if len(keys) == 0 {
		return nil
	}
	var caller shape.Who
	if err := c.get(ctx, "/whoami", nil, &caller); err != nil {
		return err
	}
	err := userkeys.Revoke(keys, caller.Principal, func(path string) error { return c.do(ctx, http.MethodDelete, path, nil, nil, nil) })
	if err == nil {
		o.out.say("Revoked %s. To see what a key set up, run its command above.", count(len(keys), "key", "keys"))
	}
	return err
}
