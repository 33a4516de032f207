package e2e

import (
	"slices"
	"testing"
)

// One thread of the fixture's runner gets a run in each state. Items 9003 and 9004 share a run.
const releasedRuns = `
WITH v(no, root) AS (VALUES (9001, NULL), (9002, 9001), (9003, 9001), (9004, 9001), (9005, 9001), (9006, 9001))
INSERT INTO room_items (item_no, room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name, body, thread_root_no,
	automatic, created_at)
SELECT no, (SELECT room_no FROM room_runs), no, randomblob(16), 'message', 'person', 1, 'ann', 'Ann', 'deploy', root, 0, no FROM v;
WITH v(no, state, started, merged) AS (VALUES (9001, 'answered', 1, NULL), (9002, 'ended', NULL, NULL), (9003, 'ended', NULL, 9004),
	(9004, 'running', 1, NULL), (9005, 'queued', NULL, NULL), (9006, 'queued', NULL, NULL))
INSERT INTO room_runs (item_no, room_agent_no, room_no, thread_no, floor, state, id, started_at, merged_into)
SELECT no, room_agent_no, room_no, 9001, floor, v.state, iif(started, randomblob(16), NULL), started, merged
FROM v, (SELECT * FROM room_runs LIMIT 1)`

func TestReleasedRunsBecomeOrders(t *testing.T) {
	t.Parallel()
	const fixture = "schema-120/server.db.gz"
	path := unpackReleased(t, fixture, t.TempDir(), releasedRuns)
	before := plainSQLite(t, path)
	runs := selectTexts(t, before, `SELECT concat_ws(' ', item_no, room_agent_no, hex(id), token_hash) FROM room_runs WHERE id IS NOT NULL ORDER BY 1`)
	before.Close()
	upgradeReleased(t, fixture, path)
	db := plainSQLite(t, path)
	defer db.Close()
	started := selectTexts(t, db, `SELECT concat_ws(' ', item_no, room_agent_no, hex(id), token_hash) FROM room_orders
		WHERE started_at IS NOT NULL AND run_no IS NULL ORDER BY 1`)
	if !slices.Equal(started, runs) {
		t.Errorf("the runs %q became %q", runs, started)
	}
	got := selectTexts(t, db, `SELECT concat_ws(' ', item_no, requester_name, order_mode, state, nullif(hold || reason, ''),
		(SELECT item_no FROM room_orders WHERE order_no = o.run_no)) FROM room_orders o JOIN room_agents USING (room_agent_no)
		WHERE item_no > 9000 ORDER BY order_no`)
	want := []string{"9001 Ann script done", "9002 Ann script failed unknown", "9003 Ann script running 9004", "9004 Ann script running",
		"9005 Ann script queued paused", "9006 Ann script queued"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
