package backup

import (
	"io/fs"
	"strings"
	"testing"
)

func TestABareMountPointAsksForItsDisk(t *testing.T) {
	err := unwritable(&fs.PathError{Op: "mkdir", Path: t.TempDir() + "/.unfinished", Err: fs.ErrPermission})
	if !strings.Contains(err.Error(), "mount its disk") {
		t.Error(err)
	}
}

func TestReserveFitsASmallDisk(t *testing.T) {
	for _, c := range [][3]int64{{1024, 35_000, 1024}, {0, 35_000, 256}, {1024, 300, 75}, {1024, 0, 1024}, {2000, 4000, 2000}} {
		if got := Reserve(c[0]<<20, c[1]<<20) >> 20; got != c[2] {
			t.Errorf("a warning at %d MiB on a disk of %d: %d, want %d", c[0], c[1], got, c[2])
		}
	}
}
