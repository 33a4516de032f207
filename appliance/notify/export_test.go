package notify

// Statements that tests run by themselves.
var (
	DueGroups     = dueGroups
	UpdateChannel = updateChannel
)
