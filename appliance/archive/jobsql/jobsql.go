// Package jobsql names the SQL predicates on the protobuf enums stored with archive jobs.
//
// They are literals because SQLite uses a partial index only when the query repeats the index's condition. Each is a single
// comparison that begins with its column, so it can follow a table alias:
//
//	`SELECT j.id FROM archive_jobs j WHERE j.` + jobsql.Open
package jobsql

// Predicates on JobState. They also apply to archive_participants.
const (
	// Open selects the index archive_jobs_open. SQLite does not infer it from a narrower predicate such as Waiting, so write both.
	Open  = `state < 90`
	Ended = `state >= 90`

	Waiting    = `state = 40`
	Cancelling = `state = 50`
	Manual     = `state = 60`
	Completed  = `state = 90`
	Failed     = `state = 91`
	Cancelled  = `state = 92`

	PendingOrPreflight = `state IN (10, 11)`
	WaitingOrManual    = `state IN (40, 60)`
	OpenOrCompleted    = `state <= 90`
	CompletedOrFailed  = `state IN (90, 91)`
)

// Predicates on JobOperation.
const (
	Transfer        = `operation = 1`
	Adopt           = `operation = 2`
	Evict           = `operation = 3`
	TransferOrAdopt = `operation IN (1, 2)`
)

// ForRetention is the WaitReason of an eviction whose source is in the trash.
const ForRetention = `wait_reason = 90`

// LeaseOpen is a predicate on LeaseState in a daemon's table leases. It selects the index leases_open.
const LeaseOpen = `state = 2`
