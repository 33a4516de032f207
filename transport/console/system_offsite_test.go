package console_test

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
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
