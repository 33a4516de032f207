package appliancetest

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

var recordSurface = flag.Bool("record-surface", false, "replace testdata/surface with what is there now; for a release")

// Surface checks that nothing is gone of what the last release had, which testdata/surface/NAME.txt lists, one item a line.
func Surface(t *testing.T, name string, present []string) {
	t.Helper()
	path := filepath.Join("testdata", "surface", name+".txt")
	if *recordSurface {
		lines := slices.Compact(slices.Sorted(slices.Values(present)))
		testkit.NoError(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
	}
	text, err := os.ReadFile(path)
	testkit.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSuffix(line, "\n"); !slices.Contains(present, line) {
			t.Errorf("%s: gone or changed; if that is meant, delete the line and add a step to the upgrade notes: %s", path, line)
		}
	}
}
