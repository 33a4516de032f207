package commands

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/transport/api/shape"
	"signalbox/transport/api/userkeys"
)

const revokeKeysFlag = "revoke-keys"

const keysHelp = `

The user's API keys and registration keys keep working, so they are listed. On a terminal you are asked whether to revoke them
now; --revoke-keys or --revoke-keys=false answers in advance. What the revoked keys set up stays active: it is listed, and on a
terminal you are asked whether to disable it. In a script, add --also-disable.`

// offersKeys prepares a command that resets a password for reviewKeys.
func offersKeys(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool(revokeKeysFlag, false, "also revoke the user's API keys and registration keys immediately")
	new(disableOffer).add(cmd)
	cmd.Long += keysHelp
	return cmd
}

// reviewKeys follows a password reset: it lists the user's keys on stderr, and revokes them if that is wanted. The reset has
// happened, so a failure is an error only where keys were to be revoked. own begins the command's JSON.
func (o *options) reviewKeys(cmd *cobra.Command, c *client, user string, own document) error {
	ctx := cmd.Context()
	revoke, _ := cmd.Flags().GetBool(revokeKeysFlag)
	l, err := userkeys.Of(user, func(path string, query url.Values, out any) error { return c.get(ctx, path, query, out) })
	finish := func(err error) error {
		return cmp.Or(o.print(own.with("user_keys", l), nil), err)
	}
	if err != nil {
		if revoke {
			return finish(fmt.Errorf("no key was revoked: %w", err))
		}
		l.Gaps = append(l.Gaps, "their keys could not be listed: "+err.Error())
	}
	o.listKeys(l)
	if len(l.Keys) > 0 && !cmd.Flags().Changed(revokeKeysFlag) && !o.json && o.stdio.InIsTerminal {
		revoke = new(confirmation).ask(o, "Revoke these keys now, and the keys created with them?") == nil
	}
	offer := *cmd.Flags().Lookup("also-disable").Value.(*disableOffer)
	if !revoke {
		if offer.flagged() {
			o.out.say("warning: --also-disable had no effect, because no key was revoked; add --revoke-keys")
		}
		return finish(nil)
	}
	left := o.revokeKeys(ctx, c, l.Keys, offer)
	if left.err == nil && len(l.Gaps) > 0 {
		left.err = exitf(ExitAuth, "some keys may still work: %s", strings.Join(l.Gaps, "; "))
	}
	return left.finish(o, own.with("user_keys", l))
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
		o.out.say("A new password does not revoke these keys:")
	}
	for _, k := range l.Keys {
		facts, command := "created "+o.out.relative(&k.CreatedAt), "roomagents keys revoke"
		if k.Kind == userkeys.APIKey {
			command = "apikeys revoke"
		}
		if k.LastUsedAt != nil {
			facts += ", last used " + o.out.relative(k.LastUsedAt)
		}
		o.out.say("  %s (%s): signalbox %s %s", oneLine(k.Label()), facts, command, k.ID)
	}
}

// revokeKeys revokes the keys, and makes the offer for those that it could revoke.
func (o *options) revokeKeys(ctx context.Context, c *client, keys []userkeys.Key, offer disableOffer) offerResult {
	var caller shape.Who
	if len(keys) > 0 {
		if err := c.get(ctx, "/whoami", nil, &caller); err != nil {
			return offerResult{err: err}
		}
	}
	var (
		revoked []string
		left    offerResult
		early   bool
	)
	err := userkeys.Revoke(keys, caller.Principal, func(path string) error {
		if early = path == apiPath("api-keys", caller.Principal); early { // it goes last, and nothing can be done after it
			offer.concern = outlivesRevocation
			left = offer.runEach(ctx, o, c, append(revoked, path))
		}
		err := c.do(ctx, http.MethodDelete, path, nil, nil, nil)
		if err == nil {
			revoked = append(revoked, path)
		}
		return err
	})
	if len(revoked) > 0 {
		o.out.say("Revoked %s.", human.Plural(len(revoked), "key", "keys"))
	}
	if !early {
		left = offer.runEach(ctx, o, c, revoked)
	}
	left.err = cmp.Or(err, left.err)
	return left
}
