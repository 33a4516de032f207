package audit

import (
	"context"
	"encoding/json"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// Log writes and checks the chain. It holds keys and nothing else: the chain's head lives in the database, where it
// rolls back with the transaction that moved it. Safe for concurrent use.
type Log struct{ keys Keys }

// New returns a log under the keys.
func New(keys Keys) *Log { return &Log{keys: keys} }

// Append adds one row at the end of the chain, in the caller's transaction. It costs two indexed reads and two writes,
// and one more for an act whose maker is recorded.
// An error is the store's, or Internal for an entry that misses what every entry has.
func (l *Log) Append(tx *store.Tx, e Entry) error {
	r, err := e.row()
	if err != nil {
		return err
	}
	no, prev, broken, err := l.checkTail(tx)
	if err != nil {
		return err
	}
	if broken != nil && broken.Reason != UnknownKey {
		no++ // the new row seals the end again, so only a skipped number can keep the evidence of the break
	}
	if no >= maxRowNo {
		return fault.New(fault.Internal, "the audit log has no numbers left")
	}
	k := l.keys.current()
	r.No, r.At, r.KeyID = no+1, tx.Now(), k.id
	if err := checkWatch(tx, &r); err != nil {
		return err
	}
	r.Mac = k.mac(&r, prev)
	if err := insertAudit(tx, &r); err != nil {
		return err
	}
	if err := noteMaker(tx, &r); err != nil {
		return err
	}
	return store.SetMeta(tx, metaAuditHead, l.keys.newMark(labelHead, r.No, r.Mac))
}

// AppendWith is Append with metadata that is yet to be encoded; nil is none.
func (l *Log) AppendWith(tx *store.Tx, e Entry, metadata map[string]any) (err error) {
	if metadata != nil {
		if e.Metadata, err = json.Marshal(metadata); err != nil {
			return fault.Wrap(fault.Internal, err, "encode audit metadata of %s", e.Action)
		}
	}
	return l.Append(tx, e)
}

// last returns where the chain ends: its last row, else what retention left, else nothing. It does not judge: a broken
// anchor is Verify's to report, and must not stop the appliance from recording more.
func (l *Log) last(tx store.Reader) (no int64, mac []byte, err error) {
	no, mac, err = lastAudit(tx)
	if err != nil || no > 0 {
		return no, mac, err
	}
	b, err := store.Meta(tx, metaAuditAnchor)
	if err != nil {
		return 0, nil, err
	}
	if m, ok := parseMark(b); ok {
		return m.no, m.mac, nil
	}
	return 0, genesis[:], nil
}

// Prune removes the rows that were written before the time, oldest first and at most batch in one transaction, and moves
// the anchor along. It returns how many went, also beside an error.
func (l *Log) Prune(ctx context.Context, st store.Lane, before time.Time, batch int) (removed int64, err error) {
	batch = max(batch, 1)
	return sliced.Run(ctx, func(ctx context.Context) (int64, bool, error) {
		n, err := l.pruneBatch(ctx, st, before, batch)
		return n, n >= int64(batch), err
	})
}

func (l *Log) pruneBatch(ctx context.Context, st store.Lane, before time.Time, batch int) (removed int64, err error) {
	var any bool
	err = st.View(ctx, func(tx store.Reader) error {
		_, at, err := auditAt(tx, 1)
		any = !at.IsZero() && at.Before(before)
		return err
	})
	if err != nil || !any {
		return 0, err
	}
	err = st.Update(ctx, "prune audit", func(tx *store.Tx) error {
		removed = 0
		no, mac, err := oldestAudits(tx, before, batch)
		if err != nil || no == 0 {
			return err
		}
		if removed, err = deleteAudits(tx, no); err != nil {
			return err
		}
		return store.SetMeta(tx, metaAuditAnchor, l.keys.newMark(labelAnchor, no, mac))
	})
	if err != nil {
		return 0, err
	}
	return removed, nil
}
