package services

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/appliance/ops/doctor"
	"signalbox/transport/api/shape"
)

func statusOf(s *appliancetest.Server) (disk *shape.Disk, asked bool) {
	var status shape.Status
	s.Do("GET", "/status", nil, http.StatusOK, &status)
	return status.Disk, slices.ContainsFunc(status.Attention, func(c shape.Concern) bool { return c.Trigger == "history_limit_unset" })
}

func TestOlderDatabaseIsAskedBeforeAnythingIsDeleted(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now())) // so that no packing shrinks the database
	if d, asked := statusOf(s); asked || *d.History.Limit != "auto" || d.History.LimitBytes == 0 {
		t.Fatalf("new: %+v, asked %v", d.History, asked)
	}
	const tasks = 12_000
	s.WriteHistory(tasks)
	s.Stop()
	s.Write(`DELETE FROM meta WHERE key = 'history_limit'`)
	s.Restart()
	var effect shape.HistoryLimitEffect
	s.Do("PUT", "/disk/limit", shape.SetHistoryLimit{Limit: "20"}, http.StatusUnprocessableEntity, nil)
	s.Do("PUT", "/disk/limit", shape.SetHistoryLimit{Limit: "8MiB", DryRun: true}, http.StatusOK, &effect)
	d, asked := statusOf(s)
	if !asked || d.History.LimitBytes != 0 || effect.ExcessBytes == 0 || s.Count(`SELECT count(*) FROM tasks`) != tasks {
		t.Fatalf("older: %+v, asked %v, %+v", d.History, asked, effect)
	}

	limit := d.History.UsedBytes - 100<<10
	s.Do("PUT", "/disk/limit", shape.SetHistoryLimit{Limit: fmt.Sprint(limit)}, http.StatusOK, nil)
	s.Eventually("within the limit", func() bool { d, _ = statusOf(s); return d.History.UsedBytes <= limit-limit/25 })
	s.Stop()
	s.Restart()
	d, asked = statusOf(s)
	gone := tasks - s.Count(`SELECT count(*) FROM tasks`)
	if asked || d.History.LimitBytes != limit || gone == 0 || int(d.History.PrunedTasks) != gone || int(s.Metric("signalbox_history_pruned_tasks_total")) != gone ||
		s.Count(`SELECT count(*) FROM tasks WHERE state = 'failure'`) != tasks/10 || s.Count(`SELECT count(*) FROM audit_log WHERE action = 'history.limit_set'`) != 1 {
		t.Errorf("%d tasks are gone: %+v, asked %v", gone, d.History, asked)
	}
}

func TestForecastIsInStatusDoctorAndMetrics(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now()), appliancetest.WithConfig(func(c *config.Config) {
		c.Agent.HistorySizeLimit, c.Agent.DiskFreeWarning = "off", 1<<60
	}))
	s.Do("PUT", "/disk/limit", shape.SetHistoryLimit{Limit: "auto"}, http.StatusConflict, nil)
	var status shape.Status
	const full = "The disk is full now."
	s.Pump(10*time.Minute, "a forecast", func(wait <-chan time.Time) bool {
		<-wait
		s.Do("GET", "/status", nil, http.StatusOK, &status)
		return status.Disk.Forecast != nil && slices.ContainsFunc(status.Attention, func(c shape.Concern) bool { return strings.Contains(c.Next, full) })
	})
	var report doctor.Report
	s.Do("GET", "/doctor/machine", nil, http.StatusOK, &report)
	if !strings.Contains(fmt.Sprint(report), full) || *status.Disk.Forecast.DaysLeft != 0 || s.Metric("signalbox_disk_days_left") != 0 ||
		s.Metric(`signalbox_disk_usage_bytes{part="history"}`) == 0 {
		t.Errorf("%+v\n%v", status.Disk, report)
	}
}
