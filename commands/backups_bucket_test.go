package commands

import (
	"os"
	"strings"
	"testing"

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
