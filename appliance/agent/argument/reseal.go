package argument

import (
	"context"
	"math"

	"github.com/google/uuid"

	"signalbox/store"
)

// sliceRows is how many rows one transaction reads.
const sliceRows = 200

// Resealer brings stored arguments up to date: it seals those that are in clear, and those under a previous master secret. It goes
// through the tables once for each Settings, and stores its progress with each slice. Not safe for concurrent use.
type Resealer struct {
	DB       *store.DB
	Sealer   *Sealer
	Settings string // changes with the master secrets and the redactor's patterns

	done bool
}

// progress is how far the Resealer has come.
type progress struct {
	Settings string `json:"settings"`
	Table    int    `json:"table"`  // index into tables; their number when all are read
	Before   int64  `json:"before"` // the row to continue below, because the newest matter most
	MustWipe bool   `json:"must_wipe"`
}

// storedRow has the arguments of a schedule, a buffered run, a command or a task.
type storedRow struct {
	no       int64
	project  uuid.UUID
	payload  []byte
	sealed   []byte
	reported bool // a schedule that an agent reports; the server never sends its arguments
}

// Slice does a bounded part of the work, and returns how many rows it changed. See sliced.Slice.
func (r *Resealer) Slice(ctx context.Context) (changed int, more bool, err error) {
	if r.done {
		return 0, false, nil
	}
	var p progress
	err = r.DB.View(ctx, func(tx store.Reader) (err error) {
		p, err = selectProgress(tx)
		return err
	})
	if err != nil {
		return 0, false, err
	}
	if p.Settings != r.Settings {
		p = progress{Settings: r.Settings, Before: math.MaxInt64, MustWipe: p.MustWipe}
	}
	if p.Table < len(tables) {
		err = r.DB.Upkeep().Update(ctx, "seal arguments", func(tx *store.Tx) (err error) {
			changed, err = r.advance(tx, p)
			return err
		})
		return changed, true, err
	}
	if p.MustWipe {
		return 0, false, r.wipe(ctx, p)
	}
	r.done = true
	return 0, false, nil
}

func (r *Resealer) advance(tx *store.Tx, p progress) (changed int, err error) {
	for left := sliceRows; left > 0 && p.Table < len(tables); {
		t := tables[p.Table]
		rows, err := t.selectBefore(tx, p.Before, left)
		if err != nil {
			return 0, err
		}
		for _, row := range rows {
			written, err := r.reseal(tx, t, row)
			if err != nil {
				return 0, err
			}
			if written {
				changed++
				p.MustWipe = true
			}
			p.Before = row.no
		}
		left -= len(rows)
		if left > 0 {
			p.Table++
			p.Before = math.MaxInt64
		}
	}
	return changed, putProgress(tx, p)
}

func (r *Resealer) reseal(tx *store.Tx, t table, row storedRow) (written bool, err error) {
	shown := In(row.payload)
	real, current := shown, true
	if row.sealed != nil {
		if real, current, err = r.Sealer.open(row.project, row.sealed); err != nil {
			return false, nil // kept, since the lost master secret may turn up
		}
	}
	// Masking what is shown, and not the real values, keeps a secret hidden after its pattern was removed.
	masked := r.Sealer.Mask(shown)
	if current && masked.equal(shown) {
		return false, nil
	}
	if row.payload, err = masked.Into(row.payload); err != nil {
		return false, err
	}
	if !row.reported {
		row.sealed = r.Sealer.Seal(row.project, masked, real)
	}
	return true, t.update(tx, row)
}

// wipe removes the copies of the old rows that SQLite leaves in its files. If a reader prevents that, the next Slice tries again.
func (r *Resealer) wipe(ctx context.Context, p progress) error {
	for _, t := range tables {
		if t.onlyKeys {
			continue
		}
		if err := r.DB.Wipe(ctx, math.MaxInt, t.name); err != nil {
			return err
		}
	}
	mark, err := r.DB.MarkLog()
	if err != nil {
		return err
	}
	if scrubbed, err := r.DB.ScrubLog(ctx, mark); err != nil || !scrubbed {
		return err
	}
	p.MustWipe = false
	return r.DB.Update(ctx, "seal arguments", func(tx *store.Tx) error { return putProgress(tx, p) })
}
