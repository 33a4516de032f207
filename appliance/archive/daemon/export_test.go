package daemon

// The statements with which the tests of the engine look into its database.
var (
	InsertEvent        = insertEvent
	InsertRouteUpdate  = insertRouteUpdate
	PutRoute           = putRoute
	SelectEvents       = selectEvents
	SelectJob          = selectJob
	SelectRoute        = selectRoute
	SelectRouteUpdates = selectRouteUpdates
	UpdateJob          = updateJob
)
