package schedule

import (
	"strings"
	"testing"
	"time"
)

func TestPreviewTiming(t *testing.T) {
	now := time.Date(2027, 3, 27, 12, 0, 0, 0, time.UTC) // Berlin's clocks skip 02:30 in the coming night
	hourly := &Schedule{Scheduler: Own, IsEnabled: true, AnchorAt: now.Add(-20 * time.Minute),
		Spec: Spec{Kind: Interval, Expression: "1h", Timezone: "UTC"}}
	for _, c := range []struct {
		d      Spec
		stored *Schedule
		want   string
	}{
		{Spec{Kind: Cron, Expression: "30 2 * * *", Timezone: "Europe/Berlin"}, nil, "Mar 28 01:00, Mar 29 00:30"},
		{Spec{Kind: Cron, Expression: "0 0 13 * 5", DayRule: BothDays}, nil, "Aug 13 00:00, Oct 13 00:00"},
		{Spec{Kind: Clocked, Expression: "2027-04-01T06:00"}, nil, "Apr 1 06:00"},
		{Spec{}, hourly, "Mar 27 12:40, Mar 27 13:40"},
		{Spec{Expression: "2h"}, hourly, "Mar 27 14:00, Mar 27 16:00"},
		{Spec{Kind: Clocked, Expression: "2020-01-01T00:00"}, nil, "must lie in the future"},
		{Spec{Kind: Cron, Expression: "0 0 30 2 *"}, nil, "never comes due"},
		{Spec{}, &Schedule{Scheduler: celeryBeat}, "celery-beat decides when this schedule runs"},
	} {
		p, err := PreviewTiming(c.d, c.stored, now, 2)
		var runs []string
		for _, at := range p.Runs {
			runs = append(runs, at.Format("Jan 2 15:04"))
		}
		if strings.Join(runs, ", ") != c.want && (err == nil || !strings.HasSuffix(err.Error(), c.want)) {
			t.Errorf("%q: %v, %v; want %s", c.d.Expression, runs, err, c.want)
		}
	}
}
