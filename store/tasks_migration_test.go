package store_test

import (
	"io/fs"
	"os"
	"testing"
	"testing/fstest"

	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

// atSchema7 opens a database as the release with schema 7 made it.
func atSchema7(t *testing.T) storetest.Option {
	t.Helper()
	schema, err := os.ReadFile("testdata/schema_0007.sql")
	if err != nil {
		t.Fatal(err)
	}
	names, err := fs.Glob(migrations.FS, "000[2-7]_*.sql")
	if err != nil {
		t.Fatal(err)
	}
	scripts := fstest.MapFS{}
	for _, name := range names {
		text, err := migrations.FS.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		scripts[name] = &fstest.MapFile{Data: text}
	}
	return func(o *store.Options) { o.Schema, o.Migrations = string(schema), scripts }
}

const tasksOfSchema7 = `
INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	VALUES (randomblob(16), 'one', 'One', 'production', 'UTC', 10, 1, 'z', 1, 1);
INSERT INTO agents (id, project_no, name, token_hash, protocol_version, framework_adapter, engine_adapters, scheduler_adapters,
	capabilities, state, host, created_at, updated_at)
	VALUES (randomblob(16), 1, 'a', hex(zeroblob(32)), '0', 'unknown', '[]', '[]', '{}', 'unknown', '{}', 1, 1);
INSERT INTO tasks (id, project_no, name, created_at, updated_at, engine, task_id, state, priority, started_at)
	SELECT randomblob(16), 1, 'n', 1, 1, * FROM (VALUES
	('celery', 'ended', 'pending', 'normal', 1), ('celery', 'set-back', 'pending', 'normal', 1),
	('celery', 'waiting', 'pending', 'normal', NULL), ('rq', 'requeued', 'pending', 'normal', 1),
	('celery', 'plain', 'failure', 'normal', 1), ('celery', 'urgent', 'failure', 'high', 1));
INSERT INTO events (id, project_no, agent_no, task_no, engine, task_id, kind, occurred_at, payload)
	VALUES (randomblob(16), 1, 1, 1, 'celery', 'ended', 'task.succeeded', 1, '{}')`

func TestUpgradeMendsWaitingRetriesAndTasksSetBack(t *testing.T) {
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
	old := storetest.Open(t, atSchema7(t))
	err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		if _, err := tx.Exec(tasksOfSchema7); err != nil {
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
