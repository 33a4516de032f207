package attention

import (
	"context"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/notify"
)

// alertRows says under which condition each kind of the registry's alerts reaches people.
var alertRows = map[archive.AlertKind]*condition.Condition{
	archive.AlertClockSkew:         condition.DaemonClock,
	archive.AlertMoveUnfinished:    condition.MoveUnfinished,
	archive.AlertEpochChanged:      condition.StateMismatch,
	archive.AlertDaemonRolledBack:  condition.StateMismatch,
	archive.AlertControlRolledBack: condition.StateMismatch,
	archive.AlertCommandConflict:   condition.StateMismatch,
	archive.AlertStateLost:         condition.StateMismatch,
	archive.AlertPlaceholder:       condition.StateMismatch,

	// These rows have other finders.
	archive.AlertManual:          condition.JobHeld,
	archive.AlertCommitConflict:  condition.JobHeld,
	archive.AlertUndecided:       condition.JobHeld,
	archive.AlertDuplicateDaemon: condition.DaemonPaused,
	archive.AlertRouteQuarantine: condition.RouteQuarantined,
	archive.AlertPurgeWaits:      condition.PurgeWaits,
	archive.AlertLastCopy:        condition.LastCopy,
	archive.AlertDaemonFailed:    condition.DaemonOffline,
	archive.AlertTorrentClient:   condition.TorrentClient,
	archive.AlertContentRoot:     condition.ContentRoot,
}

// daemonAlertRows have one entry for each daemon, because one accident can raise an alert for every job.
var daemonAlertRows = rows(condition.StateMismatch, condition.DaemonClock, condition.MoveUnfinished)

func (v survey) daemonAlerts(ctx context.Context, f *archiveFacts) error {
	since := v.src.Clock.Now().Add(-overFor)
	alerts := slices.DeleteFunc(slices.Clone(f.alerts), func(a registry.Alert) bool {
		if a.Kind == archive.AlertClockSkew {
			return date.Behind(v.src.Clock) // the server's clock is no measure then, and has its own alert
		}
		return alertRows[a.Kind] == condition.StateMismatch && a.LastAt.Before(since)
	})
	if len(alerts) == 0 {
		return nil
	}
	stops, err := v.src.Archive.Jobs.Stops(ctx, since, v.limit())
	if err != nil {
		return err
	}
	known := alertFacts{alerts: alerts, stops: stops}
	var found []Concern
	for _, d := range f.daemons {
		for _, a := range alerts {
			if a.DaemonNo != d.No || !known.needsEntry(a, d.Paused) {
				continue
			}
			c := known.concern(a, d.Name)
			found = addUp(found, c)
			if c.Condition == condition.MoveUnfinished {
				v.addCase(c.Condition, unfinishedMove(c, a))
			}
		}
	}
	for _, c := range found {
		v.addEntry(c.Condition, c)
		if c.Condition != condition.MoveUnfinished {
			v.addCase(c.Condition, c)
		}
	}
	return nil
}

const moveKeyPrefix = "move-"

// unfinishedMove is the case of one job in a daemon's entry.
func unfinishedMove(c Concern, a registry.Alert) Concern {
	daemon := c.Name
	c.Key, c.Name, c.reword = moveKeyPrefix+a.JobID.String(), a.JobTitle, labelledAs(daemon)
	c.group, c.sharesCause = a.DaemonID.String(), true
	c.headline = "the move of " + a.JobTitle + " is unfinished: " + daemon + " still has it"
	c.plural = "{n} moves are unfinished, and " + daemon + " still has their content: {names}"
	return c
}

// alertFacts are the open alerts, and the jobs that have entries of their own.
type alertFacts struct {
	alerts []registry.Alert
	stops  []job.Stop
}

func (f alertFacts) stopOf(a registry.Alert) *job.Stop {
	i := slices.IndexFunc(f.stops, func(s job.Stop) bool { return s.ID == a.JobID && !s.LacksSpace })
	if i < 0 {
		return nil
	}
	return &f.stops[i]
}

func (f alertFacts) needsEntry(a registry.Alert, daemonPaused bool) bool {
	if alertRows[a.Kind] == condition.StateMismatch {
		return !daemonPaused && f.stopOf(a) == nil
	}
	return slices.Contains(daemonAlertRows, alertRows[a.Kind])
}

func (f alertFacts) concern(a registry.Alert, daemon string) Concern {
	row := alertRows[a.Kind]
	c := Concern{Condition: row, Key: row.Name + "-" + a.DaemonID.String(), ID: a.DaemonID, Name: daemon, Detail: a.Detail, Count: 1,
		Since: a.RaisedAt}
	if a.Kind == archive.AlertControlRolledBack { // every daemon reports the same restore
		c.Key = row.Name + "-server"
	}
	switch row {
	case condition.MoveUnfinished:
		c.causes = []notify.CaseID{caseOf(condition.JobFailed, a.JobID)}
	case condition.StateMismatch:
		c.causes = f.stoppedBy(a)
	}
	return c
}

// stoppedBy returns the alert of a job that the server has stopped at the same daemon since it found the mismatch.
func (f alertFacts) stoppedBy(mismatch registry.Alert) []notify.CaseID {
	for _, a := range f.alerts {
		if a.DaemonNo != mismatch.DaemonNo || a.LastAt.Before(mismatch.LastAt) {
			continue
		}
		stop := f.stopOf(a)
		if stop == nil {
			continue
		}
		return []notify.CaseID{caseOf(condition.JobFailed, stop.ID), caseOf(condition.JobHeld, stop.ID)}
	}
	return nil
}

// addUp counts a concern into the entry with its key, or appends it.
func addUp(list []Concern, c Concern) []Concern {
	i := slices.IndexFunc(list, func(other Concern) bool { return other.Key == c.Key })
	if i < 0 {
		return append(list, c)
	}
	list[i].Count++
	if list[i].causes == nil {
		list[i].causes = c.causes
	}
	return list
}
