package attention

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

func (archiveEnd) offline(_ context.Context, d *daemonFacts) (notify.Ending, error) {
	if !d.Online {
		return removed("", "It is still offline, but a policy now lets it be away."), nil
	}
	return recovered("archive daemon "+d.Name+" is online again", ""), nil
}

func (e archiveEnd) away(ctx context.Context, d *daemonFacts) (notify.Ending, error) {
	switch {
	case !d.away.Since.IsZero() && !d.away.InUse:
		return removed("", "No enabled policy uses it any more."), nil
	case !d.away.Since.IsZero():
		return removed("", "Its policies have changed how long it may be away."), nil
	case e.v.isWithin(d.RegisteredAt, firstReport):
		return notKnownYet, nil
	}
	return e.diskBack(ctx, d, "", "backup disk "+d.Name, "backup disk "+d.Name)
}

// diskBack waits for a listing and for the backups to run, since another disk may have been accepted in the place of the missing one.
// A daemon lists and copies nothing until all of its roots are back.
func (e archiveEnd) diskBack(ctx context.Context, d *daemonFacts, root, disk, place string) (notify.Ending, error) {
	gone, known, err := e.v.src.Archive.Copies.GoneSince(ctx, d.No, root, e.Since)
	if err != nil || !known {
		return notKnownYet, err
	}
	ending := recovered(disk+" is back", "")
	if gone > 0 {
		ending = removed(place+" can be used again, but "+human.Plural(gone, "item that it had is", "items that it had are")+" gone",
			"It may be another disk, or an emptied one."+e.restoreAdvice(d))
		ending.IsBack = true
	}
	all, err := e.v.src.Archive.Backups.Statuses(ctx)
	for _, b := range all {
		isRead := b.From.No == d.No && cmp.Or(root, b.SourceRoot) == b.SourceRoot
		isWritten := b.To.No == d.No && cmp.Or(root, b.TargetRoot) == b.TargetRoot
		switch {
		case !isRead && !isWritten:
		case b.Running:
			return notKnownYet, err
		case len(b.Troubles) > 0:
			ending = removed(place+" can be used again, but the backup of "+b.Source()+" needs attention", b.Troubles[0].Reason)
			ending.IsBack = true
		}
	}
	return ending, err
}

func (e archiveEnd) restoreAdvice(d *daemonFacts) (text string) {
	for _, p := range e.facts.policiesOf(d) {
		if p.Rule.Source == d.ID {
			text += " `" + p.RestoreCommand() + "` copies back what that policy keeps."
		} else {
			text += " `signalbox policies retry " + p.Name + "` copies it there again at once."
		}
	}
	return text
}

func (archiveEnd) version(_ context.Context, d *daemonFacts) (notify.Ending, error) {
	if d.Mismatch() != "" {
		return notKnownYet, nil
	}
	return recovered("archive daemon "+d.Name+" has the server's version", "Its jobs continue."), nil
}

func (archiveEnd) pause(_ context.Context, d *daemonFacts) (notify.Ending, error) {
	return recovered("archive daemon "+d.Name+" gets jobs again", "Only one database has used its id for a while."), nil
}

func (e archiveEnd) clock(_ context.Context, d *daemonFacts) (notify.Ending, error) {
	switch {
	case !d.Online, date.Behind(e.v.src.Clock):
		return notKnownYet, nil
	case d.ClockSkew.Abs() >= registry.SkewShown:
		return alertDismissed, nil
	}
	return recovered("the clock of archive daemon "+d.Name+" is right again", ""), nil
}

func (e archiveEnd) mismatch(_ context.Context, d *daemonFacts) (notify.Ending, error) {
	i := slices.IndexFunc(e.facts.alerts, func(a registry.Alert) bool {
		return a.DaemonNo == d.No && alertRows[a.Kind] == condition.StateMismatch
	})
	if i >= 0 { // it has grown old, or a held job or the daemon's pause has taken its place
		return expired, nil
	}
	return removed("", "The alert was dismissed, or its job has ended."), nil
}

// storage knows nothing of a torrent client while a root is away, because a heartbeat has one problem.
func (e archiveEnd) storage(ctx context.Context, d *daemonFacts) (notify.Ending, error) {
	root, isRoot := strings.CutPrefix(e.Key, d.rootKey(""))
	isListed := slices.ContainsFunc(archive.SplitRootProblems(d.Problem), func(r archive.RootProblem) bool { return r.ID == root })
	switch {
	case !d.Attached, e.v.isWithin(d.RegisteredAt, firstReport):
		return notKnownYet, nil
	case isRoot && root != "" && !isListed:
		return e.rootBack(ctx, d, root)
	case d.Problem == "" && e.Key == d.clientKey():
		return recovered(d.Name+" can use its torrent client again", ""), nil
	case d.Problem == "" && isRoot: // a destination
		return e.destinationBack(ctx, d)
	case d.Problem == "":
		return recovered(d.Name+" can use all of its roots again", ""), nil
	case d.storage.No == 0:
		return alertDismissed, nil
	case isRoot && d.away.Allowed > 0:
		return removed("", "Its policies now let it be away."), nil
	}
	return notKnownYet, nil
}

func (e archiveEnd) rootBack(ctx context.Context, d *daemonFacts, root string) (notify.Ending, error) {
	working, _, err := e.v.rootsOf(ctx, d)
	if err != nil || working[root] != "" {
		return recovered(working[root]+" can be used again", ""), err
	}
	place := d.place(root)
	return e.diskBack(ctx, d, root, "the disk of "+place, place)
}

func (e archiveEnd) route(ctx context.Context) (notify.Ending, error) {
	routes, err := e.v.allRoutes(ctx, e.facts)
	i := slices.IndexFunc(routes, func(r route.View) bool { return r.ID == e.ID })
	switch {
	case i < 0:
		return removed("", "The route was removed."), err
	case !routes[i].Verdict.Ready:
		return notKnownYet, err
	case e.Condition != condition.RouteFallback.Name:
		return recovered("route "+routes[i].Name+" works again", ""), err
	case e.Links["transport"] == archive.WayText(routes[i].Way()):
		return removed("", "The slower transport was accepted."), err
	}
	return recovered("route "+routes[i].Name+" has left its slower transport", "It uses "+archive.WayText(routes[i].Way())+" now."), err
}
