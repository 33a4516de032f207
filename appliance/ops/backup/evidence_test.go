package backup

import (
	"os"
	"testing"
)

func TestBackupsThatDoNotRestoreReplaceNoOthers(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.pass(settle)
	good := r.look().Path
	r.problem = "it does not start"
	r.pass(DrillEvery)
	for range 3 {
		r.restart(day)
	}
	if !exists(good) {
		t.Fatal("the last backup that restores is gone")
	}
	r.problem = ""
	r.pass(day)
	r.pass(day)
	r.want(7, 2, "")
}

func TestAMissingBackupReplacesNoSnapshot(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.pass(settle)
	before := r.Proven()
	must(t, os.RemoveAll(r.o.Directory.Path()))
	if before.IsZero() || !r.Proven().IsZero() {
		t.Errorf("proven as of %v with the backup, and %v without", before, r.Proven())
	}
}
