package admin

import (
	"context"

	"signalbox/appliance/ops/recovery"
	"signalbox/commands/cli"
	"signalbox/store"
)

var revokeCommands = map[string]string{
	"user":             "users disable",
	"api_key":          "apikeys revoke",
	"agent":            "agents revoke",
	"registration_key": "roomagents keys revoke",
}

const asInTheBackup = "schedules, rules, policies and bridges run as in the backup from the start, also those that you have changed or deleted since"

const messagesAreBack = "messages that were deleted or edited after the backup have their old text again"

// sayUndone names what works again after a restore. It revokes nothing, since a revocation may be the mistake that is being undone.
func sayUndone(ctx context.Context, o *cli.Options, r store.Restored) {
	o.Out.Say(asInTheBackup)
	o.Out.Say("keys, agents and users that were revoked or disabled after the backup work again: revoke or disable them once more")
	undone, err := recovery.UndoneBy(ctx, r)
	if err != nil {
		o.Out.Say("they cannot be listed from the former database: %v", err)
	} else if !undone.Continued && r.Kept != "" {
		o.Out.Say("they cannot all be listed: no former database here has what happened right after this backup")
	}
	sayRevived(ctx, o, undone)
	if err != nil {
		o.Out.Say(messagesAreBack+", and cannot be listed: %v", err)
	} else if !undone.Continued {
		o.Out.Say(messagesAreBack + ": delete or edit them once more")
	}
	sayRevivedMessages(ctx, o, undone)
}

func sayRevived(ctx context.Context, o *cli.Options, undone recovery.Undone) {
	revived, err := undone.Revived(ctx)
	if err != nil {
		o.Out.Say("they cannot be listed from the former database: %v", err)
		return
	}
	for _, one := range revived {
		o.Out.Say("  signalbox %s %s   # %s", revokeCommands[one.Kind], one.ID, cli.OneLine(one.Name))
	}
	changes, err := undone.Changes(ctx)
	if err != nil {
		o.Out.Say("other changes are undone too, and cannot be listed: %v", err)
	}
	for _, c := range changes {
		o.Out.Say("also undone, so repeat it if it is still wanted: %s %s (%s)", c.Action, cli.OneLine(c.Target), cli.Moment(c.At))
	}
}

// sayRevivedMessages prints no text of a message, since it may be a secret.
func sayRevivedMessages(ctx context.Context, o *cli.Options, undone recovery.Undone) {
	messages, err := undone.Messages(ctx)
	if err != nil {
		o.Out.Say(messagesAreBack+", and cannot be listed: %v", err)
		return
	}
	if len(messages) == 0 {
		return
	}
	o.Out.Say("also undone: these messages have their old text again, and agents can read it; repeat each change right after the start:")
	for _, m := range messages {
		command := "edit-message " + m.ID.String() + " TEXT"
		if m.Deleted {
			command = "delete-message " + m.ID.String()
		}
		o.Out.Say("  signalbox rooms %s   # %s:%d (%s)", command, cli.OneLine(m.Room), m.Position, cli.Moment(m.At))
	}
}
