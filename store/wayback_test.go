package store

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/kit/clock"
)

func upgradeIn(t *testing.T, path string, version, year int) {
	t.Helper()
	o := programOf(path, version)
	o.Clock = clock.NewFake(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC))
	startAndStop(t, o)
}

func TestWayBackLeadsToTheSnapshotOfTheLastUpgrade(t *testing.T) {
	t.Parallel()
	known := currentVersion(t)
	goBack := func(t *testing.T, path string) {
		w, err := FindWayBack(t.Context(), path, schemaV1)
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		if _, err := w.Take(t.Context(), time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		then func(t *testing.T, path string) // after an upgrade from 1 to 3 in 2027
		want string                          // in the snapshot's name, or in the error
	}{
		"one upgrade":   {func(*testing.T, string) {}, ".pre-v2-2027"},
		"a wrong clock": {func(t *testing.T, p string) { upgradeIn(t, p, 4, 1970) }, ".pre-v4-1970"},
		"half done":     {func(t *testing.T, p string) { interruptAt(t, programOf(p, 5), 5) }, ".pre-v4-"},
		"not begun":     {func(t *testing.T, p string) { interruptAt(t, programOf(p, 5), 4) }, "did not change the database"},
		"given up": {func(t *testing.T, p string) {
			interruptAt(t, programOf(p, 5), 4)
			upgradeIn(t, p, 3, 2028)
		}, ".pre-v2-2027"},
		"taken by the older program": {func(t *testing.T, p string) {
			upgradeIn(t, p, known+1, 2028)
			upgradeIn(t, p, known+2, 2029)
		}, ".pre-v4-2028"},
		"gone back already": {goBack, "no snapshot of an earlier schema"},
		"back and forth": {func(t *testing.T, p string) {
			goBack(t, p)
			upgradeIn(t, p, 3, 2026)
		}, ".pre-v2-2026"},
		"its snapshot is gone": {func(t *testing.T, p string) {
			upgradeIn(t, p, 4, 2028)
			if err := os.Remove(snapshots(t, p)[1]); err != nil {
				t.Fatal(err)
			}
		}, "is gone"},
		"a ruined database": {func(t *testing.T, p string) {
			if err := os.WriteFile(p, []byte("ruined"), 0o600); err != nil {
				t.Fatal(err)
			}
		}, ".pre-v2-2027"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := oldDatabase(t)
			upgradeIn(t, path, 3, 2027)
			c.then(t, path)
			w, err := FindWayBack(t.Context(), path, schemaV1)
			if err != nil {
				if c.want[0] == '.' || !strings.Contains(err.Error(), c.want) {
					t.Errorf("got %v, want %q", err, c.want)
				}
				return
			}
			defer w.Close()
			if r, err := w.Take(t.Context(), time.Now()); err != nil || r.Version != w.Snapshot.Version || !strings.Contains(w.Snapshot.Path, c.want) {
				t.Errorf("went to %+v: %+v, %v; want %q", w.Snapshot, r, err, c.want)
			}
		})
	}
}

func TestWayBackCountsBesideAServerAndLeavesOutTablesOfOthers(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	execOutside(t, path, `CREATE TABLE _litestream_seq (id INTEGER); CREATE INDEX "my ""own""" ON a(x)`)
	db := openWith(t, programOf(path, 2)) // changes x of the one row
	mustUpdate(t, db, func(tx *Tx) error {
		_, err := tx.Exec("INSERT INTO a(x) VALUES('new'), ('newer')")
		return err
	})
	served, err := FindWayBack(t.Context(), path, schemaV1)
	if err != nil {
		t.Fatal(err)
	}
	counts, err := served.Count(t.Context(), []Tally{{Table: "a", Column: "id"}, {Table: "kids", Column: "a"}})
	if err != nil || !slices.Equal(counts, []int64{2, 0}) {
		t.Errorf("counted %v, %v", counts, err)
	}
	if _, err := served.Take(t.Context(), time.Now()); !InUse(err) {
		t.Errorf("beside a server: %v", err)
	}
	served.Close()
	if err := errors.Join(db.Started(), db.Close()); err != nil {
		t.Fatal(err)
	}
	w, err := FindWayBack(t.Context(), path, schemaV1)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	if _, err := w.Take(t.Context(), time.Now()); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string][]string{path: nil, w.Snapshot.Path: {`index my "own"`, "table _litestream_seq"}} {
		if got, err := serverFormat.objectsOfOthers(t.Context(), file, schemaV1); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s has %q (%v), want %q", file, got, err, want)
		}
	}
}

func TestRestoreByRootKeepsTheOwner(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	from, path := oldDatabase(t), oldDatabase(t)
	if err := os.Chown(path, 2770, 2771); err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(t.Context(), from, path, time.Now()); err != nil {
		t.Fatal(err)
	}
	var st syscall.Stat_t
	if err := syscall.Stat(path, &st); err != nil || st.Uid != 2770 || st.Gid != 2771 {
		t.Errorf("owned by %d:%d, %v", st.Uid, st.Gid, err)
	}
}
