//go:build interop

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/usercache"
)

// releasedBinary is the binary of a release, built once into the user's cache.
func releasedBinary(t *testing.T, commit string) string {
	t.Helper()
	if err := haveFirstRelease(); err != nil {
		t.Skipf("NOT TESTED: all that needs release %s in this test: %v", commit, err)
	}
	dir, err := usercache.Dir("binary-"+commit, func(dir string) error {
		source := t.TempDir()
		onHost(t, "git", "-C", "../..", "archive", "--output", source+"/source.tar", commit)
		onHost(t, "tar", "-C", source, "-xf", source+"/source.tar")
		onHost(t, "env", "CGO_ENABLED=0", "go", "build", "-C", source, "-trimpath", "-ldflags", "-s -w -X main.version="+commit,
			"-o", dir+"/signalbox", ".")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "signalbox")
}

// haveFirstRelease deepens only the clone of a CI: a person's is not the tests' to change.
var haveFirstRelease = sync.OnceValue(func() error { return haveCommit("../..", firstReleaseCommit, os.Getenv("CI") != "") })

// haveCommit says why the clone in dir lacks a commit, after it has fetched the whole history if it may.
func haveCommit(dir, commit string, deepen bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	git := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, "git", args...)
		cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append(os.Environ(), "GIT_TERMINAL_PROMPT=0"), time.Second
		return cmd.CombinedOutput()
	}
	has := func() bool { _, err := git("cat-file", "-e", commit+"^{commit}"); return err == nil }
	if has() {
		return nil
	}
	if !deepen {
		return fmt.Errorf("this clone lacks commit %s; run git fetch --unshallow", commit)
	}
	if out, err := git("fetch", "--quiet", "--unshallow"); err != nil {
		return fmt.Errorf("this clone lacks commit %s, and git fetch --unshallow failed: %w: %s", commit, err, out)
	}
	if !has() {
		return fmt.Errorf("this clone lacks commit %s, and git fetch --unshallow did not bring it", commit)
	}
	return nil
}

func TestInteropShallowCloneIsDeepened(t *testing.T) {
	t.Parallel()
	origin, clone := t.TempDir(), t.TempDir()
	onHost(t, "git", "init", "--quiet", origin)
	for range 2 {
		onHost(t, "git", "-C", origin, "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false",
			"commit", "--allow-empty", "--message=empty")
	}
	first := onHost(t, "git", "-C", origin, "rev-parse", "--short", "HEAD~")
	onHost(t, "git", "clone", "--quiet", "--depth=1", "file://"+origin, clone)
	for _, c := range []struct {
		remote string
		deepen bool
		want   string
	}{{origin, false, "run git fetch --unshallow"}, {origin + "/gone", true, "--unshallow failed"}, {origin, true, "<nil>"}} {
		onHost(t, "git", "-C", clone, "remote", "set-url", "origin", "file://"+c.remote)
		if got := fmt.Sprint(haveCommit(clone, first, c.deepen)); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
