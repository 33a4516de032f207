package server

import (
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/notify"
	"signalbox/store"
)

// causesOfFailures finds the alert behind each failed item: that of its job, or of a daemon's storage. It returns none unless every
// item has one.
func causesOfFailures(tx store.Reader, failures []batch.Failure) (causes []notify.Cause, err error) {
	alerts, err := registry.StorageAlerts(tx)
	if err != nil {
		return nil, err
	}
	for _, f := range failures {
		var cause *notify.Cause
		i := slices.IndexFunc(alerts, func(a registry.Alert) bool { return a.DaemonNo == f.SourceNo || a.DaemonNo == f.TargetNo })
		if i >= 0 {
			cause = &notify.Cause{Trigger: notify.SystemTrouble, Name: "archive", Since: alerts[i].RaisedAt}
		}
		if f.HasJob {
			cause = &notify.Cause{Trigger: notify.JobFailed, Name: archive.Word(f.Operation), Since: f.At, Behind: cause}
		}
		if cause == nil {
			return nil, nil
		}
		causes = append(causes, *cause)
	}
	return causes, nil
}
