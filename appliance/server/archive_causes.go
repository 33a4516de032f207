package server

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// causesOfFailures finds the alert behind each failed item: that of its job, or of a daemon's storage. It returns none unless every
// item has one.
func causesOfFailures(failures []batch.Failure, storage []registry.Alert) (causes []notify.Cause) {
	for _, f := range failures {
		var cause *notify.Cause
		i := slices.IndexFunc(storage, func(a registry.Alert) bool {
			cameFirst := f.At.IsZero() || !a.RaisedAt.After(f.At)
			return cameFirst && (a.DaemonNo == f.SourceNo || a.DaemonNo == f.TargetNo)
		})
		if i >= 0 {
			cause = &notify.Cause{Trigger: notify.SystemTrouble, Name: "archive", Since: storage[i].RaisedAt}
		}
		if f.HasJob {
			cause = &notify.Cause{Trigger: notify.JobFailed, Name: archive.Word(f.Operation), Since: f.At, Behind: cause}
		}
		if cause == nil {
			return nil
		}
		causes = append(causes, *cause)
	}
	return causes
}

// recheckPolicy is the notify.Recheck of an unmet policy.
func recheckPolicy(tx store.Reader, o *notify.Occurrence) (bool, []notify.Cause, error) {
	id, err := uuid.Parse(o.Links["policy_id"])
	if err != nil {
		return false, nil, err
	}
	unmet, err := policy.IsUnmet(tx, id)
	if err != nil {
		return false, nil, err
	}
	storage, err := registry.StorageAlerts(tx)
	return unmet, remainingCauses(o.Causes, storage, tx.Now()), err
}

// remainingCauses drops what has ended from a result of causesOfFailures. It too returns none unless every item has one.
func remainingCauses(causes []notify.Cause, storage []registry.Alert, now time.Time) (left []notify.Cause) {
	isOpen := func(c *notify.Cause) bool {
		if c.Trigger == notify.JobFailed {
			return now.Sub(c.Since) < notify.CauseLifetime
		}
		return slices.ContainsFunc(storage, func(a registry.Alert) bool { return a.RaisedAt.Equal(c.Since) })
	}
	for _, c := range causes {
		if c.Behind != nil && !isOpen(c.Behind) {
			c.Behind = nil
		}
		switch {
		case isOpen(&c):
			left = append(left, c)
		case c.Behind != nil:
			left = append(left, *c.Behind)
		default:
			return nil
		}
	}
	return left
}
