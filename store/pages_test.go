package store

import (
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// slotsInUse counts what the arena has handed out.
func slotsInUse() int {
	arena.mu.Lock()
	defer arena.mu.Unlock()
	n := int(arena.fresh-arena.from) / int(arena.slot)
	for p := arena.freed; p != 0; p = *cast[*uintptr](p) {
		n--
	}
	return n
}

// Not parallel: the arena is the process's.
func TestPagesComeFromTheArenaAndGoBack(t *testing.T) {
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("under the race detector storetest installs another allocator")
	}
	before := slotsInUse()
	db := openTest(t, nil)
	const pages = 300
	mustUpdate(t, db, func(tx *Tx) error {
		_, err := tx.Exec("INSERT INTO meta (key, value) VALUES ('large', randomblob(?))", pages*pageBytes)
		return err
	})
	if used := slotsInUse() - before; used < pages {
		t.Errorf("%d slots hold %d pages", used, pages)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if left := slotsInUse() - before; left != 0 {
		t.Errorf("%d slots were not given back", left)
	}
}

// Texts grow through the size of a page, and are moved into the arena and out of it.
func TestValuesOfAboutAPageSurviveGrowing(t *testing.T) {
	t.Parallel()
	db := openTest(t, nil)
	err := db.View(t.Context(), func(tx Reader) error {
		for n := pageBytes - 64; n < pageBytes+512; n += 24 {
			first, got := strings.Repeat("abcdefg", n)[:n], ""
			if err := tx.QueryRow("SELECT group_concat(column1, '') FROM (VALUES (?1), ('+'), (?1))", first).Scan(&got); err != nil {
				return err
			}
			if got != first+"+"+first {
				t.Errorf("a text of %d bytes was changed", n)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
