package admin

import (
	"strings"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/ops/recovery"
	"signalbox/commands/cli"
)

// sayCarried reports what a restore has kept of the changes since the backup, and what it has undone.
func sayCarried(o *cli.Options, c recovery.Carryover) {
	var counts []string
	for _, n := range c.Carried {
		counts = append(counts, human.Plural(n.N, n.One, n.Many))
	}
	if len(counts) > 0 {
		o.Out.Say("carried over from the former database: %s", strings.Join(counts, ", "))
	}
	if len(c.Admins) > 0 {
		o.Out.Say("that leaves no admin of the backup, so the present ones are carried over too: %s", cli.OneLine(strings.Join(c.Admins, ", ")))
	}
	if c.NoAdmin {
		o.Out.Say("no user or API key is an admin, as before the restore; on this machine, `signalbox console link` signs you in as one")
	}
	if c.Incomplete != nil {
		o.Out.Say("keys, agents and users that were revoked after the backup may work again, and deleted messages may be back: %s",
			cli.OneLine(c.Incomplete.Error()))
	}
	if c.Incomplete != nil || len(c.Admins) > 0 {
		o.Out.Say("the server needs attention until you have reviewed access and run `signalbox db review`")
	}
	o.Out.Say("schedules, rules and policies run as in the backup, also those that you have changed or deleted since, unless you have disabled them")
	if len(c.Undone) > 0 {
		o.Out.Say("these changes are undone, except for what is carried over; repeat what you still want:")
	}
	for _, change := range c.Undone {
		o.Out.Say("  %s %s (%s)", change.Action, cli.OneLine(change.Target), cli.Moment(change.At))
	}
}
