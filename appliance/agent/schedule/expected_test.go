package schedule_test

import (
	"testing"
	"time"

	"signalbox/appliance/agent/schedule"
)

func TestExpectedAfter(t *testing.T) {
	t.Parallel()
	seen := time.Date(2026, 3, 6, 8, 59, 30, 0, time.UTC) // a Friday
	for _, c := range []struct {
		scheduler        string
		kind             schedule.Kind
		expression, zone string
		want             string // time after seen; "" for none
	}{
		{"celery-beat", schedule.Interval, "300.0", "UTC", "5m0s"},
		{"celery-beat", schedule.Interval, "0.5", "UTC", "500ms"},
		{"cron", schedule.Interval, "1h", "UTC", "1h0m0s"},
		{"celery-beat", schedule.Interval, "0", "UTC", ""},
		{"celery-beat", schedule.Interval, "NaN", "UTC", ""},
		{"celery-beat", schedule.Cron, "0 9 * * *", "UTC", "24h0m30s"}, // it came early, from a clock that is ahead
		{"celery-beat", schedule.Cron, "* * * * *", "UTC", "30s"},
		{"celery-beat", schedule.Cron, "0 11 * * *", "Europe/Berlin", "1h0m30s"},
		{"celery-beat", schedule.Cron, "0 9 * * mon-fri", "UTC", "72h0m30s"},
		{"celery-beat", schedule.Cron, "<freq: 10.00 seconds>", "UTC", ""},
		{"celery-beat", schedule.Solar, "sunset", "UTC", ""},
		{"celery-beat", schedule.Clocked, "2030-01-01T00:00:00Z", "UTC", ""},
		{"huey-periodic", schedule.Cron, "0 11 * * *", "UTC", "25h0m0s"}, // 11:00 of a zone that it does not report
		{"arq-cron", schedule.Cron, "* 9-17 * * 1-5", "UTC", "64h1m0s"},
		{"rq-scheduler", schedule.Cron, "*/10 * * * *", "UTC", "10m30s"},
	} {
		s := schedule.Schedule{Scheduler: c.scheduler, Spec: schedule.Spec{Kind: c.kind, Expression: c.expression, Timezone: c.zone,
			DayRule: schedule.BothDays}}
		got := ""
		if at := s.ExpectedAfter(seen); at != nil {
			got = at.Sub(seen).String()
		}
		if got != c.want {
			t.Errorf("%s %q: expected after %q, want %q", c.scheduler, c.expression, got, c.want)
		}
	}
}
