package agent

import (
	"cmp"
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/store"
)

// Page asks for one page of a list, newest first.
type Page struct {
	Limit int    // rows, already clamped by the caller to 1..max
	After Cursor // start after this row; the zero Cursor is the beginning
	// Inclusive starts with the row at After itself. The lists whose rows never change places honour it.
	Inclusive bool
	// Among is how many rows a list that answers with a Stretch looks at; 0 is StretchRows.
	Among int
}

// StretchRows is how many rows of a large table one read looks at. It keeps a read short when few rows pass a filter that no
// index answers.
const StretchRows = 2500

// Stretch is what one read of a large list has found.
type Stretch[R any] struct {
	Rows []R
	// Reached is the last row that was looked at, when the page is not full and the list may go on after it. Else it is zero.
	Reached Cursor
}

// StretchTo is the result of a read that looked no further than edge, which is zero for the end of the list.
func StretchTo[R any](edge Cursor, rows []R, p Page) Stretch[R] {
	if len(rows) == p.Limit {
		return Stretch[R]{Rows: rows}
	}
	return Stretch[R]{Rows: rows, Reached: edge}
}

// EdgeOffset is how many rows of the page's stretch come before its last.
func (p Page) EdgeOffset() int { return cmp.Or(p.Among, StretchRows) - 1 }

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

// ResolvePrefix returns the ids that start with the hex digits of prefix, at most 10; none for what is not a prefix (see
// access.IDRange). between lists the project's ids in [from, to].
func ResolvePrefix(ctx context.Context, st store.Lane, projectNo int64, prefix string,
	between func(tx store.Reader, projectNo int64, from, to uuid.UUID, limit int) ([]uuid.UUID, error)) ([]uuid.UUID, error) {
	from, to, ok := access.IDRange(prefix)
	if !ok {
		return nil, nil
	}
	return store.Get(ctx, st, func(tx store.Reader) ([]uuid.UUID, error) {
		return between(tx, projectNo, from, to, access.MaxResolved)
	})
}
