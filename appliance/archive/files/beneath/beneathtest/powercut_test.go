package beneathtest

import (
	"os"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

// This only asks the check that precedes a cut, and cuts nothing.
func TestDiskKnowsItsOwnFileSystem(t *testing.T) {
	own, other := NewDisk(t, "ext4", t.TempDir()), NewDisk(t, "ext4", t.TempDir())
	for dir, want := range map[string]bool{own.Dir: true, other.Dir: false, Tmpfs(t, 1<<20): false} {
		f := testkit.Must(os.Open(dir))
		if err := own.holds(f); (err == nil) != want {
			t.Errorf("%s: %v", dir, err)
		}
		testkit.NoError(t, f.Close())
	}
}
