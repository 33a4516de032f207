package audit

import (
	"context"

	"signalbox/store"
)

// Bound is a Log with its database, for callers that run no transactions themselves.
type Bound struct {
	log *Log
	st  store.Lane
}

// Bind joins the log to its database.
func (l *Log) Bind(st store.Lane) Bound { return Bound{l, st} }

// List is Log.List.
func (b Bound) List(ctx context.Context, f Filter, before int64, limit int) ([]Record, error) {
	return b.log.List(ctx, b.st, f, before, limit)
}

// Append adds the entry in a transaction of its own.
func (b Bound) Append(ctx context.Context, e Entry) error {
	return b.st.Update(ctx, "audit", func(tx *store.Tx) error { return b.log.Append(tx, e) })
}

// Verify is Log.Verify.
func (b Bound) Verify(ctx context.Context) (Report, error) { return b.log.Verify(ctx, b.st) }
