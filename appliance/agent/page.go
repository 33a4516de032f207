package agent

import (
	"time"

	"github.com/google/uuid"
)

// Page asks for one page of a list, newest first.
type Page struct {
	Limit int    // rows, already clamped by the caller to 1..max
	After Cursor // start after this row; the zero Cursor is the beginning
	// Inclusive starts with the row at After itself. The lists whose rows never change places honour it.
	Inclusive bool
}

// Below is the comparison that the page's rows pass against After.
func (p Page) Below() string {
	if p.Inclusive {
		return "<="
	}
	return "<"
}

// Cursor is the place of a row in a list that is ordered newest first (agents H.3).
type Cursor struct {
	At time.Time
	ID uuid.UUID
}

// IsZero reports whether the cursor is the beginning.
func (c Cursor) IsZero() bool { return c.ID == uuid.Nil && c.At.IsZero() }
