package commands

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
	"signalbox/transport/s3/s3test"
)

func (s *serverShell) lastProjectIs(want string) {
	s.t.Helper()
	if got := s.Text("SELECT slug FROM projects ORDER BY rowid DESC LIMIT 1"); got != want {
		s.t.Fatalf("the data is that of %s, want %s", got, want)
	}
}

// recovers runs recover on a new machine, which is then lost too.
func recovers(t *testing.T, args, project string, says ...string) {
	t.Helper()
	m := newSpareMachine(t)
	m.says("recover --yes "+args, says...)
	m.serve()
	m.lastProjectIs(project)
	m.Stop()
}

func TestAnyOffsiteBackupCanBeRestored(t *testing.T) {
	needs.Time(t)
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	s.stdio.Env = append(s.stdio.Env, bucket.Env()...)
	kit, id := s.savedKit(), map[string]string{}
	for i, day := range []string{"monday", "tuesday", "wednesday"} {
		s.NewProject(day)
		s.newBackup()
		s.Eventually("the upload", func() bool { return len(bucket.Names("/backups/")) > i })
		id[day] = path.Base(slices.Max(bucket.Names("/backups/")))
	}
	s.says("restore --yes "+id["monday"], "stop the server first")
	s.Stop()
	s.says("restore --yes 20200101T000000Z", "no usable backup has the ID", id["monday"])
	s.says("restore --yes --as-of 2020-01-01", "no usable copy is from", id["monday"])
	s.says("restore --yes --as-of=", "--as-of: must be")
	s.says("recover --yes --backup= "+kit, "--backup: must be")

	s.says("restore --yes "+id["tuesday"], "this restore abandons: 1")
	testkit.NoError(t, os.RemoveAll(s.Config.BackupDir()))
	s.Restart()
	s.lastProjectIs("tuesday")
	s.says("backups verify --offsite", id["tuesday"])
	s.says("backups list", "abandoned "+id["wednesday"])
	s.Stop()

	recovers(t, kit, "tuesday", "it was abandoned")
	monday, _, _ := strings.Cut(id["monday"], "-")
	recovers(t, kit+" --as-of "+monday, "monday", "settings may be stale")
	recovers(t, kit, "monday", "it was abandoned")
	recovers(t, kit+" --backup "+id["wednesday"], "wednesday")
	recovers(t, kit, "wednesday")
}

func TestAbandonedBackupsOnADisk(t *testing.T) {
	needs.Time(t)
	s := newServerShell(t, func(*config.Config) {})
	kit := s.savedKit()
	s.NewProject("good")
	good := s.newBackup()
	s.NewProject("mistake")
	bad := s.newBackup()
	s.Stop()

	newSpareMachine(t, "SIGNALBOX_BACKUP_DIR="+s.Config.BackupDir()).says("restore --yes "+good, "restored") // a trial elsewhere abandons nothing
	recovers(t, kit, "mistake")

	s.says("restore --yes "+path.Base(good), "this restore abandons: 1")
	recovers(t, kit, "good", "skipped "+bad+": it was abandoned")
	recovers(t, kit+" --include-abandoned", "mistake")

	s.says("backups list", "abandoned "+bad)
	s.Restart()
	s.says("backups verify", good+" restores")
	s.says("backups verify "+bad, bad+" restores")
	s.NewProject("afterwards")
	s.newBackup()
	newSpareMachine(t).exits(cli.ExitConflict, "recover --yes "+kit, "responds right now; nothing was changed")
	recovers(t, kit+" --take-over", "afterwards")
}

func TestARestoreKeepsMessagesDeleted(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	s.uploadHello()
	s.says("rooms create attic", "attic")
	message := func(where string) string {
		return s.Text("SELECT 'plaza:' || position FROM room_items WHERE " + where)
	}
	for _, text := range []string{"hunter1", "hunter2", "hunter3"} {
		s.says("rooms say plaza " + text)
	}
	s.says("rooms delete-message --yes "+message("body = 'hunter1'"), "[deleted]")
	s.says("rooms edit-message "+message("body = 'hunter2'")+" early", "early")
	file := s.newBackup()
	s.says("rooms delete-message --yes "+message("attachments IS NOT NULL"), "[deleted]")
	s.says("rooms edit-message "+message("body = 'hunter3'")+" corrected", "edited")
	s.says("rooms delete attic --yes")
	s.Stop()
	s.says("restore --yes "+file, ": 1 deleted message, 1 edited message", "room.deleted attic")
	s.Restart()
	if log := s.Text("SELECT group_concat(concat(body, attachments)) FROM room_items WHERE kind = 'message'"); log != "[deleted],[deleted],early,corrected" {
		t.Error(log)
	}
	s.Eventually("the attachment is erased", func() bool { return !cli.Exists(path.Join(s.Config.DataDir, "media", helloFile)) })
}
