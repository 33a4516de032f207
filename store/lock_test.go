package store

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/needs"
)

// TestLockEndsWhileAChildStarts: between fork and exec a child has the files of its parent.
func TestLockEndsWhileAChildStarts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	l, err := lockFile(path)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := unix.Dup(int(l.f.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(inherited)
	if _, err := lockFile(path); !InUse(err) {
		t.Fatalf("a second holder: %v", err)
	}
	l.release()
	again, err := lockFile(path)
	if err != nil {
		t.Fatal(err)
	}
	again.release()
}

// Every command that works on a stopped database takes this lock, and root's file would keep the server from starting.
func TestRootLeavesTheLockToTheOwner(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	if err := os.Chown(dir, 4711, 4712); err != nil {
		t.Fatal(err)
	}
	target, err := LockTarget(filepath.Join(dir, "signalbox.db"))
	if err != nil {
		t.Fatal(err)
	}
	target.Close()
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(dir, "signalbox.db.lock"), &st); err != nil || st.Uid != 4711 || st.Gid != 4712 {
		t.Errorf("the lock belongs to %d:%d (%v)", st.Uid, st.Gid, err)
	}
}
