package fsync

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestPath(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "read-only"), []byte("x"), 0o400); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]error{".": nil, "read-only": nil, "missing": os.ErrNotExist} {
		if err := Path(filepath.Join(dir, name)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", name, err, want)
		}
	}
}
