package folder

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/archive/files/pathrule"
)

var (
	samplePatterns = [][]string{{"*.tmp"}, {"/build/"}, {"build/"}, {"build"}, {"a/**"}, {"**/b"}, {"a/**/c.txt"}, {"*.txt", "!c.txt"},
		{"a/", "!a/b/c.txt"}, {"a/*"}, {`\#x`}, {"#x"}, {"[!a]*.tmp"}, {"[[:digit:]].jpg"}, {"?.jpg  "}, {"/*", "!/a"}, {"a/b"}, {`\!y`}}
	samplePaths = []string{"x.tmp", "a.tmp", "a/x.tmp", "build/o", "a/build/o", "src/build", "a/b/c.txt", "a/c.txt", "d.txt", "#x", "!y", "1.jpg", "z.jpg"}
)

// sampleFiles are whole files, with their line ends.
func sampleFiles() []string {
	files := []string{"*.tmp\nIcon\r\r\n", "*.tmp\nIcon[\r]\n", "*.tmp\n./cache/*\n", "Icon\r\r", "Icon[\r]", "Icon\r\n", "x\nIcon\r", "Icon?\n",
		"\ufeff*.tmp\r\nbuild/\r\n", "a.tmp\rx.tmp\n", " a\n", "\t\n", "a\\ \n", "a \r\n", "??\n", "[é]*\n", "# \xe9\n\xe9\n", "a/***/c.txt\n", "[z-a].jpg\n",
		strings.Repeat("nothing\n", 2000) + "*.tmp"}
	for _, lines := range samplePatterns {
		files = append(files, strings.Join(lines, "\n"))
	}
	for class := range namedClasses {
		files = append(files, "[[:"+class+":]]\n")
	}
	pieces := []string{"a", "b", "z", "/", "/", "*", "/**/", "?", "[", "[", "]", "]", "!", "^", "-", "\\", " ", "\r", "\n", "\n!", ":", "[:alpha:]", "."}
	random := rand.New(rand.NewPCG(1, 2))
	for range sweep.Length(400, 20_000) {
		text := ""
		for range 1 + random.IntN(7) {
			text += pieces[random.IntN(len(pieces))]
		}
		if !strings.Contains(strings.ReplaceAll(text, "/**/", "/"), "**") { // git contradicts its manual on "a**/b"
			files = append(files, text+"\n")
		}
	}
	return files
}

func TestIgnoreAgreesWithGit(t *testing.T) {
	dir := t.TempDir()
	paths := append([]string{"Icon\r", "src/Icon/index.js", "cache/x", " a", "a ", "é", "\xe9", "ab", "b/a", "b/z/a/b", "z]"}, samplePaths...)
	for c := rune(1); c < 128; c++ {
		if c != '/' && c != '.' {
			paths = append(paths, "z/"+string(c))
		}
	}
	git := func(args ...string) ([]byte, error) {
		c := exec.Command("git", append([]string{"-c", "core.ignoreCase=false"}, args...)...)
		c.Dir, c.Env = dir, []string{"GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1", "HOME=" + dir}
		c.Stdin = strings.NewReader(strings.Join(paths, "\x00") + "\x00")
		return c.Output()
	}
	if _, err := git("init"); err != nil {
		t.Skipf("git: %v", err)
	}
	for _, text := range sampleFiles() {
		if err := os.WriteFile(filepath.Join(dir, ".gitignore"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		out, _ := git("check-ignore", "-z", "--stdin") // it fails if nothing is ignored
		patterns, _ := ReadIgnoreFile(text)
		g, err := ParseIgnore(patterns)
		if err != nil {
			t.Fatal(err)
		}
		got := slices.DeleteFunc(slices.Clone(paths), func(name string) bool { return !g.Ignores(pathrule.Spell(name), false) })
		if want := strings.FieldsFunc(string(out), func(c rune) bool { return c == 0 }); !slices.Equal(got, want) {
			t.Errorf("%.100q ignores %q, and in git %q", text, got, want)
		}
	}
}

func TestClassicMacLineEnds(t *testing.T) {
	if got, _ := ReadIgnoreFile("a\rb\r"); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("got %q", got)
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
		patterns, _ := ReadIgnoreFile(pattern)
		g, err := ParseIgnore(patterns)
		if err != nil && len(patterns) <= MaxPatterns {
			t.Fatal(err)
		}
		if err == nil && g.Ignores(name, true) && !strings.HasSuffix(name, `\`) && !g.Ignores(name+"/below", false) {
			t.Errorf("%q ignores the directory %q, but not what is in it", pattern, name)
		}
	})
}

func TestOnlyPatternsThatNameItApplyToARepository(t *testing.T) {
	for _, c := range []struct {
		pattern, path string
		ignored       bool
	}{
		{"*.idx", "paper.idx", true},
		{"*.idx", ".git/objects/pack/pack-1.idx", false},
		{"*.idx", "vendor/lib/.git/objects/pack/pack-1.idx", false},
		{"logs", ".git/refs/heads/fix/logs", false},
		{"/*", ".git/HEAD", false},
		{".*", ".git/HEAD", false},
		{"vendor/", "vendor/lib/.git/HEAD", true},
		{".git", ".git/HEAD", true},
		{".git/", "lib/.git/HEAD", true},
		{"**/.git/logs/", "lib/.git/logs/HEAD", true},
		{".DS_Store", ".git/.DS_Store", true},
	} {
		g, err := ParseIgnore([]string{c.pattern})
		if got := g.Ignores(c.path, false); err != nil || got != c.ignored {
			t.Errorf("%q ignores %q: %v, %v", c.pattern, c.path, got, err)
		}
	}
}
