// Package browser looks at the console from outside: a Visitor crawls it over plain HTTP, and Run drives Chromium by the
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
)

// Favours are what a script may ask its test for, by name. They run on the test's goroutine.
type Favours map[string]func(args []string) any

// Run runs a script of testdata and fails the test with each fault that it reports. The script reads given as JSON.
func Run(t testing.TB, script string, given any, favours Favours) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatalf("%s: %v", script, err)
		}
	}
	tools, err := findTools()
	must(err)
	cmd := exec.Command("node", filepath.Join(tools.scripts, script))
	cmd.Env = append(os.Environ(), "NODE_PATH="+tools.modules, "CHROMIUM="+tools.chromium)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	must(err)
	stdout, err := cmd.StdoutPipe()
	must(err)
	must(cmd.Start())
	defer func() {
		stdin.Close() // ends a script whose favour has failed the test
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", script, err, &stderr)
		}
	}()
	answers := json.NewEncoder(stdin)
	must(answers.Encode(given))
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var line struct {
			Fault, Ask string
			Args       []string
		}
		switch {
		case json.Unmarshal(lines.Bytes(), &line) != nil:
			t.Log(lines.Text())
		case line.Fault != "":
			t.Error(line.Fault)
		case favours[line.Ask] == nil:
			t.Fatalf("%s asks for %q, which this test does not offer", script, line.Ask)
		default:
			must(answers.Encode(favours[line.Ask](line.Args)))
		}
	}
	must(lines.Err())
}

type tools struct{ scripts, modules, chromium string }

var findTools = sync.OnceValues(func() (found tools, err error) {
	if found.chromium, err = exec.LookPath("chromium"); err != nil {
		return found, fmt.Errorf("install the chromium of your distribution: %w", err)
	}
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
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	dir := filepath.Join(cache, "signalbox-interop", fmt.Sprintf("node-%.8x", sha256.Sum256(lock)))
	modules := filepath.Join(dir, "node_modules")
	if _, err := os.Stat(modules); err == nil {
		return modules, nil
	}
	partial := fmt.Sprintf("%s.%d", dir, os.Getpid())
	defer os.RemoveAll(partial)
	if err := os.CopyFS(partial, os.DirFS(scripts)); err != nil {
		return "", err
	}
	npm := exec.Command("npm", "ci", "--ignore-scripts", "--engine-strict", "--no-audit", "--no-fund", "--no-update-notifier")
	npm.Dir = partial
	if out, err := npm.CombinedOutput(); err != nil {
		return "", fmt.Errorf("npm ci (needs npm and Node.js 20 or later): %w\n%s", err, out)
	}
	if err := os.Rename(partial, dir); err != nil && !os.IsExist(err) { // another test was faster
		return "", err
	}
	return modules, nil
}
