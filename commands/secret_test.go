package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
)

func TestRestoreUnderALostSecret(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	file := filepath.Join(t.TempDir(), "copy.db")
	says := func(code int, text string, args ...string) {
		t.Helper()
		opts, out, talk := r.options("", false)
		if got := opts.execute(t.Context(), args); got != code || !strings.Contains(out.String()+talk.String(), text) {
			t.Fatalf("%v: exit code %d, want %d and %q: %s%s", args, got, code, text, out, talk)
		}
	}
	t.Run("back up", func(t *testing.T) {
		serveForTest(t, r.dir)
		runJSON(t, r, ExitOK, &struct{}{}, "agents", "create", "web")
		runJSON(t, r, ExitOK, &struct{}{}, "backup", file)
	})
	says(ExitUsage, "matches the backup", "restore", file)
	testkit.NoError(t, os.WriteFile(filepath.Join(r.dir, "secret.key"), []byte(strings.Repeat("b", 32)), 0o600))
	says(ExitUsage, "does not match the backup", "restore", file)
	says(ExitOK, "does not match the backup", "restore", file, "--yes")
	serveAgain(t, r.dir)
	says(ExitUsage, "lost: agent_token web", "secret", "accept-loss")
	says(ExitFailed, "the database expects", "secret", "check")
	says(ExitOK, "signalbox agents create", "secret", "accept-loss", "--yes")
	says(ExitOK, "signalbox apikeys create", "secret", "check")
	says(ExitConflict, "no loss to accept", "secret", "accept-loss")
}
