package commands

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/commands/cli"
)

func TestTheFileOfARegistrationKeyIsItsOwners(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "registration.key")
	opts, _, talk := newRun(t).options("", false)
	if got := execute(t.Context(), opts, []string{"roomagents", "keys", "mint", "--out", path}); got != cli.ExitOK {
		t.Fatalf("exit code %d: %s", got, talk)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 || info.Size() == 0 {
		t.Errorf("%v, %v", info, err)
	}
}
