package attention

import (
	"regexp"
	"strings"
	"testing"

	"signalbox/store/storetest"
)

var subquery = regexp.MustCompile(`^SCAN (\(subquery-\d+\)|w|q)$`)

func TestNoReadGrowsWithHistory(t *testing.T) {
	t.Parallel()
	db := storetest.Open(t)
	// These two scan the results of their own subqueries, which Indexed would take for tables.
	for _, step := range append(storetest.Plan(t, db, sqlOpenFailures), storetest.Plan(t, db, sqlCountProject)...) {
		if strings.Contains(step, "TEMP B-TREE") || strings.HasPrefix(step, "SCAN") && !subquery.MatchString(step) {
			t.Errorf("the plan has %s", step)
		}
	}
	storetest.Indexed(t, db, sqlAwaitedAgents, "agents_name", "commands_open")
	storetest.Indexed(t, db, sqlAgentLoops, "rooms_unattended")
	storetest.Indexed(t, db, sqlOldestFire, "pending_fires_replay")
	storetest.Indexed(t, db, sqlBrokenSchedules, "schedules_broken")
	storetest.Indexed(t, db, sqlUndelivered, "notifications_due", "notifications_dead")
	storetest.Indexed(t, db, sqlAddressed, "PRIMARY KEY")
}
