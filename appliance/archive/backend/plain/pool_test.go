//go:build linux

package plain

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// activeEntry adds and starts a torrent below base, and returns its ID.
func activeEntry(t *testing.T, base string) string {
	t.Helper()
	torrenttest.Lay(t, filepath.Join(base, "content/s"), files(1))
	if err := os.MkdirAll(filepath.Join(base, "library"), 0o755); err != nil {
		t.Fatal(err)
	}
	b := reopen(t, base, nil)
	id, err := b.AddStopped(t.Context(), backend.Addition{Metainfo: makeTorrent("s", 1), Location: backend.Location{RootID: "main"}})
	if err == nil {
		_, err = b.Activate(t.Context(), id)
	}
	if err != nil {
		t.Fatal(err)
	}
	return id
}

// The torrent files are on one disk of the pool and the trashes on the other, so mergerfs refuses every rename between them.
func TestEntryIsTrashedAndRestoredOnAPool(t *testing.T) {
	base := t.TempDir()
	disks := beneathtest.MountFUSE(t, base, beneathtest.Mergerfs)
	id := activeEntry(t, disks[0])
	for _, root := range []string{"content", "library"} {
		if err := os.MkdirAll(filepath.Join(disks[1], root, trashDir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	had, b := contents(t, base), reopen(t, base, nil)
	trashed, err := b.RemoveEntry(t.Context(), id, "job")
	if err != nil || len(trashed) != 4 {
		t.Fatalf("%v, %v", trashed, err)
	}
	checkAfter(t, base, 2, id, string(makeTorrent("s", 1)), "in the trash")
	if _, err := b.RestoreEntry(t.Context(), id, "job", false); err != nil {
		t.Fatal(err)
	}
	if now := contents(t, base); !maps.Equal(now, had) {
		t.Errorf("restored %q, want %q", slices.Sorted(maps.Keys(now)), slices.Sorted(maps.Keys(had)))
	}
}

func TestEntryIsMovedByCopyKilledAtEveryChange(t *testing.T) {
	needs.TimeUnlessRace(t)
	t.Parallel()
	for n, died := 0, true; died; n++ {
		base := t.TempDir()
		id := activeEntry(t, base)
		had, created := contents(t, base), ""
		// Only a file that was just written beside its final name can be renamed.
		split := func(op beneath.Op, name string) error {
			if op == beneath.OpCreate {
				created = filepath.Dir(name)
			} else if op == beneath.OpRename {
				defer func() { created = "" }()
				if created == "" {
					return syscall.EXDEV
				}
			}
			return nil
		}
		d := &dying{left: n}
		for _, call := range []func(*Backend) error{
			func(b *Backend) error { _, err := b.RemoveEntry(t.Context(), id, "job"); return err },
			func(b *Backend) error { _, err := b.RestoreEntry(t.Context(), id, "job", false); return err },
		} {
			if call(reopen(t, base, beneathtest.All(d.hook, split))) != nil {
				created = ""
				if err := call(reopen(t, base, split)); err != nil {
					t.Fatalf("killed after %d changes: %v", n, err)
				}
			}
		}
		now := contents(t, base)
		if died = d.died; !maps.Equal(now, had) {
			t.Fatalf("killed after %d changes: restored %q, want %q", n, slices.Sorted(maps.Keys(now)), slices.Sorted(maps.Keys(had)))
		}
	}
}
