package commands

import (
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/s3/s3test"
)

const kitPassphrase = "a long passphrase\n"

func (s *serverShell) savedKit() string {
	kit := filepath.Join(s.t.TempDir(), "kit.age")
	s.input = kitPassphrase
	s.says("recovery-kit save "+kit, "saved; move")
	return kit
}

func (s *serverShell) newBackup() string {
	var b shape.Backup
	s.Do("POST", "/backups", nil, http.StatusCreated, &b)
	return b.Path
}

func (s *serverShell) restartWith(change func(*config.Config)) {
	s.Stop()
	change(s.Config)
	s.Restart()
}

// spareMachine has an empty data directory and no server yet.
type spareMachine struct {
	serverShell
	dir, file string
}

func newSpareMachine(t *testing.T, env ...string) *spareMachine {
	dir := appliancetest.ShortDir(t)
	stdio := cli.Stdio{Env: append(env, "SIGNALBOX_DATA_DIR="+dir)}
	return &spareMachine{serverShell{t: t, stdio: stdio, input: kitPassphrase}, dir, filepath.Join(dir, "recovered.toml")}
}

// settings reads the recovered file alone, without the machine's variables.
func (m *spareMachine) settings() *config.Config {
	m.t.Helper()
	c, _, _, err := config.Load(config.LoadOptions{File: m.file, Flags: map[string]string{"data_dir": m.dir}})
	testkit.NoError(m.t, err)
	return c
}

func (m *spareMachine) serve(more ...appliancetest.Option) {
	m.t.Helper()
	recovered := m.settings()
	m.Server = appliancetest.Start(m.t, append(more, appliancetest.WithConfig(func(c *config.Config) { *c = *recovered }))...)
}

func TestAnOldKitRevertsNoSettings(t *testing.T) {
	needs.Time(t)
	const token = "a-token-set-after-the-kit"
	s := newServerShell(t, func(c *config.Config) { c.Agent.SuccessRetentionDays = 1 }, appliancetest.WithAuthProxy())
	kit, earlier := s.savedKit(), s.newBackup()
	s.restartWith(func(c *config.Config) {
		c.Agent.EventRetentionDays, c.Agent.SuccessRetentionDays, c.SignIn.Passwords = 365, 0, false
		c.Server.TLSMode = config.TLSInternal
	})
	want := *s.Config
	want.Server.APIIPAllowlist = append(want.Server.APIIPAllowlist, netip.MustParsePrefix("127.0.0.0/8"))
	want.Metrics.AuthToken = config.NewSecret(token)
	testkit.Must(s.Appliance().Reload(&want))
	s.newBackup()
	for _, secret := range []string{token, "PRIVATE KEY"} {
		if found := testkit.FilesWith(t, s.Config.BackupDir(), secret); found != nil {
			t.Errorf("%s is readable in %v", secret, found)
		}
	}

	m := newSpareMachine(t)
	said := m.says("recover --yes --take-over "+kit, "from the backup", "sign_in.passwords")
	if strings.Contains(said, "stale") || strings.Contains(said, token) {
		t.Errorf("recover said: %s", said)
	}
	want.DataDir, want.Server.TLSNames = m.dir, m.settings().Server.TLSNames
	if diff := config.Diff(&want, m.settings()); diff.Restart != nil || diff.Reloadable != nil {
		t.Fatalf("reverted: %v", diff)
	}
	m.serve()
	m.says("pruning show", "not paused", "365")

	newSpareMachine(t).says("recover --yes --take-over "+kit+" --from "+earlier, "may be stale", "may be newer")
	m = newSpareMachine(t)
	m.says("recover --yes --take-over "+s.savedKit()+" --from "+earlier, "may be stale", "the kit is newer")
	if m.settings().SignIn.Passwords {
		t.Error("an old backup reverted the settings of a newer kit")
	}
}

func TestNothingIsPrunedUntilStaleSettingsAreConfirmed(t *testing.T) {
	needs.Time(t)
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) {
		c.Agent.EventRetentionDays, c.Agent.AuditRetentionDays = 1, 1
		c.Backup, c.Offsite = config.Backup{Every: config.Default().Backup.Every}, bucket.Config()
	})
	kit, old := s.savedKit(), filepath.Join(t.TempDir(), "old.db")
	s.WriteHistory(100)
	s.Stop()
	s.Write(`DELETE FROM meta WHERE key = 'settings'`) // as release 0.3.0 left it
	s.says("backup " + old)

	m := newSpareMachine(t)
	m.says("recover --yes "+kit+" --from "+old, "settings may be stale", "carries none", "signalbox pruning resume")
	m.serve(appliancetest.WithFakeClock(time.Now()))
	m.Restart()
	tables := []string{"tasks", "events", "commands", "audit_log WHERE action = 'recovery_kit.saved'"}
	rows := map[string]int{}
	for _, table := range tables {
		rows[table] = m.Count("SELECT count(*) FROM " + table)
	}
	nextBackup := func() {
		m.Clock.Advance(25 * time.Hour)
		due := float64(m.Now().Unix())
		m.Eventually("the next backup is off-site", func() bool {
			m.Clock.Advance(time.Second)
			return m.Metric("signalbox_offsite_last_backup_timestamp_seconds") >= due-3600
		})
	}
	backups := func() (local, offsite int) {
		return len(testkit.Must(filepath.Glob(m.dir + "/backups/*.scheduled"))), len(bucket.Names("/backups/"))
	}
	for range 4 {
		nextBackup()
	}
	for _, table := range tables {
		if left := m.Count("SELECT count(*) FROM " + table); left < rows[table] {
			t.Errorf("%s: %d of %d rows are left", table, left, rows[table])
		}
	}
	if local, offsite := backups(); local != 4 || offsite != 4 {
		t.Fatalf("%d local and %d off-site backups are left", local, offsite)
	}
	m.says("status", "pruning is paused")
	newSpareMachine(t).says("recover "+kit+" --from "+m.Config.BackupDir(), "nobody had confirmed")

	m.says("pruning resume", "agent.event_retention_days = 1", "--yes")
	m.says("pruning resume --yes", "resumed pruning")
	if m.Count(`SELECT count(*) FROM audit_log WHERE action = 'pruning.resumed'`) != 1 {
		t.Error("the confirmation was not audited")
	}
	m.Restart()
	m.Do("POST", "/pruning/resume", nil, http.StatusConflict, nil)
	nextBackup()
	for _, table := range tables {
		m.Eventually("pruning of "+table, func() bool {
			m.Clock.Advance(time.Second)
			return m.Count("SELECT count(*) FROM "+table) < rows[table]
		})
	}
	m.Eventually("pruning of backups", func() bool {
		local, offsite := backups()
		return local < 4 && offsite < 4
	})
}

func TestRestoreUnderAShorterRetentionPausesPruning(t *testing.T) {
	needs.Time(t)
	s := newServerShell(t, func(c *config.Config) { c.Agent.EventRetentionDays = 365 })
	file := s.newBackup()
	s.restartWith(func(c *config.Config) { c.Agent.EventRetentionDays = 30 })
	s.omits("status", "paused")
	s.restartWith(func(*config.Config) { s.says("restore --yes " + file) })
	s.says("status", "pruning is paused", "agent.event_retention_days = 365")
}

func TestRecoverAfterTheAccessKeyWasRevoked(t *testing.T) {
	needs.Time(t)
	bucket := s3test.Mock(t)
	bucket.Intercept(func(_ http.ResponseWriter, r *http.Request) bool { // the lost machine's key works as long as this is in place
		r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), "LOSTKEY", bucket.AccessKeyID, 1))
		return false
	})
	s := newServerShell(t, func(c *config.Config) {
		c.Offsite = bucket.Config()
		c.Offsite.AccessKeyID, c.Offsite.Prefix = config.NewSecret("LOSTKEY"), "prod/eu"
	})
	command := "recover --yes " + s.savedKit()
	s.newBackup()
	s.Eventually("the upload", func() bool { return len(bucket.Names("/backups/")) == 1 })
	s.Stop()
	testkit.NoError(t, os.RemoveAll(s.Config.BackupDir()))
	bucket.Intercept(nil)
	moved, disk := s3test.Mock(t), t.TempDir()
	for _, name := range bucket.Names("") {
		moved.Put(name, bucket.Get(name))
		path := filepath.Join(disk, name)
		testkit.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, bucket.Get(name), 0o600))
	}
	uploadsTo := func(m *spareMachine, to *s3test.Server) {
		m.serve()
		m.newBackup()
		m.Eventually("the recovered server uploads", func() bool { return len(to.Names("/backups/")) == 2 })
	}
	newSpareMachine(t).says(command, "InvalidAccessKeyId", "SIGNALBOX_OFFSITE_ACCESS_KEY_ID")

	t.Run("variables", func(t *testing.T) {
		m := newSpareMachine(t, "SIGNALBOX_OFFSITE_ACCESS_KEY_ID="+bucket.AccessKeyID)
		m.omits(command, bucket.AccessKeyID)
		uploadsTo(m, bucket)
	})
	t.Run("config", func(t *testing.T) {
		m := newSpareMachine(t)
		m.stdio.Env, m.file = nil, filepath.Join(t.TempDir(), "new.toml")
		text := fmt.Appendf(nil, "data_dir = %q\n[offsite]\nendpoint = %q\naccess_key_id = %q", m.dir, moved.Endpoint, moved.AccessKeyID)
		testkit.NoError(t, os.WriteFile(m.file, text, 0o600))
		m.says(command+" --config "+m.file, "new.toml.before-recovery-")
		uploadsTo(m, moved)
	})
	t.Run("local copy", func(t *testing.T) {
		empty := s3test.Mock(t)
		m := newSpareMachine(t, empty.Env()...)
		m.says(command+" --from "+disk, "in "+disk)
		m.serve()
		m.newBackup()
		m.Eventually("an upload to the new bucket", func() bool { return len(empty.Names("/backups/")) == 1 })

		folder, renamed := testkit.Must(filepath.Glob(disk + "/prod/eu/*"))[0], filepath.Join(disk, "signalbox-other")
		testkit.NoError(t, os.Rename(folder, renamed))
		m = newSpareMachine(t)
		m.says(command+" --from "+disk, "does not have the encryption key")
		m.says(command+" --from "+renamed, "owner could not be recorded", "next: point")
	})
}

func TestRecoverFindsABucketThatTheKitDoesNotName(t *testing.T) {
	needs.Time(t)
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(*config.Config) {})
	kit := s.savedKit()
	s.restartWith(func(c *config.Config) { c.Offsite = bucket.Config() })
	s.newBackup()
	newest := s.newBackup()
	s.Eventually("the uploads", func() bool { return len(bucket.Names("/backups/")) == 2 })
	s.Stop()
	testkit.NoError(t, os.Remove(newest))
	newSpareMachine(t).says("recover --yes --json "+kit, `"source":"offsite"`, `"owner_recorded":true`)
}
