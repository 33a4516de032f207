package console_test

import (
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
)

// BenchmarkTasksPage makes the list among a million tasks, 12 of them failed. Its budget is 50 ms, but for a search without
// hits, which reads every task.
func BenchmarkTasksPage(b *testing.B) {
	s := appliancetest.Start(b)
	v := signedIn(b, s, "operator")
	const tasks, slice = 1_000_000, 20_000
	first := s.Now().Add(-2 * time.Hour).UnixMilli()
	s.Stop()
	for from := 0; from < tasks; from += slice {
		s.Write(`WITH RECURSIVE n (i) AS (SELECT ?1 UNION ALL SELECT i + 1 FROM n WHERE i + 1 < ?2)
			INSERT INTO tasks (id, project_no, engine, task_id, name, queue, state, priority, args, worker_name, runtime_ms, created_at, updated_at)
			SELECT unhex(printf('%012x70008%015x', ?3 + i, i)), 1, 'celery', printf('%036d', i), 'app.task' || (i % 20), 'default',
			iif(i % 90000 = 0, 'failure', 'success'), 'normal', '[1]', 'web@vm', i % 900, (?3 + i) * 1000, (?3 + i) * 1000 FROM n`,
			from, from+slice, first)
	}
	s.Restart()
	run := func(name, query, want string) {
		v.get(tasksAt + query).shows(want)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				v.get(tasksAt + query)
			}
		})
	}
	run("all", "", "The latest 100 tasks")
	run("few failures", "?state=failure", "12 matching tasks")
	run("one name", "?name=app.task7", "The latest 100 matching")
	run("none running", "?state=started", "No tasks match")
	run("none recent", "?since=1h", "No tasks match")
	run("search without hits", "?search=nothing", "No tasks match")
	s.Stop()
	s.Write(`UPDATE tasks SET state = 'failure', exception = 'Refused', traceback = hex(zeroblob(500000)) WHERE task_no > ?`, tasks-100)
	s.Restart()
	run("tracebacks of 1 MB", "", "of which 100 failed")
}
