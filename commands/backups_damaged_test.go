package commands

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
	"signalbox/transport/s3/s3test"
)

func (s *serverShell) status() (st shape.Status) {
	s.Do("GET", "/status", nil, http.StatusOK, &st)
	return st
}

// offsiteTrouble waits until no upload is pending.
func (s *serverShell) offsiteTrouble(want string) {
	s.t.Helper()
	s.Eventually("off-site trouble: "+want, func() bool {
		st, got := s.status(), ""
		for _, c := range st.Attention {
			if c.Condition == "offsite" {
				got = c.Next
			}
		}
		return st.Offsite.Pending == 0 && (got == "") == (want == "") && strings.Contains(got, want)
	})
}

// backUpDuringAnOutage makes a backup that is damaged before the bucket takes it.
func (s *serverShell) backUpDuringAnOutage(bucket *s3test.Server, damage func(path string)) string {
	bucket.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		s3test.Refuse(w, r, "AccessDenied")
		return true
	})
	path := s.newBackup()
	s.Stop()
	damage(path)
	bucket.Intercept(nil)
	s.Restart()
	return path
}

func TestADamagedBackupIsNotUploaded(t *testing.T) {
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	s.Do("POST", "/projects", `{"slug":"other","name":"A long name"}`, http.StatusCreated, nil)
	path := s.backUpDuringAnOutage(bucket, func(path string) {
		// SQLite's integrity check does not see this.
		content := bytes.ReplaceAll(testkit.Must(os.ReadFile(path)), []byte("A long name"), []byte("A lung name"))
		testkit.NoError(t, os.WriteFile(path, content, 0o600))
	})
	s.offsiteTrouble(filepath.Base(path) + " is damaged")
	if sent := bucket.Names("/backups/"); len(sent) > 0 {
		t.Errorf("the bucket has %v", sent)
	}
	s.exits(cli.ExitFailed, "backups verify", "is damaged")
	s.newBackup()
	s.offsiteTrouble("")
}

func TestAnUploadWithoutAnAttachmentIsReported(t *testing.T) {
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	s.uploadHello()
	s.backUpDuringAnOutage(bucket, func(path string) { testkit.NoError(t, os.Remove(helloIn(path))) })
	s.offsiteTrouble(helloFile + " is missing")
	s.newBackup()
	s.offsiteTrouble("")
}
