package services

import (
	"slices"
	"testing"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeKeepsPreviews(t *testing.T) {
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(`INSERT INTO archive_previews (id, operation, request, state, created_at) VALUES (randomblob(16), 1, '{}', 'passed', 1)`)
		if err == nil {
			_, err = tx.Exec(`INSERT INTO archive_preview_files VALUES (1, 0, 'a', 1, 2, 3, 'holes')`)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		if v, _, err := preflight.PreviewByNo(tx, 1); err != nil || v.State != preflight.Passed {
			t.Errorf("%+v, %v", v, err)
		}
		files, err := preflight.PreviewFiles(tx, 1, -1, 10)
		if !slices.Equal(files, []preflight.PlannedFile{{Path: "a", Action: 1, Method: 2, Logical: 3, Warning: "holes"}}) {
			t.Errorf("%+v", files)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}
