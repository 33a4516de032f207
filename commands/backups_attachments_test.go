package commands

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/ops/backup"
	"signalbox/commands/cli"
	"signalbox/store/storetest"
)

// helloFile is the name below media of what uploadHello stores.
const helloFile = "2c/f24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"

func (s *serverShell) uploadHello() {
	a := s.RoomAgent("sender")
	req := testkit.Must(http.NewRequest("POST", s.URL()+"/agents/"+a.AgentID.String()+"/rooms/"+s.Room("plaza", a).String()+"/media",
		strings.NewReader("--b\r\nContent-Disposition: form-data; name=files; filename=a.txt\r\n\r\nhello\r\n--b--\r\n")))
	req.Header = http.Header{"Authorization": {"Bearer " + a.Token.Reveal()}, "Content-Type": {"multipart/form-data; boundary=b"}}
	testkit.NoError(s.t, testkit.Must(s.Client().Do(req)).Body.Close())
}

// exits is says for commands that may start a database of their own.
func (s *serverShell) exits(code int, line, want string) string {
	s.t.Helper()
	var said strings.Builder
	s.stdio.In, s.stdio.Out, s.stdio.Err = strings.NewReader(s.input), &said, &said
	got := Execute(s.t.Context(), append(strings.Fields(line), "--request-timeout", "2m"), s.stdio, cli.Assets{Schema: storetest.Schema(s.t)})
	if got != code || !strings.Contains(said.String(), want) {
		s.t.Errorf("%s: exit code %d, want %d and %q: %s", line, got, code, want, &said)
	}
	return said.String()
}

func helloIn(b string) string { return filepath.Join(backup.AttachmentDir(b), helloFile) }

func TestARehearsalFailsIfTheBackupLacksAnAttachment(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	s.stdio.Env = append(s.stdio.Env, "TMPDIR="+appliancetest.ShortDir(t))
	s.uploadHello()
	check := "recover " + s.savedKit() + " --rehearse --check"
	older, newer := s.newBackup(), s.newBackup()
	s.exits(cli.ExitOK, check, "the rehearsal passed")
	testkit.NoError(t, os.Remove(helloIn(newer)))
	s.exits(cli.ExitFailed, check, "only other backups have: 1")
	testkit.NoError(t, os.Remove(helloIn(older)))
	s.exits(cli.ExitFailed, check, "a recovery would lose: 1")
	s.newBackup()
	s.exits(cli.ExitOK, check, "the rehearsal passed")
}

func TestARestoreTestFailsIfTheBackupLacksAnAttachment(t *testing.T) {
	secret := strings.Repeat("a", 32)
	s := newServerShell(t, func(c *config.Config) { c.Secret.Secret = config.NewSecret(secret) })
	s.stdio.Env = append(s.stdio.Env, "SIGNALBOX_SECRET="+secret)
	s.uploadHello()
	b := s.newBackup()
	testkit.NoError(t, os.RemoveAll(backup.AttachmentDir(b)))
	s.exits(cli.ExitFailed, "backups verify", "is missing")

	plain := filepath.Join(t.TempDir(), "monday.db")
	s.says("backup " + plain)
	s.exits(cli.ExitOK, "backups verify "+plain, "missing from the backup: 1")

	s.Stop()
	s.exits(cli.ExitFailed, "backups verify "+b+" --data-dir "+appliancetest.ShortDir(t), "is missing") // as on another machine
	s.Restart()

	// No new backup brings back what the server has lost.
	testkit.NoError(t, os.Remove(filepath.Join(s.Config.DataDir, "media", helloFile)))
	s.exits(cli.ExitFailed, "backups verify", "is missing")
	s.newBackup()
	s.exits(cli.ExitOK, "backups verify", "missing from the backup: 1")
}
