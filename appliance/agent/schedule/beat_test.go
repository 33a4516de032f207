package schedule_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/schedule"
)

func beatEntry(expression string) *schedule.Schedule {
	return &schedule.Schedule{Scheduler: "celery-beat", ReportedBy: new(uuid.New()),
		Spec: schedule.Spec{Kind: schedule.Cron, Expression: expression, Timezone: "UTC", DayRule: schedule.BothDays}}
}

var beatSeen = time.Date(2026, 3, 6, 8, 10, 0, 0, time.UTC)

// Each entry is as the adapter reports it, with the crontab line that means the same.
var beatForms = map[string]string{
	"0 6, 18 * * *":              "0 6,18 * * *",
	"0 7 1, 15 * *":              "0 7 1,15 * *",
	"0, 30 * * * *":              "0,30 * * * *",
	"0 ,30 6 , 18 * * *":         "0,30 6,18 * * *",
	"0 [6, 18] * * *":            "0 6,18 * * *",
	"(5,) {18, 6} * * (1, 3)":    "5 6,18 * * 1,3",
	"0 frozenset({4, 2}) * * *":  "0 2,4 * * *",
	"range(0, 60, 20) * * * *":   "0,20,40 * * * *",
	"0 range(8, 11) * * *":       "0 8-10 * * *",
	"0 range(20, -1, -10) * * *": "0 0,10,20 * * *",
	"*/60 * * * *":               "0 * * * *",
	"0 */24 * * *":               "0 0 * * *",
	"0 22-5/3 * * *":             "0 22,1,4 * * *",
	"0 0 * * fri-mon":            "0 0 * * 5,6,0,1",
	"0 0 * * Tues,THURSDAY":      "0 0 * * 2,4",
	"0 0 */10 nov-feb *":         "0 0 1,11,21,31 11,12,1,2 *",
	"0 0 1-7 * mon":              "0 0 1-7 * 1",
}

func TestBeatEntriesFollowCelerysGrammar(t *testing.T) {
	t.Parallel()
	for reported, crontab := range beatForms {
		entry, record := beatEntry(reported), beatEntry(crontab)
		record.ReportedBy = nil
		at := beatSeen
		for range 20 {
			got, want := entry.ExpectedAfter(at), record.ExpectedAfter(at)
			if got == nil || !got.Equal(*want) {
				t.Errorf("%q after %v: expected at %v, want %v", reported, at, got, want)
				break
			}
			at = *want
		}
		if notes := entry.Notes(at); len(notes) != len(record.Notes(at)) || entry.Unmonitored(at) {
			t.Errorf("%q has the notes %v; unmonitored: %t", reported, notes, entry.Unmonitored(at))
		}
	}
}

func TestBeatIntervalsAreNeverExpectedEarly(t *testing.T) {
	t.Parallel()
	for reported, want := range map[string]time.Duration{
		"<freq: now>":           time.Second,
		"<freq: 1.00 second>":   time.Second,
		"<freq: 20.00 seconds>": 20 * time.Second,
		"<freq: 5.00 minutes>":  5 * time.Minute,
		"<freq: 1.67 hours>":    100*time.Minute + 30*time.Second,
		"<freq: 1.00 day>":      24*time.Hour + 432*time.Second,
	} {
		got := beatEntry(reported).ExpectedAfter(beatSeen)
		if got == nil || got.Sub(beatSeen) != want {
			t.Errorf("%q: expected at %v, want after %v", reported, got, want)
		}
	}
}

func TestWhatCannotBeMonitored(t *testing.T) {
	t.Parallel()
	for _, reported := range []string{"<myapp.Holidays object at 0x7f3c>", "0 9 * * mon tue", "0 [] * * *", "*/0 * * * *", "0 0 30 2 *",
		"0 range(0, 99999999999999999999) * * *", "<freq: 9999.00 days>", "unknown"} {
		if !beatEntry(reported).Unmonitored(beatSeen) {
			t.Errorf("%q is monitored", reported)
		}
	}
	solar, once, announced := beatEntry("sunset"), beatEntry("2030-01-01T00:00:00Z"), beatEntry("unknown")
	solar.Kind, once.Kind, announced.DueAt = schedule.Solar, schedule.Clocked, &beatSeen
	if !solar.Unmonitored(beatSeen) || !once.Unmonitored(beatSeen) || announced.Unmonitored(beatSeen) {
		t.Error("solar and clocked entries are monitored only if their scheduler announces the next run")
	}
}

func FuzzBeatEntry(f *testing.F) {
	for reported := range beatForms {
		f.Add(reported)
	}
	f.Add("<freq: 1.67 hours>")
	f.Fuzz(func(t *testing.T, reported string) {
		at := beatEntry(reported).ExpectedAfter(beatSeen)
		if at != nil && !at.After(beatSeen) {
			t.Errorf("expected at %v, before the last run", at)
		}
	})
}
