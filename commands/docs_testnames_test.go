package commands_test

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// namedTest matches `TestName` and `dir.TestName`, where dir is the end of the package's path.
var namedTest = regexp.MustCompile("`(?:([a-z0-9/]+)\\.)?(Test[A-Z]\\w*)`")

// declaredTests returns the directories that have a test of each name.
func declaredTests(t *testing.T, tree fs.FS) map[string][]string {
	t.Helper()
	dirs := map[string][]string{}
	for _, root := range []string{"appliance", "commands", "store", "transport"} {
		err := fs.WalkDir(tree, root, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(tree, name)
			for _, rest := range strings.Split(string(text), "\nfunc Test")[1:] {
				test, _, _ := strings.Cut(rest, "(")
				dirs["Test"+test] = append(dirs["Test"+test], path.Dir(name))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return dirs
}

// misnamedTests returns the names in the manual that do not mean exactly one test. A name that fits two would
// still be found after the intended test was deleted.
func misnamedTests(t *testing.T, tree fs.FS) (problems []string) {
	t.Helper()
	declared := declaredTests(t, tree)
	for name, page := range manualPages(t, tree) {
		for _, m := range namedTest.FindAllStringSubmatch(page, -1) {
			var found []string
			for _, dir := range declared[m[2]] {
				if m[1] == "" || strings.HasSuffix("/"+dir, "/"+m[1]) {
					found = append(found, dir)
				}
			}
			if len(found) != 1 {
				problems = append(problems, fmt.Sprintf("%s: %s is in %v", name, m[0], found))
			}
		}
	}
	slices.Sort(problems)
	return problems
}

func TestDocumentedTestsExist(t *testing.T) {
	t.Parallel()
	for _, problem := range misnamedTests(t, os.DirFS("..")) {
		t.Errorf("%s; name one test, as TestName or dir.TestName", problem)
	}
}

func TestMisnamedTestsAreFound(t *testing.T) {
	t.Parallel()
	got := misnamedTests(t, fstest.MapFS{
		"README.md":             {},
		"docs/map.md":           {Data: []byte("`TestOne` `TestOn` `TestTwo` `b.TestTwo` `a/b.TestTwo` `store.TestOne` `ore.TestTwo` `TestGone`")},
		"appliance/a/b_test.go": {Data: []byte("\nfunc TestOne(t *testing.T) {}\n// func TestGone(")},
		"commands/a/b/_test.go": {Data: []byte("\nfunc TestTwo(t *testing.T) {}")},
		"store/a_test.go":       {Data: []byte("\nfunc TestTwo(t *testing.T) {}")},
		"transport/a.go":        {Data: []byte("\nfunc TestGone(t *testing.T) {}")},
	})
	want := []string{
		"docs/map.md: `TestGone` is in []",
		"docs/map.md: `TestOn` is in []",
		"docs/map.md: `TestTwo` is in [commands/a/b store]",
		"docs/map.md: `ore.TestTwo` is in []",
		"docs/map.md: `store.TestOne` is in []",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
