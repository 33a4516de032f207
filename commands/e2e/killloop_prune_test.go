package e2e

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// TestKillLoopPruning kills the real binary while it deletes history for a lowered size limit. After each kill, tasks are gone
// with all their events, oldest first, counted and marked as a gap; failures and open tasks are all there.
func TestKillLoopPruning(t *testing.T) {
	kills := min(fewerKills(t), 8)
	const tasks = 12_000
	p := newProcess(t, buildBinary(t))
	p.args = []string{"--agent-rate-limits=false"}
	p.start()
	run := func(args ...string) []byte {
		t.Helper()
		out, err := p.cli(args...)
		testkit.NoError(t, err)
		return out
	}
	history := func() shape.HistoryLimit {
		var out struct{ Disk shape.Disk }
		testkit.NoError(t, json.Unmarshal(run("disk", "show"), &out))
		return out.Disk.History
	}
	run("disk", "limit", "off")
	m := p.mint("worker")
	var events []agentclient.Event
	for i := range tasks {
		last := [...]string{"task.failed", "task.started", "task.succeeded"}[min(i%100, 2)]
		for _, kind := range []string{"task.received", last} {
			events = append(events, agentclient.Event{ID: uuid.New(), Kind: kind, Engine: "celery", TaskID: fmt.Sprint(i), OccurredAt: time.Now().UTC(),
				Data: `{"args":["` + strings.Repeat("x", 500) + `"],"task_name":"t"}`})
		}
		if len(events) == 500 {
			m.report(t, events)
			events = nil
		}
	}
	if _, err := p.cli("disk", "limit", "12MiB"); err == nil || history().LimitBytes != 0 {
		t.Fatal("a limit that deletes was set without --yes")
	}
	count := func(query string) (n int) {
		t.Helper()
		db, err := sql.Open("sqlite", "file:"+filepath.Join(p.dir, "signalbox.db")+"?mode=ro&_pragma=busy_timeout(60000)")
		testkit.NoError(t, err)
		defer db.Close()
		testkit.NoError(t, db.QueryRow(`SELECT `+query).Scan(&n))
		return n
	}
	const (
		pruned = `coalesce((SELECT CAST(value AS TEXT) ->> 'tasks' FROM meta WHERE key = 'history_evicted'), 0)`
		gap    = `(SELECT CAST(CAST(value AS TEXT) AS INTEGER) FROM meta WHERE key = 'events_pruned:1')`
		over   = `(page_count - freelist_count) * 4096 > 12 << 20 FROM pragma_page_count, pragma_freelist_count`
	)
	awaitMoreThan := func(gone int) {
		for end := time.Now().Add(2 * time.Minute); count(pruned) <= gone && count(over) == 1; <-time.After(2 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("pruning has stopped: %s", history().Text)
			}
		}
	}
	run("disk", "limit", "12MiB", "--yes")
	for gone := 0; kills > 0; kills-- {
		awaitMoreThan(gone)
		p.kill(rand.N(20 * time.Millisecond))
		gone = count(pruned)
		t.Logf("killed with %d tasks pruned; still over the limit: %d", gone, count(over))
		for query, want := range map[string]int{
			`count(*) FROM tasks`:                                                   tasks - gone,
			`count(*) FROM tasks WHERE state <> 'success'`:                          tasks / 50,
			`count(*) FROM events WHERE task_no NOT IN (SELECT task_no FROM tasks)`: 0,
			`count(*) FROM events`:                                                  2 * (tasks - gone),
			`count(*) FROM tasks WHERE state = 'success' AND 2 * task_no <= ` + gap: 0,
			gap + ` + count(*) FROM events WHERE event_no > ` + gap:                 2 * tasks,
		} {
			if got := count(query); got != want {
				t.Fatalf("%s: %d, want %d", query, got, want)
			}
		}
		p.start()
	}
	awaitMoreThan(tasks)
	if h := history(); h.UsedBytes > h.LimitBytes || h.UsedBytes < h.LimitBytes/10*9 {
		t.Error(h.Text)
	}
	run("db", "check")
	p.stop()
}
