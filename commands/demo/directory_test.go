package demo

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyDirectoriesOfDeadDemosAreRemoved(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	parent := t.TempDir()
	create := func(parent string) *directory {
		d, err := newDirectory(parent)
		must(err)
		t.Cleanup(func() { d.lock.Close() })
		must(os.WriteFile(filepath.Join(d.path, "data"), nil, 0o600))
		return d
	}
	live, dead, renamed, unmarked, elsewhere := create(parent), create(parent), create(parent), create(parent), create(t.TempDir())
	for _, d := range []*directory{dead, renamed, unmarked, elsewhere} {
		must(d.lock.Close())
	}
	must(os.Rename(renamed.path, renamed.path+".keep"))
	must(os.Remove(marker(unmarked.path)))
	link := filepath.Join(parent, filepath.Base(elsewhere.path))
	must(os.Symlink(elsewhere.path, link))

	create(parent)
	for _, kept := range []string{live.path, renamed.path + ".keep", unmarked.path, link} {
		_, err := os.Stat(filepath.Join(kept, "data"))
		must(err)
	}
	if _, err := os.Stat(dead.path); !os.IsNotExist(err) {
		t.Errorf("the dead demo's directory: %v", err)
	}
}
