// Package tasktest helps the tests of packages that read tasks and events. Its own tests cover package task and those below it together.
package tasktest

import (
	"testing"
	"time"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// PackAll packs the stored events, however few and young they are, and returns how many.
func PackAll(t testing.TB, db store.Lane, now time.Time) int {
	t.Helper()
	exec := func(statement string, args ...any) {
		if err := db.Update(t.Context(), "test", func(tx *store.Tx) error { return tx.Do(statement, args...) }); err != nil {
			t.Fatal(err)
		}
	}
	exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)
INSERT INTO events (id, project_no, agent_no, engine, task_id, kind, occurred_at, payload)
SELECT randomblob(16), project_no, agent_no, '', '', 'filler', i, '{}' FROM n, (SELECT * FROM agents LIMIT 1)`, eventblock.MaxEvents)
	defer exec(`DELETE FROM events WHERE kind = 'filler'`)
	service, err := records.New(db, records.Options{RetentionDays: 1, Clock: clock.NewFake(now.Add(time.Hour))})
	if err != nil {
		t.Fatal(err)
	}
	n, err := sliced.Run(t.Context(), service.PackEvents)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
