package feed

// Statements that tests run by themselves.
var (
	SelectState = selectState
	SQLPage     = sqlPage
)
