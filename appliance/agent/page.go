package agent

import (
	"time"

	"github.com/google/uuid"
)

// Page asks for one page of a list, newest first.
type Page struct {
	Limit int    // rows, already clamped by the caller to 1..max
	After Cursor // start after this row; the zero Cursor is the beginning
}

// Cursor is the place of a row in a list that is ordered newest first (agents H.3).
type Cursor struct {
	At time.Time
	ID uuid.UUID
}

// IsZero reports whether the cursor is the beginning.
func (c Cursor) IsZero() bool { return c.ID == uuid.Nil && c.At.IsZero() }
