package timeline

// Statements that tests run by themselves.
var (
	SelectCast = selectCast
)
