package task

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store/storetest"
)

// TestPlansOfRecords holds the lists and the retention of large tables to their indexes: none of them may sort or scan
// a whole table to give one page. The by-task list alone sorts, the few events of one task.
func TestPlansOfRecords(t *testing.T) {
	db := storetest.Open(t)
	after := agent.Page{Limit: 5, After: agent.Cursor{At: time.Now(), ID: uuid.New()}}
	for _, c := range []struct {
		name, query string
		has         string
		sorts       bool
	}{
		{"events", queryText(eventsQuery(1, 0, EventFilter{}, after)), "e USING INDEX events_identity (project_no=? AND", false},
		{"events of a kind", queryText(eventsQuery(1, 0, EventFilter{Kind: "k"}, after)), "e USING INDEX events_identity", false},
		{"events of an agent", queryText(eventsQuery(1, 0, EventFilter{AgentID: uuid.New()}, after)), "e USING INDEX events_identity", false},
		{"events of a task", queryText(eventsQuery(1, 7, EventFilter{}, after)), "e USING INDEX events_of_task (task_no=?)", true},
		{"stream", queryText(streamQuery(1, 0, 1, EventFilter{Engine: "e", TaskID: "t"}, 1)), "e USING INTEGER PRIMARY KEY (rowid>? AND rowid<?)", false},
		{"tasks", queryText(tasksQuery(1, Filter{}, after)), "t USING INDEX sqlite_autoindex_tasks_1 (project_no=? AND id<?)", false},
		{"failures", queryText(tasksQuery(1, Filter{State: "failure"}, after)), "t USING INDEX tasks_failed (project_no=? AND id<?)", false},
		{"briefs of failures", queryText(briefsQuery(1, Filter{State: Failure}, false, after)), "t USING INDEX tasks_failed", false},
		{"briefs since", queryText(briefsQuery(1, Filter{Since: time.Now()}, false, after)), "(project_no=? AND id>? AND id<?)", false},
		{"briefs that run", queryText(briefsQuery(1, Filter{State: Started}, false, after)), "(project_no=? AND id=?)", false},
		{"briefs of a small group", queryText(briefsQuery(1, Filter{Failure: uuid.New()}, true, after)), "(project_no=? AND id=?)", false},
		{"briefs of a large group", queryText(briefsQuery(1, Filter{Failure: uuid.New()}, false, after)), "t USING INDEX tasks_failed", false},
		{"retries", sqlRetriesOf, "commands_retries (project_no=? AND target_id=?)", false},
		{"original of a retry", sqlRetryThatMade, "commands_new_task (project_no=? AND <expr>=?)", false},
		{"prune events", sqlPruneEvents, "events USING COVERING INDEX events_identity (project_no=? AND occurred_at<?)", false},
		{"prune tasks", sqlPruneTasksScan, "t USING INDEX sqlite_autoindex_tasks_1 (project_no=? AND id>? AND id<?)", false},
		{"expired events", sqlEventsExpired, "events USING COVERING INDEX events_identity", false},
	} {
		got := strings.Join(storetest.Plan(t, db, c.query), "; ")
		if !strings.Contains(got, c.has) {
			t.Errorf("%s: plan %s\nlacks %s", c.name, got, c.has)
		}
		if sorts := strings.Contains(got, "TEMP B-TREE"); sorts != c.sorts {
			t.Errorf("%s: sorts %v: %s", c.name, sorts, got)
		}
	}
}

// queryText is the text of a query without its arguments.
func queryText(text string, _ []any) string { return text }
