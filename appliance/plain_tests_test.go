package appliance_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A line that names nothing would later keep a new test of that name from the race detector, unnoticed.
func TestListOfPlainTestsNamesTests(t *testing.T) {
	t.Parallel()
	list, err := os.ReadFile("../.ci/plain-tests")
	noError(t, err)
	declared, names := regexp.MustCompile(`\nfunc Test(\w+)\(`), map[string]bool{}
	noError(t, filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, match := range declared.FindAllSubmatch(text, -1) {
			names[string(match[1])] = true
		}
		return err
	}))
	for line := range strings.Lines(string(list)) {
		if name := strings.TrimSuffix(line, "\n"); name != "" && name[0] != '#' && !names[name] {
			t.Errorf(".ci/plain-tests names %q, but there is no Test%s", name, name)
		}
	}
}
