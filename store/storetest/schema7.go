package storetest

import (
	_ "embed" // for schema7
	"io/fs"
	"testing"
	"testing/fstest"

	"signalbox/store"
	"signalbox/store/migrations"
)

//go:embed testdata/schema_0007.sql
var schema7 string

// AtSchema7 opens a database as the release with schema 7 made it.
func AtSchema7(t testing.TB) Option {
	t.Helper()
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
	return func(o *store.Options) { o.Schema, o.Migrations = schema7, scripts }
}

// TasksOfSchema7 fills such a database with a project, an agent and tasks in several states.
const TasksOfSchema7 = `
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
