//go:build linux

package plain

import (
	"testing"

	"signalbox/appliance/archive"
)

// keepsChanging sets a file aside although its ctime is long ago by the fake clock.
func (d *dirs) keepsChanging(path string) {
	d.memory(archive.FolderID("main", "t")).aside[path] = lastWrite{at: d.clock.Now()}
}

func TestADatabaseThatKeepsChangingIsLeftOutWhole(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	for _, name := range []string{"db", "db-journal", "db-shm", "travel-journal"} {
		write(t, d.root+"/t/"+name, []byte("SQLite format 3\x00"))
	}
	d.keepsChanging("t/db-journal")
	if r := d.only(t); r.FileCount != 1 || r.UncarriedCount != 3 {
		t.Errorf("%d files, and %d left out", r.FileCount, r.UncarriedCount)
	}
}
