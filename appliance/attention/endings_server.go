package attention

import (
	"context"
	"slices"

	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

var serverEnders = map[*condition.Condition]ender{
	condition.BridgeFailing: inSnapshot(survey.endBridge),
	condition.UserSuspended: inSnapshot(survey.endSuspension),
	condition.Clock:         survey.endRefusal,

	// The titles of these alerts would mislead after "Resolved:".
	condition.Disk:             recoveredAs("the server's disk has enough space again"),
	condition.Backup:           recoveredAs("backups are being made again"),
	condition.BackupsGone:      survey.endAbsence,
	condition.Offsite:          recoveredAs("off-site backups work again"),
	condition.Replaced:         recoveredAs("this server has taken over again"),
	condition.HeartbeatFailing: recoveredAs("heartbeats reach the monitor again"),
	condition.Drill:            recoveredAs("the last backup has passed its restore test"),

	condition.DaemonRefused: removedAs("", "The daemons have connected, or have stopped trying."),
	condition.LimitUnset:    removedAs("a size limit for history is chosen", ""),
	condition.LostChanges:   removedAs("an admin has reviewed access", "The changes that were lost stay lost."),
	condition.WorkHeld:      removedAs("no work is held any more", "All of it was run or skipped."),
	condition.MasterSecret:  removedAs("", "The master secret is back or no longer needed, or its loss was accepted."),

	condition.OtherWriter:   notSeenLately,
	condition.Upgrade:       notSeenLately,
	condition.Idle:          notSeenLately,
	condition.ClientAddress: notSeenLately,
}

// notSeenLately ends a fault that shows only when somebody runs into it.
var notSeenLately = removedAs("", "It has not been seen for 15 minutes. That does not prove that it is fixed.")

func recoveredAs(title string) ender {
	return func(survey, context.Context, notify.Subject) (notify.Ending, error) {
		return recovered(title, ""), nil
	}
}

func removedAs(title, why string) ender {
	return func(survey, context.Context, notify.Subject) (notify.Ending, error) { return removed(title, why), nil }
}

func (v survey) endAbsence(context.Context, notify.Subject) (notify.Ending, error) {
	return recovered(v.found.probed[condition.BackupsGone].AllClear, ""), nil
}

func (v survey) endRefusal(context.Context, notify.Subject) (notify.Ending, error) {
	if len(v.found.Of(condition.ClockBehind)) > 0 { // agents' clocks cannot be judged then
		return notify.Ending{}, nil
	}
	return removed("", "The agent has connected, or has not tried for 15 minutes."), nil
}

func (v survey) endSuspension(x notify.Subject) (notify.Ending, error) {
	p, err := identity.PersonByID(v.tx, x.ID)
	found, err := store.Found(err)
	if found && p.DisabledAt == nil {
		return recovered("", "The user is enabled again."), nil
	}
	return removed("", "The user is now disabled."), err
}

func (v survey) endBridge(x notify.Subject) (notify.Ending, error) {
	if x.CaseID == caseOf(condition.BridgeFailing, x.ID) { // the list's entry; channels hear of the connection and the pairs
		return expired, nil
	}
	all, err := bridge.All(v.tx)
	i := slices.IndexFunc(all, func(b bridge.Bridge) bool { return b.ID == x.ID })
	if err != nil || i < 0 {
		return removed("", "The bridge was deleted."), err
	}
	b := &all[i]
	pair := slices.IndexFunc(b.Pairs, func(p bridge.Pair) bool { return pairOf(b, &p) == x.CaseID })
	switch {
	case !b.Enabled:
		return removed("", "The bridge was disabled."), nil
	case len(b.Pairs) == 0:
		return removed("", "The bridge has no rooms any more."), nil
	case pair < 0 && x.CaseID != connectionOf(b):
		return removed("", "The room is no longer paired."), nil
	case b.Error != "", pair >= 0 && b.Pairs[pair].Error != "":
		return notify.Ending{}, nil
	case pair >= 0:
		return recovered("", "The room is bridged again."), nil
	}
	return recovered("", "The bridge has connected and caught up."), nil
}
