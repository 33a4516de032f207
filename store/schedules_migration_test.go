package store_test

import (
	"testing"

	"signalbox/appliance/agent/schedule"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeKeepsTheDaysOnWhichSchedulesFire(t *testing.T) {
	t.Parallel()
	old := storetest.Open(t, atSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(tasksOfSchema7 + `;
			INSERT INTO schedules (id, project_no, engine, name, task_name, kind, expression, timezone, priority, args, kwargs, is_enabled,
				catch_up, source, anchor_at, decided_at, created_at, updated_at, scheduler)
			SELECT randomblob(16), 1, 'celery', 'n', 't', 'cron', '0 0 13 * 5', 'UTC', 'normal', '[]', '{}', 1, 'skip', 'imported_celerybeat',
				1, 1, 1, 1, * FROM (VALUES ('signalbox'), ('celery-beat'))`)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	db := storetest.Reopen(t, old)
	for scheduler, want := range map[string]schedule.DayRule{schedule.Own: schedule.EitherDay, "celery-beat": schedule.BothDays} {
		var s schedule.Schedule
		err := db.View(t.Context(), func(tx store.Reader) (err error) {
			s, err = schedule.ByName(tx, 1, scheduler, "n")
			return err
		})
		if err != nil || s.DayRule != want {
			t.Errorf("%s: %q, %v; want %s", scheduler, s.DayRule, err, want)
		}
	}
}
