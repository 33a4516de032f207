package schedule

import (
	"testing"
	"time"

	"github.com/google/uuid"
)

func TestRunsShowASecondSchedulerOnlyByItsRhythm(t *testing.T) {
	const minutely, nightly, interval, day = "* * * * *", "0 0 * * *", "20.0", 86400
	for name, tc := range map[string]struct {
		expression    string
		seconds       []float64
		doubled, once bool
	}{
		"one beat":                      {minutely, []float64{0, 60, 120}, false, true},
		"two beats":                     {minutely, []float64{0, 60, 60.1}, true, false},
		"two beats from the start":      {nightly, []float64{0, 0.1}, true, false},
		"two beats and a busy queue":    {nightly, []float64{0, day + 40, day + 41}, true, false},
		"one clock is ahead":            {minutely, []float64{0, 59, 60}, true, false},
		"two beats after an outage":     {minutely, []float64{0, 429, 480, 480.1, 540, 540.1}, true, false},
		"two beats after a manual run":  {minutely, []float64{0, 30, 60, 60.1, 120, 120.1, 180, 180.1}, true, false},
		"one has been stopped":          {minutely, []float64{0, 0.1, 60}, false, true},
		"a backlog arrives at once":     {minutely, []float64{0, 120, 120.1}, false, false},
		"a backlog is the first news":   {minutely, []float64{30, 30.1}, false, false},
		"a backlog is worked off":       {minutely, []float64{0, 300, 330, 360, 390, 420, 450, 480, 510}, false, false},
		"the application sends it":      {minutely, []float64{0, 25, 60, 100, 120, 121}, false, false},
		"more runs than processes":      {minutely, []float64{0, 60, 60.1, 60.2}, false, false},
		"an interval":                   {interval, []float64{0, 20, 40, 60, 80, 100, 120, 140, 160, 180}, false, true},
		"an interval, in step":          {interval, []float64{0, 0.1, 20, 20.1, 40, 40.1, 60, 60.1, 80, 80.1}, true, false},
		"an interval, out of step":      {interval, []float64{0, 7, 20, 27, 40, 47, 60, 67, 80, 87}, true, false},
		"an interval and other senders": {interval, []float64{0, 7, 20, 33, 40, 42, 60, 71, 80, 87}, false, false},
		"an interval with a backlog":    {interval, []float64{0, 200, 200, 200, 200, 200, 200, 200, 200, 200, 200}, false, false},
		"an interval, one stopped":      {interval, []float64{0, 7, 20, 27, 40, 47, 60, 67, 80, 87, 107}, false, true},
		"a long interval":               {"86400.0", []float64{0, 500, day, day + 500}, true, false},
	} {
		s := Schedule{Scheduler: celeryBeat, ReportedBy: new(uuid.New()), Spec: Spec{Kind: Interval, Expression: tc.expression, Timezone: "UTC"}}
		if tc.expression == minutely || tc.expression == nightly {
			s.Kind, s.DayRule = Cron, BothDays
		}
		var runs []time.Time
		for _, n := range tc.seconds {
			runs = append(runs, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n*float64(time.Second))))
		}
		got := s.rhythmOf(runs, 2, runs[len(runs)-1].Add(30*time.Second))
		if got.isDoubled() != tc.doubled || got.ranOnce != tc.once {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestASlotWhoseSecondRunMayStillComeDecidesNothing(t *testing.T) {
	s := Schedule{Scheduler: celeryBeat, ReportedBy: new(uuid.New()), Spec: Spec{Kind: Cron, Expression: "* * * * *", Timezone: "UTC"}}
	first := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	next := first.Add(time.Minute)
	got := s.rhythmOf([]time.Time{first, first, next}, 2, next.Add(time.Second))
	if !got.isDoubled() || got.ranOnce {
		t.Errorf("%+v", got)
	}
}
