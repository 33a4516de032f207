package services

import (
	"testing"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeKeepsTheDaysOnWhichSchedulesFire(t *testing.T) {
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(storetest.TasksOfSchema7 + `;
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

func TestUpgradeLinksRunsToTheirTasks(t *testing.T) {
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(storetest.TasksOfSchema7 + `;
			INSERT INTO schedules (id, project_no, engine, name, task_name, kind, expression, timezone, priority, args, kwargs, is_enabled,
				catch_up, source, anchor_at, decided_at, created_at, updated_at, scheduler)
			VALUES (randomblob(16), 1, 'celery', 'n', 't', 'cron', '@daily', 'UTC', 'normal', '[]', '{}', 1, 'skip', 'git', 1, 1, 1, 1, 'signalbox');
			INSERT INTO commands (id, project_no, action, target_type, payload, status, issued_at, completed_at, timeout_at, result)
			SELECT randomblob(16), 1, 'schedule.fire', 'schedule', '{}', 'completed', 1, 1, 1, *
				FROM (VALUES ('{"task_id":"t-1"}'), ('{"task_id":{}}'), ('not JSON'), (NULL));
			INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, command_no, status, scheduled_for, fired_at)
			SELECT id, id, 1, 1, 'trigger', command_no, 'acked_success', 1, 1 FROM commands WHERE action = 'schedule.fire'`)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var got string
	err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT count(*) || ' ' || group_concat(task_id) FROM fires`).Scan(&got)
	})
	if err != nil || got != "4 t-1" {
		t.Errorf("runs and their tasks: %q, %v", got, err)
	}
}

func TestUpgradeRemembersWhichSlotsHaveFired(t *testing.T) {
	t.Parallel()
	created := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	ran := created.AddDate(0, 0, 10)
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		if _, err := tx.Exec(storetest.TasksOfSchema7); err != nil {
			return err
		}
		_, err := tx.Exec(`INSERT INTO schedules (id, project_no, engine, name, task_name, kind, expression, timezone, priority, args, kwargs,
				is_enabled, catch_up, source, scheduler, anchor_at, created_at, updated_at, decided_at, last_run_at)
			VALUES (randomblob(16), 1, 'celery', 'n', 't', 'cron', '@daily', 'UTC', 'normal', '[]', '{}', 1, 'skip', '', 'signalbox',
				?1, ?1, ?1, ?2, ?2)`, created, ran)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var s schedule.Schedule
	if err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) (err error) {
		s, err = schedule.ByName(tx, 1, schedule.Own, "n")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	s.DecidedAt = created // as after the clock was set back
	p, err := schedule.PreviewTiming(schedule.Spec{}, &s, created, 1)
	if err != nil || !p.Runs[0].Equal(ran.AddDate(0, 0, 1)) {
		t.Errorf("next runs %v, %v", p.Runs, err)
	}
}
