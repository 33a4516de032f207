package store

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
)

// programOf returns the options of a program whose schema has this version. Every migration changes the row of oldDatabase.
func programOf(path string, version int) Options {
	steps := slices.Repeat([]string{"UPDATE a SET x = x || '+'"}, version-firstVersion)
	return Options{Path: path, Schema: schemaV1, Migrations: scriptFS(steps...)}
}

// interruptAt opens the database and fails inside the migration to version.
func interruptAt(t *testing.T, o Options, version int) {
	t.Helper()
	stop := errors.New("interrupted")
	o.Hooks.BeforeMigrationCommit = func(v int) error {
		if v == version {
			return stop
		}
		return nil
	}
	if _, err := Open(t.Context(), o); !errors.Is(err, stop) {
		t.Fatalf("open: %v", err)
	}
}

func startAndStop(t *testing.T, o Options) {
	t.Helper()
	db := openWith(t, o)
	if err := errors.Join(db.Started(), db.Close()); err != nil {
		t.Fatal(err)
	}
}

// checkWayBack expects exactly one snapshot, which the first program opens and finds the value in.
func checkWayBack(t *testing.T, path, want string) {
	t.Helper()
	found := snapshots(t, path)
	if len(found) != 1 {
		t.Fatalf("snapshots %v, want one", found)
	}
	var got string
	err := openWith(t, programOf(found[0], firstVersion)).View(t.Context(), func(tx Reader) error {
		return tx.QueryRow("SELECT x FROM a").Scan(&got)
	})
	if err != nil || got != want {
		t.Errorf("the snapshot holds %q (%v), want %q", got, err, want)
	}
}

func TestSnapshotOutlastsInterruptedMigrations(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	for version := 2; version <= 6; version++ {
		for range keptSnapshots + 1 {
			interruptAt(t, programOf(path, 6), version)
		}
	}
	startAndStop(t, programOf(path, 6))
	checkWayBack(t, path, "kept")
}

func TestSnapshotOutlastsVersionsThatMigrateButNeverStart(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	for version := 2; version <= 6; version++ {
		if err := openWith(t, programOf(path, version)).Close(); err != nil {
			t.Fatal(err)
		}
	}
	checkWayBack(t, path, "kept")
}

func TestSnapshotHoldsWhatTheOldProgramWroteBetweenAttempts(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	interruptAt(t, programOf(path, 3), 2)
	execOutside(t, path, "UPDATE a SET x = 'later'")
	startAndStop(t, programOf(path, 3))
	checkWayBack(t, path, "later")
}

func TestSnapshotCutShortIsRemoved(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	for _, suffix := range []string{".tmp", ".tmp-journal"} {
		if err := os.WriteFile(path+".pre-v2-20260101T000000.000000Z.bak"+suffix, []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	startAndStop(t, programOf(path, 2))
	checkWayBack(t, path, "kept")
}

func TestSnapshotThatWasMovedAwayIsTakenAgain(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	interruptAt(t, programOf(path, 3), 3)
	if err := os.Remove(snapshots(t, path)[0]); err != nil {
		t.Fatal(err)
	}
	startAndStop(t, programOf(path, 3))
	if got := snapshots(t, path); len(got) != 1 || !strings.Contains(got[0], ".pre-v3-") {
		t.Errorf("snapshots %v", got)
	}
}

func TestUpgradeWithoutRoomLeavesTheOldVersion(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	o := programOf(path, 2)
	o.Hooks.FreeBytes = func() int64 { return 4096 }
	if _, err := Open(t.Context(), o); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "needs 1 MiB, and 0 MiB are free") {
		t.Fatalf("open: %v", err)
	}
	if left := snapshots(t, path); len(left) > 0 {
		t.Errorf("it left %v", left)
	}
	startAndStop(t, programOf(path, firstVersion))
}

func TestSnapshotsAreKeptForThirtyDaysAndABackup(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	first := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		now, backup time.Duration // after the first of five upgrades, one a day; a backup of 0 is none
		kept        int
	}{
		"young":                     {29 * day, 28 * day, 5},
		"two are old":               {31 * day, 28 * day, 3},
		"all are old":               {40 * day, 39 * day, 0},
		"backups failed after two":  {400 * day, day + time.Hour, 3},
		"backups failed after four": {400 * day, 3*day + time.Hour, 1},
		"no backup, young":          {29 * day, 0, 5},
		"no backup, old":            {400 * day, 0, keptSnapshots},
	} {
		path, now := oldDatabase(t), clock.NewFake(first)
		o := programOf(path, 6)
		o.Clock = now
		db := openWith(t, o)
		for i := range 4 {
			file, ended := fmt.Sprintf("%s.pre-v1-2026010%dT000000.000000Z.bak", path, i+1), first.Add(time.Duration(i)*day)
			if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, ended, ended)); err != nil {
				t.Fatal(err)
			}
		}
		now.Advance(4 * day) // the last upgrade was begun long before it came up
		if err := db.Started(); err != nil {
			t.Fatal(err)
		}
		all, proven := snapshots(t, path), time.Time{}
		if c.backup > 0 {
			proven = first.Add(c.backup)
		}
		now.Advance(c.now - 4*day)
		n, err := db.PruneSnapshots(t.Context(), proven)
		if got := snapshots(t, path); err != nil || n != 5-c.kept || !slices.Equal(got, all[5-c.kept:]) {
			t.Errorf("%s: removed %d (%v) and kept %v, want the last %d", name, n, err, got, c.kept)
		}
	}
}

func TestSnapshotOutlastsAnUnfinishedUpgradeAndAnUnsetClock(t *testing.T) {
	t.Parallel()
	path, now := oldDatabase(t), clock.NewFake(time.Unix(60, 0))
	o := programOf(path, 2)
	o.Clock = now
	db := openWith(t, o)
	prune := func(after time.Duration, want int) {
		t.Helper()
		now.Advance(after)
		if n, err := db.PruneSnapshots(t.Context(), now.Now()); n != want || err != nil {
			t.Fatalf("at %v: removed %d, %v", now.Now(), n, err)
		}
	}
	prune(time.Hour, 0)
	prune(2*snapshotLife, 0)
	if err := db.Started(); err != nil {
		t.Fatal(err)
	}
	prune(57*365*24*time.Hour, 0) // the clock is set
	prune(snapshotLife-time.Second, 0)
	prune(time.Second, 1)
}
