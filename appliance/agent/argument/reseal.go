package argument

import (
	"github.com/google/uuid"

	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// sliceRows is how many rows of a table one transaction reads.
const sliceRows = 200

// storedRow has the arguments of a schedule, a buffered run, a command or a task.
type storedRow struct {
	no       int64
	project  uuid.UUID
	payload  []byte
	sealed   []byte
	reported bool // a schedule that an agent reports; the server never sends its arguments
}

// Passes bring stored arguments up to date: they seal those that are in clear, and those under a previous master secret.
func (s *Sealer) Passes() (passes []sliced.Pass) {
	for _, t := range tables {
		pass := sliced.Pass{Step: func(tx *store.Tx, before int64) (int, int64, error) { return s.step(tx, t, before) }}
		if !t.onlyKeys {
			pass.Wipe = t.name
		}
		passes = append(passes, pass)
	}
	return passes
}

func (s *Sealer) step(tx *store.Tx, t table, before int64) (changed int, next int64, err error) {
	rows, err := t.selectBefore(tx, before, sliceRows)
	if err != nil {
		return 0, 0, err
	}
	for _, row := range rows {
		written, err := s.reseal(tx, t, row)
		if err != nil {
			return 0, 0, err
		}
		if written {
			changed++
		}
	}
	if len(rows) == sliceRows {
		next = rows[len(rows)-1].no
	}
	return changed, next, nil
}

func (s *Sealer) reseal(tx *store.Tx, t table, row storedRow) (written bool, err error) {
	shown := In(row.payload)
	real, current := shown, true
	if row.sealed != nil {
		if real, current, err = s.open(row.project, row.sealed); err != nil {
			return false, nil // kept, since the lost master secret may turn up
		}
	}
	// Masking what is shown, and not the real values, keeps a secret hidden after its pattern was removed.
	masked := s.Mask(shown)
	if current && masked.equal(shown) {
		return false, nil
	}
	if row.payload, err = masked.Into(row.payload); err != nil {
		return false, err
	}
	if !row.reported {
		row.sealed = s.Seal(row.project, masked, real)
	}
	return true, t.update(tx, row)
}
