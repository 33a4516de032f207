package agent

// Page asks for one page of a list, newest first.
type Page struct {
	Limit int    // rows, already clamped by the caller to 1..max
	After Cursor // start after this row; the zero Cursor is the beginning
}
