package folder

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var (
	samplePatterns = [][]string{{"*.tmp"}, {"/build/"}, {"build/"}, {"build"}, {"a/**"}, {"**/b"}, {"a/**/c.txt"}, {"*.txt", "!c.txt"},
		{"a/", "!a/b/c.txt"}, {"a/*"}, {`\#x`}, {"#x"}, {"[!a]*.tmp"}, {"[[:digit:]].jpg"}, {"?.jpg  "}, {"/*", "!/a"}, {"a/b"}, {`\!y`}}
	samplePaths = []string{"x.tmp", "a.tmp", "a/x.tmp", "build/o", "a/build/o", "src/build", "a/b/c.txt", "a/c.txt", "d.txt", "#x", "!y", "1.jpg", "z.jpg"}
)

func TestIgnoreAgreesWithGit(t *testing.T) {
	dir := t.TempDir()
	git := func(args ...string) ([]byte, error) {
		c := exec.Command("git", args...)
		c.Dir, c.Env = dir, []string{"GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1", "HOME=" + dir}
		return c.Output()
	}
	if _, err := git("init"); err != nil {
		t.Skipf("git: %v", err)
	}
	for _, name := range samplePaths {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, lines := range samplePatterns {
		if err := os.WriteFile(filepath.Join(dir, ".gitignore"), []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		out, _ := git(append([]string{"check-ignore", "--"}, samplePaths...)...) // it fails if nothing is ignored
		g, err := ParseIgnore(lines)
		if err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(slices.Clone(samplePaths), func(name string) bool { return !g.Ignores(name, false) })
		if want := strings.Fields(string(out)); !slices.Equal(got, want) {
			t.Errorf("%q ignores %q, and in git %q", lines, got, want)
		}
	}
}

func TestBadPatternsAreRefused(t *testing.T) {
	for _, bad := range []string{"[", "a//b", "../x", "a\nb", "[[:nothing:]]", "!"} {
		if _, err := ParseIgnore([]string{bad}); err == nil {
			t.Errorf("%q is taken for a pattern", bad)
		}
	}
}

func FuzzIgnore(f *testing.F) {
	for i, lines := range samplePatterns {
		f.Add(lines[0], samplePaths[i%len(samplePaths)])
	}
	f.Fuzz(func(t *testing.T, pattern, name string) {
		g, err := ParseIgnore([]string{pattern})
		if err == nil && g.Ignores(name, true) && !strings.HasSuffix(name, `\`) && !g.Ignores(name+"/below", false) {
			t.Errorf("%q ignores the directory %q, but not what is in it", pattern, name)
		}
	})
}
