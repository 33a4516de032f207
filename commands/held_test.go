package commands

import (
	"database/sql"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

// printed runs a command, and compares its exit code and everything that it prints.
func printed(t *testing.T, r *run, code int, pattern string, args ...string) {
	t.Helper()
	schema, err := os.ReadFile("../schema.sql")
	if err != nil {
		t.Fatal(err)
	}
	opts, out, talk := r.options("", false)
	opts.Assets.Schema = string(schema)
	got := execute(t.Context(), opts, args)
	if text := talk.String() + out.String(); got != code || !regexp.MustCompile("(?s)"+pattern).MatchString(text) {
		t.Errorf("%v: exit code %d, want %d and %s in:\n%s", args, got, code, pattern, text)
	}
}

// inDatabase runs a statement on the database of a stopped server.
func inDatabase(t *testing.T, path, statement string, into ...any) {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if len(into) > 0 {
		err = db.QueryRow(statement).Scan(into...)
	} else {
		_, err = db.Exec(statement)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// twoOverdueSchedules are a daily and a one-off schedule whose time has passed, in any version of the schema.
const twoOverdueSchedules = `INSERT INTO schedules (id, project_no, engine, scheduler, name, task_name, kind, expression, timezone, priority,
	args, kwargs, is_enabled, catch_up, source, anchor_at, decided_at, next_run_at, created_at, updated_at)
	SELECT randomblob(16), 1, 'celery', 'z4j-scheduler', column1, 'a.b', column2, column3, 'UTC', 'normal', '[]', '{}', 1, 'fire_one_missed',
		'api', 1577836000000000, 1577836000000000, 1577836800000000, 1, 1
	FROM (VALUES ('overdue-daily', 'cron', '0 0 * * *'), ('overdue-once', 'clocked', '2020-01-01T00:00:00Z'))`

func TestHeldWorkIsListedAndDecided(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"restore", "snapshot"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			r := &run{dir: appliancetest.ShortDir(t)}
			file := filepath.Join(t.TempDir(), "copy.db")
			t.Run("before", func(t *testing.T) {
				serveForTest(t, r.dir)
				printed(t, r, cli.ExitOK, "", "backup", file)
				printed(t, r, cli.ExitOK, "nothing is held", "held", "list")
			})
			if way == "restore" {
				inDatabase(t, file, twoOverdueSchedules)
				printed(t, r, cli.ExitUsage, `will hold.*overdue-daily.*overdue-once.*Confirm with --yes`, "restore", file)
				printed(t, r, cli.ExitOK, `will hold.*overdue-daily[^\n]*held\n.*overdue-once.*signalbox held list`, "restore", file, "--yes")
				serveAgain(t, r.dir)
			} else {
				inDatabase(t, filepath.Join(r.dir, "signalbox.db"), twoOverdueSchedules)
				serveAgain(t, r.dir, "--restored")
			}
			printed(t, r, cli.ExitOK, `2 items are held after a restore.*scheduled_run +default +overdue-once.*overdue-daily`, "status")
			printed(t, r, cli.ExitOK, `overdue-daily +buffered \(held\)`, "fires", "list")
			var list struct{ Items []struct{ ID string } }
			runJSON(t, r, cli.ExitOK, &list, "held", "list")
			printed(t, r, cli.ExitUsage, "either IDs or --all", "held", "run")
			printed(t, r, cli.ExitUsage, `Run 2 scheduled runs\? Confirm with --yes`, "held", "run", "--all")
			printed(t, r, cli.ExitOK, "0 items", "held", "run", "--all", "--kind", "purge")
			printed(t, r, cli.ExitNotFound, "nothing with the id", "held", "run", list.Items[0].ID, "zzzz")
			printed(t, r, cli.ExitOK, "1 item skipped", "held", "skip", list.Items[0].ID[:8])
			printed(t, r, cli.ExitOK, "1 item released to run", "held", "run", "--all", "--yes")
			printed(t, r, cli.ExitOK, `overdue-daily +buffered.*overdue-once +buffer_expired[^\n]*skipped|overdue-once +buffer_expired.*overdue-daily +buffered`, "fires", "list")
		})
	}
}

func TestRollbackStopsWhatTheOldVersionWouldRepeat(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	releasedDataDir(t, r.dir)
	database := filepath.Join(r.dir, "signalbox.db")
	inDatabase(t, database, twoOverdueSchedules+`;
		INSERT INTO commands (id, project_no, agent_no, action, target_type, target_id, payload, status, issued_at, timeout_at)
		VALUES (randomblob(16), 1, 1, 'retry_task', 'task', 'celery:open', '{}', 'pending', 1, 4102444800000000)`)
	t.Run("upgraded", func(t *testing.T) { serveAgain(t, r.dir) })
	printed(t, r, cli.ExitOK, `cannot hold it.*overdue-once[^\n]*skipped\n.*celery:open +times out`, "restore", "--before-upgrade", "--yes")
	var due int
	inDatabase(t, database, `SELECT (SELECT count(*) FROM schedules WHERE decided_at < next_run_at AND next_run_at < unixepoch() * 1000000) +
		(SELECT count(*) FROM pending_fires) + (SELECT count(*) FROM commands WHERE completed_at IS NULL AND timeout_at > unixepoch() * 1000000)`, &due)
	if due != 0 {
		t.Errorf("%d things are still due", due)
	}
}

// The old version notices the rollback itself and keeps no record of it, so the next upgrade must find ours.
func TestRollbackLeavesRetriesUnknown(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	releasedDataDir(t, r.dir)
	database := filepath.Join(r.dir, "signalbox.db")
	inDatabase(t, database, `INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, finished_at, created_at, updated_at)
		VALUES (randomblob(16), 1, 'celery', 'order', 'charge', 'failure', 'normal', 1, 1, unixepoch() * 1000000)`)
	t.Run("upgraded", func(t *testing.T) { serveAgain(t, r.dir) })
	printed(t, r, cli.ExitOK, "Retries since the snapshot are forgotten", "upgrade", "rollback", "--yes")
	t.Run("upgraded again", func(t *testing.T) { serveAgain(t, r.dir) })
	inDatabase(t, database, `DELETE FROM meta WHERE key LIKE 'restored_at%'; DELETE FROM task_retries`)
	serveAgain(t, r.dir)
	printed(t, r, cli.ExitOK, "skipping 1 task from before a restore", "bulk-retries", "start", "--task-id", "order", "--dry-run")
}
