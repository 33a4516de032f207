package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A line holds for all packages, so another test of the same name would miss the race detector unnoticed.
func TestListOfPlainTestsNamesTests(t *testing.T) {
	t.Parallel()
	list, err := os.ReadFile("../../.ci/plain-tests")
	must(t, err)
	declared, names := regexp.MustCompile(`\nfunc Test(\w+)\(`), map[string]int{}
	must(t, filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, match := range declared.FindAllSubmatch(text, -1) {
			names[string(match[1])]++
		}
		return err
	}))
	for line := range strings.Lines(string(list)) {
		if name := strings.TrimSuffix(line, "\n"); name != "" && name[0] != '#' && names[name] != 1 {
			t.Errorf(".ci/plain-tests must name one test in a line, but %d are called %q", names[name], "Test"+name)
		}
	}
}
