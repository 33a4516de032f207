package store

import (
	"encoding/json"
	"errors"
	"os"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestTheStampCountsEachCommitThatChangesARow(t *testing.T) {
	t.Parallel()
	db := openTest(t, nil)
	path := db.Path() + ".stamp"
	testkit.NoError(t, db.KeepStamp(t.Context(), path))
	set := func(tx *Tx) error { return SetMetaNumber(tx, "n", 1) }
	nothing := func(*Tx) error { return nil }
	for _, c := range []struct {
		name  string
		write func(*Tx) error
		count int64
	}{
		{"a change", set, 1},
		{"no change", nothing, 1},
		{"a refused change", func(tx *Tx) error { return errors.Join(set(tx), errors.New("refused")) }, 1},
		{"no change after that", nothing, 1},
		{"a change by a query", func(tx *Tx) error {
			return tx.QueryRow(`DELETE FROM meta WHERE key = 'n' RETURNING key`).Scan(new(string))
		}, 2},
	} {
		_ = db.Update(t.Context(), "test", c.write)
		var inside int64
		var beside Stamp
		testkit.NoError(t, json.Unmarshal(testkit.Must(os.ReadFile(path)), &beside), db.View(t.Context(), func(tx Reader) (err error) {
			inside, err = StampCount(tx)
			return err
		}))
		if inside != c.count || beside != (Stamp{db.Epoch(), c.count}) {
			t.Errorf("%s: the database has %d and the file %v, want %d", c.name, inside, beside, c.count)
		}
	}
}
