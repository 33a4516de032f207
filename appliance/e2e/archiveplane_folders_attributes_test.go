package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// shell runs a script in the content root.
func (h *holder) shell(t *testing.T, script string) {
	t.Helper()
	c := exec.Command("sh", "-ec", script)
	c.Dir = h.at("")
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=t", "GIT_AUTHOR_EMAIL=t@example.com", "GIT_COMMITTER_NAME=t", "GIT_COMMITTER_EMAIL=t@example.com"}
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

func rsync(t *testing.T, args ...string) string {
	t.Helper()
	if _, err := exec.LookPath("rsync"); err != nil && os.Getenv("CI") == "" {
		t.Skip("needs rsync")
	}
	out, err := exec.Command("rsync", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("rsync %q: %v: %s", args, err, out)
	}
	return string(out)
}

// original keeps a directory as it is now.
func original(t *testing.T, dir string) string {
	t.Helper()
	kept := filepath.Join(t.TempDir(), "original")
	rsync(t, "-aH", "--modify-window=-1", dir+"/", kept)
	return kept
}

// sameTree asks rsync in both directions, because it reports only the hard links that are missing.
func sameTree(t *testing.T, got, want string, flags ...string) {
	t.Helper()
	for _, ends := range [][]string{{want + "/", got}, {got + "/", want}} {
		if out := rsync(t, slices.Concat([]string{"-aHnci", "--delete", "--modify-window=-1"}, flags, ends)...); out != "" {
			t.Errorf("rsync from %s to %s would change:\n%s", ends[0], ends[1], out)
			return
		}
	}
}
