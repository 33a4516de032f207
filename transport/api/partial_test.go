package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

// TestStretchesChangeNoAnswer holds pages that were put together from small stretches to those of a single read.
func TestStretchesChangeNoAnswer(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	g := newRig(t, func(o *Options) { o.MaxPage = 500 })
	g.online()
	for round := range 3 { // runs of one time that are longer than a stretch
		var ids []string
		for i := range 30 {
			ids = append(ids, fmt.Sprint("t-", round, "-", i))
		}
		g.events("task.failed", ids[0])
		g.events("task.succeeded", ids[1:]...)
		g.ok(http.StatusOK, "POST", "/projects/one/commands/"+g.issue(ids[0]).String()+"/cancel", "", nil)
		for _, id := range ids[1:10] {
			g.issue(id)
		}
		g.clock.Advance(time.Second)
	}
	since := start.Add(time.Second).Format(time.RFC3339)
	for filter, hits := range map[string]int{
		"tasks?state=success": 87, "tasks?state=failure&search=t-0": 1, "tasks?search=-29&brief=true": 3, "tasks?queue=none": 0,
		"tasks?search=-29&since=" + since: 2, "tasks?until=" + since: 30, "tasks?search=t-2&pin=now": 30,
		"events?kind=task.failed": 3, "events?kind=task.succeeded": 87, "events?kind=task.failed&since=" + since: 2,
		"events?task_id=t-0-7": 1, "events?engine=rq": 0,
		"commands?status=cancelled": 3, "commands?status=pending": 27, "commands?action=none": 0, "commands?since=" + since: 20,
	} {
		path := "/projects/one/" + filter
		g.api.opts.Stretch = 0
		want, _ := g.walk(path + "&limit=500")
		if len(want) != hits {
			t.Fatalf("%s: %d rows, want %d", filter, len(want), hits)
		}
		for _, g.api.opts.Stretch = range []int{4, 51} {
			for _, limit := range []int{9, 60} {
				for _, partial := range []bool{false, true} {
					path := fmt.Sprintf("%s&limit=%d&partial=%v", path, limit, partial)
					if got := g.walkHonestly(path, limit, partial); !slices.Equal(got, want) {
						t.Errorf("%s in stretches of %d: %d rows that differ from the %d of one read", path, g.api.opts.Stretch, len(got), hits)
					}
				}
			}
		}
	}
}

// walkHonestly is walk, and wants a short page to be the last unless it says why not, which it may only when asked.
func (g *rig) walkHonestly(path string, limit int, partial bool) (ids []string) {
	g.t.Helper()
	for cursor := ""; ; {
		var p shape.Page[row]
		g.ok(http.StatusOK, "GET", path+"&cursor="+cursor, "", &p)
		for _, item := range p.Items {
			ids = append(ids, item.ID)
		}
		short := len(p.Items) < limit && p.NextCursor != nil
		if short != (p.SearchedBackTo != nil) || short && !partial || p.NextCursor != nil && *p.NextCursor == cursor {
			g.t.Fatalf("%s after %q: %+v", path, cursor, p)
		}
		if p.NextCursor == nil {
			return ids
		}
		cursor = *p.NextCursor
	}
}

func TestPartialPageIsBounded(t *testing.T) {
	t.Parallel()
	const stretch = 2
	g := newRig(t, func(o *Options) { o.Stretch = stretch })
	g.online()
	const rows = stretch*partialStretches + 3
	for i := range rows {
		g.events("task.succeeded", fmt.Sprint("t-", i))
		g.issue(fmt.Sprint("t-", i))
		g.clock.Advance(time.Second)
	}
	for _, filter := range []string{"tasks?name=none", "events?kind=none", "commands?action=none"} {
		var p shape.Page[row]
		a := g.ok(http.StatusOK, "GET", "/projects/one/"+filter+"&partial=true", "", &p)
		if p.SearchedBackTo == nil || p.SearchedBackTo.Std().Unix() != start.Unix()+3 {
			t.Errorf("%s: %s", filter, a.body)
		}
		if a := g.ok(http.StatusOK, "GET", "/projects/one/"+filter, "", nil); a.body != `{"items":[],"next_cursor":null}`+"\n" {
			t.Errorf("%s without partial: %s", filter, a.body)
		}
	}
	for _, bad := range []string{"tasks?partial=true&format=csv", "events?partial=maybe"} {
		if a := g.ok(http.StatusUnprocessableEntity, "GET", "/projects/one/"+bad, "", nil); !strings.Contains(a.body, "partial") {
			t.Errorf("%s: %s", bad, a.body)
		}
	}
}

// TestWholeActionsCrossStretches puts more than a stretch of other tasks between those that match, and before the first.
func TestWholeActionsCrossStretches(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.must(g.db.Update(t.Context(), "tasks", func(tx *store.Tx) error {
		_, err := tx.Exec(`WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3 * ?1 + 1)
			INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at)
			SELECT unhex(printf('%032x', i)), 1, 'celery', 't-' || i, iif(i IN (?1 + 1, 2 * ?1, 3 * ?1 + 1), 'rare', 'usual'), 'success',
			'normal', 1, 1 FROM n`, agent.StretchRows)
		return err
	}))
	const export = "/projects/one/tasks?name=rare&format=csv&fields=name"
	if a := g.ok(http.StatusOK, "GET", export, "", nil); strings.Count(a.body, "rare") != 3 {
		t.Errorf("export: %s", a.body)
	}
	var deleted shape.DeletedTasks
	if g.ok(http.StatusOK, "POST", "/projects/one/tasks/bulk-delete", `{"filter_name":"rare"}`, &deleted); deleted.DeletedCount != 3 {
		t.Errorf("deleted %d tasks", deleted.DeletedCount)
	}
}

// TestManyOfWhatIsMostlyFew has more running tasks, events of one task and open commands than a list starts from.
func TestManyOfWhatIsMostlyFew(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	g := newRig(t)
	g.must(g.db.Update(t.Context(), "rows", func(tx *store.Tx) error {
		for _, insert := range []string{ // the newest row of each differs
			`tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at)
			SELECT id, 1, 'celery', 't-' || i, '', iif(i = ?1, 'success', 'started'), 'normal', i, i`,
			`events (id, project_no, agent_no, task_no, engine, task_id, kind, occurred_at, payload)
			SELECT id, 1, 1, iif(i = ?1, 2, 1), 'celery', iif(i = ?1, 't-2', 't-1'), 'task.started', i, '{}'`,
			`commands (id, project_no, action, target_type, payload, status, issued_at, dispatched_at, timeout_at)
			SELECT id, 1, 'a', 't', '{}', iif(i = ?1, 'dispatched', 'pending'), i, i, i`,
		} {
			if _, err := tx.Exec(`WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1)
				INSERT INTO `+insert+` FROM (SELECT i, unhex(printf('%032x', i)) AS id FROM n)`, 5002); err != nil {
				return err
			}
		}
		return nil
	}))
	for _, filter := range []string{"tasks?state=started", "events?task_id=celery:t-1", "commands?status=pending"} {
		var p shape.Page[row]
		if a := g.ok(http.StatusOK, "GET", "/projects/one/"+filter, "", &p); len(p.Items) != 3 || !strings.HasSuffix(p.Items[0].ID, fmt.Sprintf("%x", 5001)) {
			t.Errorf("%s: %s", filter, a.body)
		}
	}
}
