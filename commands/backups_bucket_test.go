package commands

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/s3/s3test"
)

func TestBackupsListLooksAtTheBucket(t *testing.T) {
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	s.says("backups create", "not off-site yet")
	s.Eventually("the backup arrives", func() bool { return strings.Contains(s.says("backups list", "off-site"), ": last ") })
	s.says("backups verify --offsite", "")
	s.says("backups list", "restore tested")
	testkit.NoError(t, os.RemoveAll(s.Config.BackupDir()))
	bucket.Empty("")
	s.Eventually("the loss is shown", func() bool {
		return strings.Contains(s.says("backups list", "off-site"), "has lost 1 backup and this server's claim")
	})
	s.omits("backups list", "restore tested")
}

func TestAnEmptiedBucketNotifiesAfterAnotherAlert(t *testing.T) {
	needs.Time(t)
	bucket := s3test.Mock(t)
	s := newServerShell(t, func(c *config.Config) { c.Offsite = bucket.Config() })
	s.says("rooms create ops", "ops")
	s.says("notifications channels create team --kind room --room ops", "team")
	s.says("notifications rules create attention --trigger needs_attention --channel team", "attention")
	s.says("backups create", "not off-site yet")
	s.Eventually("the backup arrives", func() bool { return strings.Contains(s.says("backups list", "off-site"), ": last ") })
	reported := func(stage string) func() bool {
		return func() bool {
			s.says("backups list", "off-site")
			return s.Count(`SELECT count(*) FROM notification_cases WHERE is_open AND condition = 'offsite' AND stage = ?`, stage) == 1
		}
	}
	bucket.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		s3test.Refuse(w, r, "AccessDenied")
		return true
	})
	s.newBackup()
	s.Eventually("the report of the failure", reported(""))
	bucket.Intercept(nil)
	bucket.Empty("")
	s.Eventually("the report of the loss", reported("+lost"))
}
