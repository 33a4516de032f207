package schedule

// Statements that tests run by themselves.
var (
	DeleteSchedule = deleteSchedule
	InsertSchedule = insertSchedule
)
