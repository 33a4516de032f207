package commands

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/ops/doctor"
	"signalbox/appliance/ops/installed"
	"signalbox/appliance/ops/recovery/litestream"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/s3/s3test"
)

// serverShell runs commands on a server's machine.
type serverShell struct {
	*appliancetest.Server
	t     *testing.T
	stdio cli.Stdio
	input string
}

func newServerShell(t *testing.T, change func(*config.Config), more ...appliancetest.Option) *serverShell {
	t.Parallel()
	s := appliancetest.Start(t, append(more, appliancetest.WithConfig(func(c *config.Config) { c.Agent.DiskFreeWarning = 0; change(c) }))...)
	return &serverShell{Server: s, t: t, stdio: cli.Stdio{Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}}
}

func (s *serverShell) says(line string, wants ...string) string {
	s.t.Helper()
	var said strings.Builder
	s.stdio.In, s.stdio.Out, s.stdio.Err = strings.NewReader(s.input), &said, &said
	Execute(s.t.Context(), append(strings.Fields(line), "--request-timeout", "2m"), s.stdio, cli.Assets{})
	got := strings.Join(strings.Fields(said.String()), " ")
	for _, want := range wants {
		if !strings.Contains(got, want) {
			s.t.Errorf("%s: want %q in: %s", line, want, got)
		}
	}
	return got
}

func (s *serverShell) omits(line, unwanted string) {
	s.t.Helper()
	if got := s.says(line); strings.Contains(got, unwanted) {
		s.t.Errorf("%s: %q in: %s", line, unwanted, got)
	}
}

func TestNoKitUnderAWrongSecret(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	s.Stop()
	s.Config.Secret.Secret = config.NewSecret(strings.Repeat("wrong", 8))
	s.Restart()
	kit := filepath.Join(t.TempDir(), "kit.age")
	s.input = "short\n"
	s.says("recovery-kit save "+kit, "signalbox: passphrase: must be 12")
	s.input = "a long passphrase\n"
	s.says("recovery-kit save "+kit, "does not match", "secret accept-loss")
	s.says("status", "not saved yet")
	s.says("secret accept-loss --yes", "now expects the current master secret")
	s.says("recovery-kit save "+kit, "saved; move")
}

func TestRestoreComparesTheInstalledSecret(t *testing.T) {
	master := strings.Repeat("right", 8)
	s := newServerShell(t, func(c *config.Config) { c.Secret.Secret = config.NewSecret(master) })
	var b shape.Backup
	s.Do("POST", "/backups", nil, http.StatusCreated, &b)
	s.Stop()
	file := filepath.Join(t.TempDir(), "secret.key")
	s.stdio.Installed = &installed.Service{DataDir: s.Config.DataDir, SecretFile: file}
	s.says("restore --yes "+b.Path, "not compared", "must be in "+file)
	testkit.NoError(t, os.WriteFile(file, []byte(strings.Repeat("wrong", 8)), 0o600))
	s.says("restore "+b.Path, "does not match", "right secret in "+file)
	testkit.NoError(t, os.WriteFile(file, []byte(master+"\n"), 0o600))
	s.says("restore "+b.Path, "matches the backup")
	s.says("restore "+b.Path+" --data-dir "+appliancetest.ShortDir(t), "sees none")
}

func TestReplicaIsJudgedByItsReports(t *testing.T) {
	const trouble = "replica may be out of date"
	url, now := "file://"+t.TempDir(), clock.NewFake(time.Now())
	s := newServerShell(t, func(c *config.Config) { c.Backup.LitestreamReplica = url }, appliancetest.WithClock(now))
	var status shape.Status
	s.Do("GET", "/status", nil, http.StatusOK, &status)
	report := func(epoch string) {
		testkit.NoError(t, litestream.Report{At: s.Now(), Epoch: epoch, Replica: url}.Write(s.Config.DataDir, nil))
	}
	s.says("status", "replica: no recent report")
	s.omits("status", trouble)
	now.Advance(litestream.ReportDue)
	report("another")
	s.says("status", trouble, "no report on the Litestream replica yet")

	s.stdio.Env = append(s.stdio.Env, "SIGNALBOX_BACKUP_LITESTREAM_REPLICA="+url)
	s.says("backups replicate --litestream false", "exit status 1")
	s.says("status", trouble, "replica: failing", "exit status 1")

	report(status.Epoch)
	s.says("status", "replica: current")
	s.omits("status", trouble)
	now.Advance(litestream.ReportDue)
	s.says("status", trouble, "no report on the Litestream replica since")
}

func TestOnlyABackupElsewhereEndsTheAdvice(t *testing.T) {
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) {
		c.Backup.Every, c.Backup.LitestreamReplica, c.Offsite = config.Default().Backup.Every, "file:///replica", bucket.Config()
	})
	s.says("status", "share the database's disk", "no scheduled one yet", "none has reached the bucket")
	s.says("backups create", "not off-site yet")
	s.Eventually("the advice ends", func() bool { return !strings.Contains(s.says("status", "version"), "none has reached") })
	s.Eventually("doctor agrees", func() bool { return !strings.Contains(s.says("doctor", "backup_dir"), "would be lost") })
}

func TestASecondDiskDoesNotEndTheAdvice(t *testing.T) {
	other := "/dev/shm"
	if doctor.SameDisk(other, appliancetest.ShortDir(t)) {
		other = "/var/tmp"
	}
	disk, err := os.MkdirTemp(other, "")
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(disk) })
	s := newServerShell(t, func(c *config.Config) { c.Backup.Every, c.Backup.Dir = config.Default().Backup.Every, disk })
	if doctor.SameDisk(disk, s.Config.DataDir) {
		t.Skip("no second file system")
	}
	s.says("status", "are on this machine, and none is off-site")
}

func TestDamageIsToldWithItsTimeAndWithoutAServer(t *testing.T) {
	s := newServerShell(t, func(*config.Config) {})
	s.Stop()
	finding, at := s.DatabasePath()+".damaged", time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	testkit.NoError(t, os.WriteFile(finding, []byte("page 7"), 0o600), os.Chtimes(finding, at, at))
	s.says("status", "cannot reach", "page 7", "signalbox db check")
	s.Restart()
	s.says("status", "2020-01-02T03:04:05")
}
