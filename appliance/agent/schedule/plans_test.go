package schedule

import (
	"testing"

	"signalbox/store/storetest"
)

// What goes through the history of schedules reads no more rows than it removes.
func TestPlansOfSchedules(t *testing.T) {
	db := storetest.Open(t)
	storetest.Indexed(t, db, sqlOverdue, "schedules_overdue")
	storetest.Indexed(t, db, sqlSchedulesDeleted, "schedules_deleted (deleted_at>?)")
	storetest.Indexed(t, db, sqlPruneMisfires, "schedule_misfires_by_time (at<?)")
	storetest.Indexed(t, db, sqlPurgeSchedule[0], "pending_fires_of_schedule (schedule_no=?)")
	storetest.Indexed(t, db, sqlPurgeSchedule[1], "(schedule_no=?)")
	storetest.Indexed(t, db, sqlPurgeSchedule[2], "schedule_misfires_of_schedule (schedule_no=?)")
}
