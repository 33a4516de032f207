//go:build linux

package plain

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive"
)

// keepsChanging sets a file aside although its ctime is long ago by the fake clock.
func (d *dirs) keepsChanging(path string) {
	now := d.clock.Now()
	d.unrest.folder(archive.FolderID("main", "t")).aside[path] = lastWrite{seenAt: now, since: now}
}

func TestACaptureIsRenewedAndRemoved(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	write(t, d.root+"/"+capturesDir+"/left by a crash", nil)
	d.keepsChanging("t/log")
	for i, step := range []struct {
		after           time.Duration
		size            int64
		bytes, captures int
		note            string
	}{
		{0, 1, 0, 0, "keeps changing"},
		{captureAfter, 2, 2, 1, ""},
		{time.Second, 3, 2, 1, ""},
		{renewAfter, 4, 4, 1, ""},
		{renewAfter, maxCaptureBytes + 1, 4, 1, ""},
		{staleAfter, maxCaptureBytes + 2, 0, 0, "too large (over 256 MiB)"},
		{restTime, 5, 5, 1, ""},
		{restTime, 5, 5, 0, ""},
	} {
		d.clock.Advance(step.after)
		if was, err := os.Stat(d.root + "/t/log"); err != nil || was.Size() != step.size {
			write(t, d.root+"/t/log", nil)
			must(t, os.Truncate(d.root+"/t/log", step.size))
		}
		listed := d.only(t)
		left, _ := os.ReadDir(d.root + "/" + capturesDir)
		others := d.read(t, "t").Others
		note := others.Entry(others.Len() - 1).GetNote()
		if int(listed.LogicalBytes) != step.bytes || len(left) != step.captures || !strings.Contains(note, step.note) {
			t.Errorf("step %d: %d bytes, %d captures, %q", i, listed.LogicalBytes, len(left), note)
		}
	}
}

func TestADatabaseWithoutACaptureIsLeftOutWhole(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	for _, name := range []string{"db", "db-journal", "db-shm", "travel-journal"} {
		write(t, d.root+"/t/"+name, []byte("SQLite format 3\x00"))
	}
	d.keepsChanging("t/db-journal")
	if r := d.only(t); r.FileCount != 1 || r.UncarriedCount != 2 {
		t.Errorf("%d files, and %d left out", r.FileCount, r.UncarriedCount)
	}
}
