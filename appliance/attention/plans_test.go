package attention

import (
	"testing"

	"signalbox/store/storetest"
)

func TestNoReadGrowsWithHistory(t *testing.T) {
	t.Parallel()
	db := storetest.Open(t)
	storetest.Indexed(t, db, sqlOpenFailures, "failure_groups_open")
	storetest.Indexed(t, db, sqlAwaitedAgents, "agents_name", "commands_open")
	storetest.Indexed(t, db, sqlOldestFire, "pending_fires_replay")
	storetest.Indexed(t, db, sqlBrokenSchedules, "schedules_broken")
	storetest.Indexed(t, db, sqlUndelivered, "notifications_due", "notifications_dead")
	storetest.Indexed(t, db, sqlAddressed, "PRIMARY KEY")
}
