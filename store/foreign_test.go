package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOnlyAnotherProgramCountsAsAnotherWriter(t *testing.T) {
	t.Parallel()
	var refusal error
	db := openTest(t, func(o *Options) { o.Hooks.BeforeCommit = func([]string) error { return refusal } })
	outside := func() { execOutside(t, db.Path(), "INSERT INTO items(name) VALUES('theirs')") }
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{
		{"the first look", func() {}, false},
		{"a commit", func() { mustUpdate(t, db, insert("ours")) }, false},
		{"a read", func() { itemNames(t, db) }, false},
		{"emptying the log", func() { _ = db.Checkpoint(t.Context()) }, false},
		{"a failed batch", func() {
			refusal = errors.New("no")
			_ = db.Update(t.Context(), "test", insert("lost"))
			refusal = nil
		}, false},
		{"a backup", func() { _ = db.Backup(t.Context(), filepath.Join(t.TempDir(), "copy.db")) }, false},
		{"their commit", outside, true},
		{"nothing", func() {}, false},
		{"their commit before ours", func() { outside(); mustUpdate(t, db, insert("ours")) }, true},
	} {
		step.do()
		if got, err := db.WrittenByOthers(t.Context()); err != nil || got != step.want {
			t.Errorf("after %s: %t, %v", step.name, got, err)
		}
	}
}

func TestPeekMakesNoFile(t *testing.T) {
	t.Parallel()
	db := openTest(t, nil)
	mustUpdate(t, db, insert("a"))
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	before, _ := os.ReadDir(filepath.Dir(db.Path()))
	err := Peek(t.Context(), db.Path(), func(tx Reader) error {
		names, err := testNames(tx)
		if during, _ := os.ReadDir(filepath.Dir(db.Path())); !slices.Equal(names, []string{"a"}) || len(during) != len(before) {
			t.Errorf("read %q; files %v, were %v", names, during, before)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
