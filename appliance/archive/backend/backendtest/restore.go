package backendtest

import (
	"slices"
	"testing"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// restoreEntry takes back the removal, by job-1, of an entry that was seeding.
func restoreEntry(t *testing.T, f Fixture, id string, trashed []backend.Trashed) {
	t.Helper()
	for _, want := range [][]backend.Trashed{trashed, nil} {
		if got, err := f.Backend.TrashedEntry(t.Context(), id, "job-1"); err != nil || !slices.Equal(got, want) {
			t.Errorf("TrashedEntry: %v, %v, want %v", got, err, want)
		}
		if warning, err := f.Backend.RestoreEntry(t.Context(), id, "job-1", false); err != nil || warning != "" {
			t.Fatalf("RestoreEntry: %q, %v", warning, err)
		}
		if s := tree(t, f, id).Header.GetBackendState(); s != archivepb.BackendState_BACKEND_STATE_SEEDING {
			t.Errorf("state after RestoreEntry: %v", s)
		}
	}
}
