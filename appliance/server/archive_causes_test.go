package server

import (
	"slices"
	"testing"
	"time"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/notify"
)

func TestWhatExplainsFailedItems(t *testing.T) {
	type items = []batch.Failure
	type alerts = []notify.Trigger
	began := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	fault := []registry.Alert{{DaemonNo: 1, RaisedAt: began}}
	job := items{{TargetNo: 1, HasJob: true, At: began}}
	for name, c := range map[string]struct {
		failures items
		later    time.Duration
		open     []registry.Alert
		want     alerts
	}{
		"waits for the storage":     {items{{SourceNo: 1}}, 0, fault, alerts{notify.SystemTrouble}},
		"the storage is back":       {items{{SourceNo: 1}}, 0, nil, nil},
		"one is at another daemon":  {items{{SourceNo: 1}, {SourceNo: 2}}, 0, fault, nil},
		"failed before the storage": {items{{SourceNo: 1, At: began.Add(-time.Hour)}}, 0, fault, nil},
		"job and storage":           {job, 0, fault, alerts{notify.JobFailed, notify.SystemTrouble}},
		"job alone":                 {job, 0, nil, alerts{notify.JobFailed}},
		"old job and storage":       {job, 25 * time.Hour, fault, alerts{notify.SystemTrouble}},
		"old job alone":             {job, 25 * time.Hour, nil, nil},
	} {
		var got alerts
		for _, first := range remainingCauses(causesOfFailures(c.failures, fault), c.open, began.Add(c.later)) {
			for cause := &first; cause != nil; cause = cause.Behind {
				got = append(got, cause.Trigger)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
