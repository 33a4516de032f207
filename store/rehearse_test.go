package store

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/kit/fault"
)

// scriptGrows adds a megabyte.
const scriptGrows = `INSERT INTO a(x) VALUES(hex(randomblob(500000)))`

func TestRehearsalTellsTheRoomAndChangesNothing(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	before := dirState(t, filepath.Dir(path))
	o := Options{Path: path, Schema: schemaV1, Migrations: scriptFS(scriptGrows)}
	o.Hooks.FreeBytes = func() int64 { return 1 << 20 }
	r, err := Rehearse(t.Context(), o, "")
	if err != nil || r.From != 1 || r.To != 2 || r.FreeBytes != 1<<20 {
		t.Fatalf("%+v, %v", r, err)
	}
	if after := dirState(t, filepath.Dir(path)); after != before {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
	// The megabyte lies in the log and in the file at once.
	if r.GrowthBytes < 2_000_000 || r.GrowthBytes > 2_200_000 {
		t.Errorf("growth of %d bytes", r.GrowthBytes)
	}
	startAndStop(t, o)
	if size := fileSize(snapshots(t, path)[0]); size != r.SnapshotBytes {
		t.Errorf("the snapshot has %d bytes, the rehearsal said %d", size, r.SnapshotBytes)
	}
	if r, err := Rehearse(t.Context(), o, ""); err != nil || r.From != r.To || r.NeededBytes() != 0 {
		t.Errorf("with nothing to migrate: %+v, %v", r, err)
	}
}

func TestRehearsalBesideAServerSeesItsLatestWrites(t *testing.T) {
	t.Parallel()
	path, elsewhere := oldDatabase(t), t.TempDir()
	old := openWith(t, programOf(path, firstVersion))
	write := func(tx *Tx) error {
		_, err := tx.Exec("INSERT INTO a(x) VALUES('twin')")
		return err
	}
	o := Options{Path: path, Schema: schemaV1, Migrations: scriptFS("CREATE UNIQUE INDEX once ON a(x); DROP INDEX once")}
	o.Hooks.BeforeMigrationCommit = func(int) error { return old.Update(t.Context(), "test", write) }
	mustUpdate(t, old, write)
	if _, err := Rehearse(t.Context(), o, elsewhere); err != nil {
		t.Fatal(err)
	}
	if _, err := Rehearse(t.Context(), o, elsewhere); err == nil || !strings.Contains(err.Error(), "0002_step.sql") {
		t.Errorf("with two twins: %v", err)
	}
	if left := dirState(t, elsewhere); left != "" {
		t.Errorf("left behind: %s", left)
	}
}

func TestRehearsalThatFailsLeavesNothing(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	startAndStop(t, programOf(path, 2))
	before := dirState(t, filepath.Dir(path))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	for _, c := range []struct {
		want   string
		change func(*Options)
	}{
		{"there is no database", func(o *Options) { o.Path += "x" }},
		{"restore --before-upgrade", func(o *Options) { o.Migrations = scriptFS() }},
		{"not enough disk space", func(o *Options) { o.Hooks.FreeBytes = func() int64 { return 0 } }},
		{"differs from schema.sql", func(o *Options) { o.Schema = schemaV3 }},
		{"another dry run is in progress", func(o *Options) {
			o.Hooks.BeforeMigrationCommit = func(int) error {
				_, err := Rehearse(ctx, programOf(path, 4), "")
				return err
			}
		}},
		{"0004_step.sql", func(o *Options) { o.Hooks.BeforeMigrationCommit = func(int) error { interrupt(); return nil } }},
	} {
		o := programOf(path, 4)
		c.change(&o)
		if _, err := Rehearse(ctx, o, ""); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
		if after := dirState(t, filepath.Dir(path)); after != before {
			t.Errorf("%s: before:\n%safter:\n%s", c.want, before, after)
		}
	}
}

func TestStartRemovesTheCopyOfAKilledRehearsal(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	dir := path + suffixRehearsal
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, stageCopy), []byte("half"), 0o600)); err != nil {
		t.Fatal(err)
	}
	startAndStop(t, programOf(path, firstVersion))
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("it is still there: %v", err)
	}
}

func TestVisitNoticesAServerThatStarts(t *testing.T) {
	t.Parallel()
	path := oldDatabase(t)
	v, err := serverFormat.openVisit(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	defer v.close()
	openWith(t, programOf(path, firstVersion))
	if err := v.undisturbed(); !fault.Is(err, fault.Conflict) {
		t.Errorf("got %v", err)
	}
}
