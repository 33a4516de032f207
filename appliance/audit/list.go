package audit

import (
	"context"
	"time"

	"signalbox/store"
)

// Filter chooses rows (agents H.7). Zero fields choose all.
type Filter struct {
	ProjectNo    int64 // one project; 0: every project and the rows without one
	ActionPrefix string
	Outcome      string
	UserID       string
	Since        time.Time // rows at or after
}

// window is how many row numbers one snapshot looks through: a filter that matches little must not hold a snapshot
// while the whole log is read.
const window = 20_000

// List returns up to limit rows that match, newest first, starting below row number before; 0 starts at the newest.
func (l *Log) List(ctx context.Context, st store.Lane, f Filter, before int64, limit int) ([]Record, error) {
	out := []Record{}
	for high, more := before, true; more && len(out) < limit; {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		err := st.View(ctx, func(tx store.Reader) error {
			rows, low, err := listWindow(tx, f, high, limit-len(out))
			out = append(out, rows...)
			high, more = low, low > 0
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// listWindow looks through one window below row number high, or below the end for 0. It returns where the next window
// ends, 0 when no older row can match.
func listWindow(tx store.Reader, f Filter, high int64, limit int) (rows []Record, low int64, err error) {
	last, _, err := lastAudit(tx)
	if err != nil {
		return nil, 0, err
	}
	if high <= 0 || high > last {
		high = last + 1
	}
	low = max(1, high-window)
	if rows, err = auditRecords(tx, f, low, high, limit); err != nil {
		return nil, 0, err
	}
	first, _, err := auditAt(tx, 1)
	if err != nil || first >= low {
		return rows, 0, err
	}
	// The log is in order of time: what lies below the window is not younger than its first row.
	_, at, err := auditAt(tx, low)
	if err != nil || at.Before(f.Since) {
		return rows, 0, err
	}
	return rows, low, nil
}
