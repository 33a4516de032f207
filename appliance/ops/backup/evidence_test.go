package backup

import (
	"os"
	"testing"
	"time"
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

func TestTheNextBackupIsTestedHoweverSoonAfterAFailedTest(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.o.Every = 2 * time.Minute
	r.restart(r.o.Every)
	r.NoteDrill(Drilled{File: File{Path: r.look().Path}, Problem: "it is damaged"})
	r.pass(r.o.Every)
	if r.drills != 2 || r.DrillTrouble() != "" {
		t.Errorf("%d tests; trouble %q", r.drills, r.DrillTrouble())
	}
}

func TestABackupFollowsSoonWhenThereIsRoomAgain(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.free.Store(0)
	r.pass(settle)
	r.want(0, 0, "not enough disk space")
	r.free.Store(100 * claimed)
	r.pass(3 * time.Minute)
	r.want(1, 1, "")
}
