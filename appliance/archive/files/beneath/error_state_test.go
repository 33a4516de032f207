//go:build linux

package beneath

import (
	"strings"
	"testing"
)

func TestErrorsNameTheStateDirectory(t *testing.T) {
	t.Parallel()
	state := t.TempDir()
	r, err := Open(t.TempDir(), Options{StateDir: state})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	for name, want := range map[string]string{ControlDir + "/trash/a": " " + state + "/trash/a: ", "films/a": " films/a: "} {
		if _, err := r.Lstat(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
