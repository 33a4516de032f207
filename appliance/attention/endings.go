package attention

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// rediscovery is how long after a start the server's own conditions get to show again. Much of their evidence is in memory, so
// until then their absence proves nothing.
const rediscovery = 15 * time.Minute

// An ender finds out from its subject how a case has ended that its finder no longer returns. Its survey has the project, if there
// is one, and no snapshot. It returns the zero Ending while that is not known.
type ender func(survey, context.Context, notify.Subject) (notify.Ending, error)

// enders are for the rows whose absence can mean several things. Each scope has its table.
var enders = []map[*condition.Condition]ender{projectEnders, watchEnders, roomEnders, archiveEnders, serverEnders}

// inSnapshot gives an ender a survey that can read.
func inSnapshot(end func(survey, notify.Subject) (notify.Ending, error)) ender {
	return func(v survey, ctx context.Context, x notify.Subject) (ending notify.Ending, err error) {
		err = v.src.Store.View(ctx, func(tx store.Reader) (err error) {
			v.tx = tx
			ending, err = end(v, x)
			return err
		})
		return ending, err
	}
}

func recovered(title, evidence string) notify.Ending {
	return notify.Ending{Outcome: notify.Recovered, Title: title, Detail: evidence}
}

func removed(title, why string) notify.Ending {
	return notify.Ending{Outcome: notify.Removed, Title: title, Detail: why}
}

// abandoned is removed for a subject that is as unwell as before.
func abandoned(title, why string) notify.Ending {
	return notify.Ending{Outcome: notify.Removed, Title: title, Detail: why, LeavesEffects: true}
}

var expired = notify.Ending{Outcome: notify.Expired}

// endings says how those of the open subjects have ended that a check of the row has not found.
func (s *Service) endings(ctx context.Context, row *condition.Condition, found *Result, gone []notify.Subject) (map[string]notify.Ending, error) {
	if len(gone) == 0 {
		return nil, nil
	}
	v := survey{Service: s, query: everything, found: found, watching: true}
	var projects []access.Project
	if row.Scope == condition.Project {
		var err error
		projects, err = s.src.Access.ListProjects(ctx, false)
		if err != nil {
			return nil, err
		}
	}
	all := map[string]notify.Ending{}
	for _, x := range gone {
		v.project = access.Project{}
		if i := slices.IndexFunc(projects, func(p access.Project) bool { return p.No == x.ProjectNo }); i >= 0 {
			v.project = projects[i]
		}
		ending, err := v.ending(ctx, row, x)
		if err != nil {
			return nil, err
		}
		all[x.Key] = ending
	}
	return all, nil
}

func (v survey) ending(ctx context.Context, row *condition.Condition, x notify.Subject) (notify.Ending, error) {
	now, probed := v.src.Clock.Now(), v.found.probed[row]
	switch {
	case row.Scope == condition.Project && v.project.No == 0: // the project is archived
		return expired, nil
	case row.Scope != condition.Server && row.Scope != condition.Project && x.Links == nil && row != condition.DaemonOffline:
		return expired, nil // an earlier version has reported it, and kept nothing to look it up by
	case row.Scope == condition.Archive && v.src.Archive == nil, probed.Off:
		return removed("", "It is no longer checked, because that part of Signalbox is turned off."), nil
	case probed.Unproven:
		return notify.Ending{}, nil
	case row.Scope == condition.Server && row.Of == "" && !x.Seen && !probed.Measured && now.Sub(v.start).Abs() < rediscovery:
		return notify.Ending{}, nil
	}
	for _, table := range enders {
		if end := table[row]; end != nil {
			return end(v, ctx, x)
		}
	}
	switch {
	case row.Level == condition.Advice, row.Lasts > 0 && hasLasted(x, row.Lasts, now):
		return expired, nil
	case row.AllClear:
		return recovered("", ""), nil
	}
	return removed("", "It no longer needs attention."), nil
}

// hasLasted reports whether a case last happened so long ago.
func hasLasted(x notify.Subject, d time.Duration, now time.Time) bool {
	return now.Sub(x.Since) >= d && now.Sub(x.LastAt) >= d
}
