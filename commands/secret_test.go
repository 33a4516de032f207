package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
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

func TestAStartWithoutThePreviousSecretIsReported(t *testing.T) {
	old := config.NewSecret(strings.Repeat("a", 32))
	s := newServerShell(t, func(c *config.Config) { c.Secret.Secret = old })
	restartWith := func(previous ...config.Secret) {
		s.Stop()
		s.Config.Secret = config.Secrets{Secret: config.NewSecret(strings.Repeat("b", 32)), PreviousSecrets: previous}
		s.Restart()
	}
	wantReported := func(want bool) {
		t.Helper()
		code := Execute(t.Context(), []string{"secret", "check"}, s.stdio, cli.Assets{})
		status := s.says("status")
		if (code == cli.ExitFailed) != want || strings.Contains(status, "--previous-secrets-file") != want || strings.Contains(status, "All clear") == want {
			t.Fatalf("want it reported: %t; secret check exits %d, and the status is %s", want, code, status)
		}
	}
	s.says("status")
	restartWith(old)
	wantReported(false)
	restartWith()
	wantReported(true)
	s.says("secret check", "api_key - admin", "--previous-secrets-file")
	s.says("doctor", "problem master_secret")
	restartWith(old)
	wantReported(false)

	restartWith()
	s.says("secret accept-loss", "lost: api_key admin", "--yes")
	wantReported(true)
	s.says("secret accept-loss --yes", "loss accepted")
	wantReported(false)
	restartWith()
	wantReported(false)

	// The secret turns up, and is forgotten again.
	restartWith(old)
	restartWith()
	wantReported(true)
	backup := s.newBackup()
	s.says("apikeys revoke admin --yes")
	wantReported(false)

	s.Stop()
	s.stdio.Env = append(s.stdio.Env, "SIGNALBOX_SECRET="+strings.Repeat("b", 32))
	if said := s.says("restore --yes "+backup, "1 revoked API key"); strings.Contains(said, "previous master secret") {
		t.Errorf("the key stays revoked, but restore says: %s", said)
	}
	for _, database := range testkit.Must(filepath.Glob(s.DatabasePath() + "*")) { // without these, the key comes back
		testkit.NoError(t, os.Remove(database))
	}
	s.says("restore --yes "+backup, "need a previous master secret")
	s.says("doctor", "need a previous master secret")
}
