// Package browser looks at the console from outside: a Visitor crawls it over plain HTTP, and Play drives Chromium by the
// Playwright scripts in testdata.
package browser

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest/usercache"
)

// Favours are what a script may ask its test for, by name. They run on the test's goroutine.
type Favours map[string]func(args []string) any

// Chromium is a running browser. It plays one script at a time, each with cookies of its own.
type Chromium struct {
	orders *json.Encoder
	lines  *bufio.Scanner
	busy   bool // still so after a favour has ended its test
}

// Start starts a browser that lasts as long as the test.
func Start(t testing.TB) *Chromium {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatalf("start the browser: %v", err)
		}
	}
	tools, err := findTools()
	must(err)
	cmd := exec.Command("node", filepath.Join(tools.scripts, "runner.js"))
	cmd.Env = append(os.Environ(), "NODE_PATH="+tools.modules, "CHROMIUM="+tools.chromium, "WHOLE_CHROMIUM="+tools.whole)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	must(err)
	stdout, err := cmd.StdoutPipe()
	must(err)
	must(cmd.Start())
	t.Cleanup(func() {
		stdin.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the browser: %v\n%s", err, &stderr)
		}
	})
	c := &Chromium{orders: json.NewEncoder(stdin), lines: bufio.NewScanner(stdout)}
	c.lines.Buffer(nil, 1<<20)
	return c
}

// Run plays a script in a browser of its own.
func Run(t testing.TB, script string, given any, favours Favours) {
	t.Helper()
	Start(t).Play(t, script, given, favours)
}

// Play calls what a file of testdata exports, with given, and fails the test with each fault that it reports. "live.js#tabs"
// names one of several exported functions.
func (c *Chromium) Play(t testing.TB, script string, given any, favours Favours) {
	t.Helper()
	if c.busy {
		t.Fatal("an earlier script has not ended")
	}
	c.busy = true
	send := func(v any) {
		if err := c.orders.Encode(v); err != nil {
			t.Fatalf("%s: %v", script, err)
		}
	}
	send(map[string]any{"script": script, "given": given})
	for c.lines.Scan() {
		var line struct {
			Fault, Ask string
			Args       []string
			Done       bool
		}
		switch {
		case json.Unmarshal(c.lines.Bytes(), &line) != nil:
			t.Log(c.lines.Text())
		case line.Done:
			c.busy = false
			return
		case line.Fault != "":
			t.Error(line.Fault)
		case favours[line.Ask] == nil:
			t.Fatalf("%s asks for %q, which this test does not offer", script, line.Ask)
		default:
			send(favours[line.Ask](line.Args))
		}
	}
	t.Fatalf("%s: the browser has gone: %v", script, c.lines.Err())
}

type tools struct{ scripts, modules, chromium, whole string }

var findTools = sync.OnceValues(func() (found tools, err error) {
	// The headless shell is the same engine without a window's machinery, and takes much less processor time.
	if found.chromium, err = exec.LookPath("chromium-headless-shell"); err != nil {
		found.chromium, err = exec.LookPath("chromium")
	}
	if err != nil {
		return found, fmt.Errorf("install the chromium-headless-shell or chromium of your distribution: %w", err)
	}
	found.whole, _ = exec.LookPath("chromium") // only it shows notifications
	module, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return found, fmt.Errorf("go env: %w", err)
	}
	found.scripts = filepath.Join(filepath.Dir(strings.TrimSpace(string(module))), "appliance/appliancetest/browser/testdata")
	found.modules, err = installModules(found.scripts)
	return found, err
})

// installModules returns a node_modules with the scripts' packages. It is kept in the user's cache, named by the lock file.
func installModules(scripts string) (string, error) {
	lock, err := os.ReadFile(filepath.Join(scripts, "package-lock.json"))
	if err != nil {
		return "", err
	}
	dir, err := usercache.Dir(fmt.Sprintf("node-%.8x", sha256.Sum256(lock)), func(dir string) error {
		if err := os.CopyFS(dir, os.DirFS(scripts)); err != nil {
			return err
		}
		npm := exec.Command("npm", "ci", "--ignore-scripts", "--engine-strict", "--no-audit", "--no-fund", "--no-update-notifier")
		npm.Dir = dir
		if out, err := npm.CombinedOutput(); err != nil {
			return fmt.Errorf("npm ci (needs npm and Node.js 26 or later): %w\n%s", err, out)
		}
		return nil
	})
	return filepath.Join(dir, "node_modules"), err
}
