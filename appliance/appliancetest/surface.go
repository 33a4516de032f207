package appliancetest

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var growSurface = flag.Bool("grow-surface", false, "add what is new to testdata/surface; nothing is ever removed")

// Surface holds a part of what users build on to testdata/surface/NAME.txt, one item a line. A line of that file is a promise:
// no flag removes one.
func Surface(t *testing.T, name string, present []string) {
	t.Helper()
	path := filepath.Join("testdata", "surface", name+".txt")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	promised := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	for _, line := range promised {
		if !slices.Contains(present, line) {
			t.Errorf("%s: gone or changed, and users rely on it: %s", path, line)
		}
	}
	if *growSurface {
		all := slices.Compact(slices.Sorted(slices.Values(append(promised, present...))))
		if err := os.WriteFile(path, []byte(strings.Join(all, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	for _, line := range present {
		if !slices.Contains(promised, line) {
			t.Errorf("%s: new; promise it by running this test with -grow-surface: %s", path, line)
		}
	}
}
