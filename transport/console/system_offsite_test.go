package console_test

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/transport/s3/s3test"
)

func TestSystemPageShowsOffsiteBackups(t *testing.T) {
	t.Parallel()
	bucket := s3test.Mock(t)
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Offsite, c.Agent.DiskFreeWarning = bucket.Config(), 0 }))
	s.Do("POST", "/backups", nil, 201, nil)
	s.Eventually("the upload", func() bool { return s.Metric("signalbox_offsite_last_backup_timestamp_seconds") > 0 })
	v := signedIn(t, s, "admin")
	v.get("/system").shows("Off-site backups", bucket.Endpoint, "1 backup")

	bucket.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		s3test.Refuse(w, r, "NoSuchBucket")
		return true
	})
	s.Do("POST", "/backups", nil, 201, nil)
	s.Eventually("the failure", func() bool { return s.Metric("signalbox_offsite_failing") == 1 })
	v.get("/system").shows("create the bucket", "to send")
	v.get("/").shows("ff-site backups are failing")
}

func TestSystemPageOfAReplacedServer(t *testing.T) {
	t.Parallel()
	bucket, key := s3test.Mock(t), offsite.NewKey()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) {
		c.Offsite, c.Agent.DiskFreeWarning, c.Backup.Every = bucket.Config(), 0, config.Default().Backup.Every
		c.Offsite.EncryptionKey = config.NewSecret(key.Reveal())
	}))
	s.Do("POST", "/backups", nil, 201, nil)
	s.Eventually("the upload", func() bool { return s.Metric("signalbox_offsite_last_backup_timestamp_seconds") > 0 })
	s.Stop()
	other := testkit.Must(offsite.Open(bucket.Config(), key))
	defer other.Close()
	testkit.Must(other.Claim(t.Context(), t.TempDir(), s.Now()))
	s.Restart()
	s.Eventually("it knows", func() bool { return s.Metric("signalbox_server_replaced") == 1 })
	got := signedIn(t, s, "admin").get("/system")
	got.shows("Another server has taken over:", "Next stopped")
	got.lacks("taken over. Another", "`")
}
