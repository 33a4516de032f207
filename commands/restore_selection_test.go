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
	recovers(t, kit, "afterwards")
}

func TestARestoreNamesWhatWorksAgain(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	for _, name := range []string{"early", "late", "stays"} {
		s.says("apikeys create "+name+" --role viewer --scope tasks:read --scope schedules:read", name)
	}
	s.says("apikeys revoke early --yes", "revoked")
	file := path.Join(t.TempDir(), "monday.db")
	s.says("backup "+file, file)
	s.says("apikeys revoke late --yes", "revoked")
	s.says("apikeys narrow stays --scope tasks:read --yes", "tasks:read")
	s.Stop()
	out := s.says("restore --yes "+file, "# late", "api_key.narrowed stays")
	if strings.Count(out, "signalbox apikeys revoke") != 1 {
		t.Fatalf("want one command in %s", out)
	}
	_, rest, _ := strings.Cut(out, "once more signalbox ")
	command, _, _ := strings.Cut(rest, " #")
	s.Restart()
	s.says(command+" --yes", "revoked")
}

func TestARestoreNamesTheMessagesThatAreBack(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	s.says("rooms create plaza", "plaza")
	s.says("rooms create attic", "attic")
	for _, text := range []string{"hunter1", "hunter2", "hunter3", "hunter4"} {
		s.says("rooms say plaza " + text)
	}
	s.says("rooms delete-message plaza:1 --yes", "[deleted]")
	s.says("rooms edit-message plaza:4 early", "early")
	file := path.Join(t.TempDir(), "monday.db")
	s.says("backup "+file, file)
	s.says("rooms delete-message plaza:2 --yes", "[deleted]")
	s.says("rooms edit-message plaza:3 hunter5", "edited")
	s.says("rooms say plaza hunter6")
	s.says("rooms delete-message plaza:5 --yes", "[deleted]")
	s.says("rooms delete attic --yes")
	s.Stop()
	out := s.says("restore --yes "+file, "# plaza:2", "TEXT # plaza:3", "room.deleted attic")
	if strings.Count(out, "# plaza:") != 2 || strings.Contains(out, "hunter") {
		t.Fatalf("want two messages and no text in %s", out)
	}
	_, rest, _ := strings.Cut(out, "signalbox rooms delete-message ")
	id, _, _ := strings.Cut(rest, " #")
	s.Restart()
	s.says("rooms delete-message "+id+" --yes", "2 Operator: [deleted]")
}
