package e2e

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// TestKillLoopIndexing kills the real binary while it builds a segment of the search index, because of late events.
func TestKillLoopIndexing(t *testing.T) {
	kills := min(fewerKills(t), 60)
	const tasks = 4500
	const lateEvents = 65 // enough for a rebuild
	p := newProcess(t, buildBinary(t))
	p.args = []string{"--agent-rate-limits=false"}
	p.start()
	m := p.mint("worker")
	event := func(kind string, task int) agentclient.Event {
		return agentclient.Event{ID: uuid.New(), Kind: kind, Engine: "celery", TaskID: fmt.Sprint(task), OccurredAt: time.Now().UTC(),
			Data: fmt.Sprintf(`{"args":[%d],"result":"late","task_name":"job%d"}`, task, task%50)}
	}
	var events []agentclient.Event
	for i := range tasks {
		events = append(events, event("task.received", i))
		if len(events) == 500 {
			m.report(t, events)
			events = nil
		}
	}
	text := func(query string) (s string) {
		db, err := sql.Open("sqlite", "file:"+filepath.Join(p.dir, "signalbox.db")+"?mode=ro&_pragma=busy_timeout(60000)")
		testkit.NoError(t, err)
		defer db.Close()
		testkit.NoError(t, db.QueryRow(`SELECT `+query).Scan(&s))
		return s
	}
	const state = `coalesce((SELECT state FROM task_segments), 'stale')`
	await := func(condition string) {
		for end := time.Now().Add(3 * time.Minute); text(condition) != "1"; <-time.After(5 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("indexing has stopped: the segment is %s", text(state))
			}
		}
	}
	check := func(late int) {
		for filter, want := range map[string]int{"--since=1d": tasks, "--name=job7": tasks / 50, "--state=success": late,
			"--words=late": late, "--words=1234": 1} {
			var counts shape.TaskCounts
			testkit.NoError(t, json.Unmarshal(testkit.Must(p.cli("tasks", "count", filter)), &counts))
			if counts.Total != int64(want) {
				t.Fatalf("%s: %d tasks, want %d", filter, counts.Total, want)
			}
		}
	}
	for i := range kills {
		events = nil
		for k := range lateEvents {
			events = append(events, event("task.succeeded", i*lateEvents+k))
		}
		m.report(t, events)
		p.kill(0) // a start does not wait a minute for its first round
		p.start()
		await(state + ` <> 'stale' AND NOT EXISTS (SELECT 1 FROM task_segment_changes)`)
		p.kill(rand.N(100 * time.Millisecond))
		t.Logf("killed with the segment %s", text(state))
		for _, table := range []string{"task_segment_words", "task_segment_labels"} {
			if text(`EXISTS (SELECT 1 FROM `+table+`)`) != text(state+` = 'indexed'`) {
				t.Fatalf("%s does not fit the segment's state", table)
			}
		}
		p.start()
		check((i + 1) * lateEvents)
	}
	await(state + ` = 'indexed'`)
	check(kills * lateEvents)
	testkit.Must(p.cli("db", "check"))
	p.stop()
}
