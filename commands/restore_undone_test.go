package commands

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
)

func TestASecondRestoreCarriesOverWhatTheFirstOneKept(t *testing.T) {
	const review = "signalbox db review"
	s := newServerShell(t, func(*config.Config) {})
	tooEarly := s.newBackup()
	s.says("apikeys create leaked --role admin --out " + filepath.Join(t.TempDir(), "key"))
	right := s.newBackup()
	s.says("apikeys revoke leaked --yes", "revoked")
	s.Stop()

	s.omits("restore --yes "+tooEarly, review)
	s.Restart()
	s.Stop()
	s.says("restore --yes "+right, "carried over from the former database: 1 revoked API key")
	s.Restart()
	s.omits("status", review)
	s.Stop()

	s.says("restore --yes " + tooEarly)
	for _, kept := range testkit.Must(filepath.Glob(filepath.Join(s.Config.DataDir, "*.before-restore-*"))) {
		testkit.NoError(t, os.Remove(kept))
	}
	s.says("restore --yes "+right, "may work again", review)
	s.Restart()
	s.says("status", review)
}

func TestABackupThatFailsItsChecksumIsNeitherRestoredNorRehearsed(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	s.says("rooms create plaza")
	s.says("rooms say plaza pay-100-euros")
	kit := filepath.Join(t.TempDir(), "kit.age")
	s.input = "a long passphrase\n"
	s.says("recovery-kit save "+kit, "saved; move")
	file := s.newBackup()
	s.Stop()
	rehearse := "recover " + kit + " --rehearse --check --from " + filepath.Dir(file)
	content := testkit.Must(os.ReadFile(file))
	testkit.NoError(t, os.WriteFile(file, bytes.ReplaceAll(content, []byte("pay-100-euros"), []byte("pay-900-euros")), 0o600))

	s.says(rehearse, "does not match its checksum", "no usable backup")
	checksums := strings.TrimSuffix(file, ".db") + ".checksums"
	s.says("restore --yes "+file, "does not match its checksum", "move "+checksums+" away")
	if kept := testkit.Must(filepath.Glob(filepath.Join(s.Config.DataDir, "*.before-restore-*"))); len(kept) > 0 {
		t.Errorf("the database was replaced: %q", kept)
	}

	testkit.NoError(t, os.Remove(checksums))
	s.says("restore --yes "+file, "before-restore")
}

func TestARestoreListsEveryChangeThatItUndoes(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	s.exits(cli.ExitOK, "rooms create hr", "hr")
	s.exits(cli.ExitOK, "roomagents register bot --open", "")
	s.exits(cli.ExitOK, "rooms create plaza --agent bot", "plaza")
	s.exits(cli.ExitOK, "notifications channels create ops --kind webhook --url https://old.example.com/hook", "ops")
	file := s.newBackup()
	s.exits(cli.ExitOK, "rooms update hr --read private --write private", "")
	s.exits(cli.ExitOK, "roomagents policy bot --owner-only", "")
	s.exits(cli.ExitOK, "rooms remove plaza bot", "")
	s.exits(cli.ExitOK, "notifications channels update ops --url https://new.example.com/hook", "")
	s.Stop()
	s.says("restore --yes "+file, "1 addressing policy, 1 room that was made private, 1 removed room member", "notification.channel.updated ops")
}

func TestARestoreWithoutTheConfigurationAbandonsNewerBackups(t *testing.T) {
	s := newServerShell(t, func(c *config.Config) { c.Backup.Dir, c.Backup.Every = t.TempDir(), config.Default().Backup.Every })
	good := s.newBackup()
	s.says("rooms create mistake")
	s.newBackup()
	s.Stop()
	s.says("restore --yes "+good, "newer backups that this restore abandons: 1")
}
