package audit

import (
	"context"

	"signalbox/store"
)

type actKey struct{}

// WithAct has the entry written in the transaction of the act that is done under the returned context. It is for services
// that do not know who asks. entry is given the id of what the act made or changed.
func (l *Log) WithAct(ctx context.Context, entry func(id string) (Entry, error)) context.Context {
	return context.WithValue(ctx, actKey{}, func(tx *store.Tx, id string) error {
		e, err := entry(id)
		if err != nil {
			return err
		}
		return l.Append(tx, e)
	})
}

// RecordAct writes the row that the caller asked for with WithAct, if it did.
func RecordAct(ctx context.Context, tx *store.Tx, id string) error {
	if record, ok := ctx.Value(actKey{}).(func(*store.Tx, string) error); ok {
		return record(tx, id)
	}
	return nil
}
