package store_test

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeMendsWaitingRetriesAndTasksSetBack(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	payload := func(task, priority string) string {
		return `{"engine":"celery","override_args":[1.0,1e+100,123456789012345678901,"\u00e9\n"],"override_kwargs":{"priority":"normal"},` +
			`"priority":` + priority + `,"task_id":"` + task + `"}`
	}
	retries := []struct{ task, status, before, after string }{
		{"plain", "pending", `"normal"`, `null`},
		{"plain", "pending", `"low"`, `"low"`},
		{"plain", "dispatched", `"normal"`, `"normal"`},
		{"urgent", "pending", `"high"`, `"high"`},
		{"urgent", "pending", `"normal"`, `"normal"`},
		{"never seen", "pending", `"normal"`, `"normal"`},
	}
	old := storetest.Open(t, storetest.AtSchema7(t))
	err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		if _, err := tx.Exec(storetest.TasksOfSchema7); err != nil {
			return err
		}
		for _, c := range retries {
			if _, err := tx.Exec(`INSERT INTO commands (id, project_no, agent_no, action, target_type, payload, status, issued_at,
				dispatched_at, timeout_at) VALUES (randomblob(16), 1, 1, 'retry_task', 'task', ?, ?, 1, 1, 2)`,
				payload(c.task, c.before), c.status); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	db := storetest.Reopen(t, old)
	if err := db.Update(t.Context(), "break a CHECK", func(tx *store.Tx) error {
		_, err := tx.Exec(`UPDATE tasks SET priority_reported = 2`)
		return err
	}); err == nil {
		t.Error("the upgrade left CHECK constraints switched off")
	}
	expect := func(want, query string, key any) {
		t.Helper()
		var got string
		err := db.View(t.Context(), func(tx store.Reader) error { return tx.QueryRow(query, key).Scan(&got) })
		if err != nil || got != want {
			t.Errorf("%v: %s, %v; want %s", key, got, err, want)
		}
	}
	for i, c := range retries {
		expect(payload(c.task, c.after), `SELECT payload FROM commands WHERE command_no = ?`, i+1)
	}
	for task, want := range map[string]string{"ended": "pending normal 0", "set-back": "started normal 0", "waiting": "pending normal 0",
		"requeued": "pending normal 0", "plain": "failure normal 0", "urgent": "failure high 0"} {
		expect(want, `SELECT concat_ws(' ', state, priority, priority_reported) FROM tasks WHERE task_id = ?`, task)
	}
}
