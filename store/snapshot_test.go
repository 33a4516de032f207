package store

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/clock"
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

func TestSnapshotsOfTheLastUpgradesAreKept(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	for i, year := range []int{2026, 2027, 2028, 2029, 1970} { // the last one runs before the machine's clock is set
		o := programOf(path, i+2)
		o.Clock = clock.NewFake(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC))
		startAndStop(t, o)
	}
	var want []string
	for _, name := range []string{"4-2028", "5-2029", "6-1970"} {
		want = append(want, path+".pre-v"+name+"0101T000000.000000Z.bak")
	}
	if got := snapshots(t, path); !slices.Equal(got, want) {
		t.Errorf("kept %v, want %v", got, want)
	}
}
