package schedule_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

func TestTimingsAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	for kind, cases := range map[schedule.Kind]map[string]string{
		schedule.Cron:     {"30\t1\t*\t*\t*": "03-02 00:30", "0,30 * * * *": "03-01 12:30", "0 9 * April Friday": "04-02 07:00"},
		schedule.Interval: {"1.5h": "03-01 13:30", "1d12h": "03-03 00:00"},
		schedule.Clocked: {"2027-06-01T08:00+02:00": "06-01 06:00", "2027-06-01T08:00Z": "06-01 08:00", "2027-06-01 08:00:00+02:00": "06-01 06:00",
			"2027-06-01T08:00:00+0200": "06-01 06:00", "2027-06-01T08:00:00+02": "06-01 06:00", "20270601T0800": "06-01 06:00"},
	} {
		for expression, want := range cases {
			d := define(strings.Join(strings.Fields(expression), " "), kind, expression, "")
			d.Timezone = "europe/BERLIN"
			if s := r.create(d); s.NextRunAt.Format("01-02 15:04") != want || s.Timezone != "Europe/Berlin" || s.Expression != d.Name {
				t.Errorf("%q: stored as %q in %s, due at %v, want %s", expression, s.Expression, s.Timezone, s.NextRunAt, want)
			}
		}
	}
	for _, scheduler := range []string{schedule.Own, "celery-beat"} {
		good := define("good", schedule.Cron, "@daily", "")
		good.Scheduler = scheduler
		s := r.create(good)
		for _, c := range []struct{ expression, zone, field string }{
			{"0, 30 * * * *", "UTC", "expression"}, {"5,,10 * * * *", "UTC", "expression"}, {"0 ,30 * * * *", "UTC", "expression"},
			{"0 0 * * 1,", "UTC", "expression"}, {"0 0 * * mon, tue", "UTC", "expression"}, {"0,\u00a030 * * * *", "UTC", "expression"},
			{"@daily", "Mars/Olympus", "timezone"}, {"@daily", "localtime", "timezone"},
		} {
			d := good
			d.Name, d.Expression, d.Timezone, d.Source = "bad", c.expression, c.zone, "git"
			_, err := r.sched.Create(t.Context(), r.by, r.project, d)
			wantFault(t, err, fault.Invalid, c.field)
			_, err = r.sched.Update(t.Context(), r.by, r.project.No, s.ID,
				schedule.Patch{Edit: func(s *schedule.Spec) { s.Expression, s.Timezone = c.expression, c.zone }})
			wantFault(t, err, fault.Invalid, c.field)
			_, err = r.sched.Diff(t.Context(), r.project, schedule.Import{Schedules: []schedule.Definition{d}})
			wantFault(t, err, fault.Invalid, "schedules[0]."+c.field)
		}
	}
}

func TestWhatIsRefusedTodayGoesOnFiringWhereItIsStored(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	s := r.create(define("old", schedule.Cron, "0 30 * * * *", ""))
	r.update(func(tx *store.Tx) error {
		_, err := tx.Exec(`UPDATE schedules SET expression = '0, 30 * * * *'`)
		return err
	})
	for _, enabled := range []bool{false, true} {
		if _, err := r.sched.SetEnabled(t.Context(), r.by, r.project.No, s.ID, enabled); err != nil {
			t.Fatal(err)
		}
	}
	r.run(start.Add(2 * time.Hour))
	if fires := r.fires(s); len(fires) != 2 || fires[1].slot.Minute() != 30 {
		t.Errorf("fired %v", fires)
	}
	if got, _ := r.get(s); !strings.Contains(strings.Join(got.Notes(start).Texts(), ""), "read as 6 fields") {
		t.Errorf("the notes are %q", got.Notes(start).Texts())
	}
}

func TestNotesNameTheDayRuleAndThreeRuns(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		expression string
		rule       schedule.DayRule
		says, runs string
	}{
		{"0 9 13 * 5", schedule.EitherDay, "either matches", "Fri 2027-03-05, Fri 2027-03-12, Sat 2027-03-13."},
		{"0 9 13 * 5", schedule.BothDays, "both match", "Fri 2027-08-13, Fri 2028-10-13, Fri 2029-04-13."},
		{"0 9 */2 * 4", schedule.EitherDay, "Vixie", "Wed 2027-03-03, Thu 2027-03-04, Fri 2027-03-05."},
		{"0 0 9 1-31 * 5", schedule.EitherDay, "either matches", "Tue 2027-03-02, Wed 2027-03-03, Thu 2027-03-04."},
		{"0 9 1-31 * 5", schedule.BothDays, "", ""}, {"0 9 * * 5", schedule.EitherDay, "", ""}, {"@monthly", schedule.EitherDay, "", ""},
	} {
		s := schedule.Schedule{Scheduler: schedule.Own,
			Spec: schedule.Spec{Kind: schedule.Cron, Expression: c.expression, Timezone: "Asia/Tokyo", DayRule: c.rule}}
		note := strings.ReplaceAll(strings.Join(s.Notes(start).Texts(), ""), "T09:00:00+09:00", "")
		if (note == "") != (c.says == "") || !strings.Contains(note, c.says) || !strings.HasSuffix(note, c.runs) {
			t.Errorf("%q, %s: %q", c.expression, c.rule, note)
		}
	}
}
