package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

func TestRestoreUnderALostSecret(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	file := filepath.Join(t.TempDir(), "copy.db")
	says := func(code int, text string, args ...string) {
		t.Helper()
		opts, out, talk := r.options("", false)
		if got := execute(t.Context(), opts, args); got != code || !strings.Contains(out.String()+talk.String(), text) {
			t.Fatalf("%v: exit code %d, want %d and %q: %s%s", args, got, code, text, out, talk)
		}
	}
	t.Run("back up", func(t *testing.T) {
		serveForTest(t, r.dir)
		runJSON(t, r, cli.ExitOK, &struct{}{}, "agents", "create", "web")
		runJSON(t, r, cli.ExitOK, &struct{}{}, "backup", file)
	})
	says(cli.ExitUsage, "matches the backup", "restore", file)
	testkit.NoError(t, os.WriteFile(filepath.Join(r.dir, "secret.key"), []byte(strings.Repeat("b", 32)), 0o600))
	says(cli.ExitUsage, "does not match the backup", "restore", file)
	says(cli.ExitOK, "does not match the backup", "restore", file, "--yes")
	serveAgain(t, r.dir)
	says(cli.ExitUsage, "lost: agent_token web", "secret", "accept-loss")
	says(cli.ExitFailed, "the database expects", "secret", "check")
	says(cli.ExitOK, "signalbox agents create", "secret", "accept-loss", "--yes")
	says(cli.ExitOK, "signalbox apikeys create", "secret", "check")
	says(cli.ExitConflict, "no loss to accept", "secret", "accept-loss")
}
