package audit

import (
	"context"
	"sync/atomic"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// A change and its audit row share a transaction, so the log tells a caller who reads and then writes whether anybody came between.

type watchKey struct{}

type watch struct {
	start int64               // the last row before the caller's reads
	own   map[[2]string]int64 // the caller's last row for each target; only the writer touches it

	overtaken, ended atomic.Bool
}

// Watch returns a context under which a write fails with Conflict, and changes nothing, if somebody else has acted on its target
// since this call. end stops that, and reports whether it has happened.
func (b Bound) Watch(ctx context.Context) (_ context.Context, end func() (overtaken bool), err error) {
	w := &watch{own: map[[2]string]int64{}}
	err = b.st.View(ctx, func(tx store.Reader) (err error) {
		w.start, _, err = lastAudit(tx)
		return err
	})
	return context.WithValue(ctx, watchKey{}, w), func() bool {
		w.ended.Store(true)
		return w.overtaken.Load()
	}, err
}

// checkWatch is given the row that the transaction is about to add.
func checkWatch(tx *store.Tx, r *Row) error {
	w, ok := tx.Value(watchKey{}).(*watch)
	if !ok || w.ended.Load() {
		return nil
	}
	target := [2]string{r.TargetType, optional.Value(r.TargetID)}
	overtaken, err := actedOnSince(tx, r, max(w.start, w.own[target]))
	if overtaken {
		w.overtaken.Store(true)
		return fault.New(fault.Conflict, "nothing was saved, because somebody else was changing it at the same moment")
	}
	w.own[target] = r.No
	return err
}
