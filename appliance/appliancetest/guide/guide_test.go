package guide

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestFollow(t *testing.T) {
	const lib = "serve() { :; }\nbefore() { last=$1; }\nJOB() { echo 42; }\n"
	for name, c := range map[string]struct {
		block, fails string
		passed       int
	}{
		"state is kept":   {"$ a=1\n$ echo $a \\\n  b\n1   b", "", 2},
		"other output":    {"$ echo 3 tasks\n4 tasks", `page.md:2: echo 3 tasks: the output lacks "4 tasks"`, 0},
		"part of a line":  {"$ echo not safe\nsafe", "lacks", 0},
		"other order":     {"$ seq 3\n3\n1", `lacks "1"`, 0},
		"what varies":     {"$ echo at 2026-01-02T03:04:05.678Z in 3 s\n…\nat 2027-11-12T13:14:15Z in … s", "", 1},
		"ids":             {"$ echo 0123456789\nabcdefabcd\n$ test abcdefab = 01234567", "", 2},
		"exit codes":      {"$ false  # exits 1\n$ false", "exit code 1, want 0", 1},
		"no second try":   {"$ test -e f || ! touch f", "exit code 1", 0},
		"reads are tried": {"$ cat f || ! touch f", "", 1},
		"background":      {"$ mkfifo f\n$ (echo ready; cat f)  # keeps running\nready", "", 2},
		"other machines":  {"$ true\nnas$ false\noutput\n```\n```sh\n$ false", "", 1},
		"files and ports": {"```\n```toml title=\"f\"\nport = '7700'\n```\n```console\n$ head f\nport = '12345'", "", 1},
		"setup":           {"$ echo JOB OTHER ${last%% *}\n42 OTHER echo", "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := Reader{Setups: t.TempDir(), Dir: t.TempDir(), Env: []string{"PATH=" + os.Getenv("PATH")},
				FreePort: func() int { return 12345 }, Timeout: testkit.Timeout}
			page := filepath.Join(r.Setups, "page.md")
			testkit.NoError(t, os.WriteFile(filepath.Join(r.Setups, "lib.sh"), []byte(lib), 0o600),
				os.WriteFile(page, []byte("```console\n"+c.block+"\n```\n"), 0o600))
			passed, err := r.Follow(page)
			if passed != c.passed || (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%d commands passed, then %v; want %d and %q", passed, err, c.passed, c.fails)
			}
		})
	}
}

func TestSetupFailsAtAnyLine(t *testing.T) {
	r := Reader{Setups: t.TempDir(), Dir: t.TempDir(), FreePort: func() int { return 12345 }, Timeout: testkit.Timeout}
	for name, text := range map[string]string{"lib.sh": "", "page.sh": "false\ntrue\n", "page.md": "```console\n$ true\n```\n"} {
		testkit.NoError(t, os.WriteFile(filepath.Join(r.Setups, name), []byte(text), 0o600))
	}
	if _, err := r.Follow(filepath.Join(r.Setups, "page.md")); err == nil || !strings.Contains(err.Error(), "failed: false") {
		t.Errorf("got %v", err)
	}
}
