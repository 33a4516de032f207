package main

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestNoticesCoverWhatIsLinkedAndNoMore(t *testing.T) {
	out := t.TempDir() + "/notices"
	t.Chdir("../../..")
	if err := write(out, []string{runtime.GOOS + "/" + runtime.GOARCH}); err != nil {
		t.Fatal(err)
	}
	text := string(testkit.Must(os.ReadFile(out)))
	for part, want := range map[string]bool{
		"\nGo: LICENSE\n": true, "\nmodernc.org/sqlite v": true, ": NOTICE\n": true, ": zstd/internal/xxhash/LICENSE.txt\n": true,
		"htmx.LICENSE\n": true, "uPlot.LICENSE\n": true, "Lucide Icons": true,
		"gofakes3": false, "gzhttp/LICENSE": false, testkit.Must(os.Getwd()) + "/transport": false,
	} {
		if strings.Contains(text, part) != want {
			t.Errorf("contains %q: want %v", part, want)
		}
	}
}

func TestAModuleNeedsALicenceAndGorootDoesNot(t *testing.T) {
	dir := t.TempDir()
	packages := []linked{{Root: t.TempDir()}, {Dir: dir, Module: &module{Path: "golang.org/x/sys", Dir: dir}}}
	if _, err := collect(packages); err == nil || !strings.Contains(err.Error(), "golang.org/x/sys has no licence") {
		t.Errorf("got %v", err)
	}
	if err := os.WriteFile(dir+"/LICENSE", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if files, err := collect(packages); files["Go: LICENSE"] != dir+"/LICENSE" {
		t.Errorf("got %v, %v", files, err)
	}
}
