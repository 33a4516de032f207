package commands

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/transport/s3/s3test"
)

func TestOffsiteBackupCommands(t *testing.T) {
	t.Parallel()
	bucket, key := s3test.Mock(t), offsite.NewKey()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) {
		c.Offsite, c.Agent.DiskFreeWarning = bucket.Config(), 0
		c.Offsite.EncryptionKey = config.NewSecret(key.Reveal())
	}))
	r := &run{dir: s.Config.DataDir}
	output := func(line string) string {
		opts, out, talk := r.options("", false)
		execute(t.Context(), opts, append(strings.Fields(line), "--request-timeout", "2m"))
		return strings.Join(strings.Fields(out.String()+talk.String()), " ")
	}
	says := func(want string, lines ...string) {
		t.Helper()
		for _, line := range lines {
			if got := output(line); !strings.Contains(got, want) {
				t.Fatalf("%s: want %q in: %s", line, want, got)
			}
		}
	}
	says("there is no backup in "+bucket.Endpoint, "backups verify --offsite")
	says("uploads wait or fail", "backups verify --offsite")
	says("takes no FILE", "backups verify --offsite x.db")
	says("not off-site yet", "backups create")
	s.Eventually("the upload", func() bool { return strings.Contains(output("backups list"), "KIND ID") })
	says("restores and starts", "backups verify --offsite")
	says("off-site: last", "status")

	bucket.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		s3test.Refuse(w, r, "SignatureDoesNotMatch")
		return true
	})
	says("why the upload fails", "backups create")
	s.Eventually("the failure", func() bool { return s.Metric("signalbox_offsite_failing") == 1 })
	says("check offsite.secret_access_key", "status", "backups list", "backups list --json", "doctor")
	s.Stop()
	says("1 to send", "backups list")

	bucket.Intercept(nil)
	other := testkit.Must(offsite.Open(bucket.Config(), key))
	defer other.Close()
	testkit.Must(other.Claim(t.Context(), t.TempDir(), s.Now()))
	s.Restart()
	says("Another server has taken over", "status", "doctor")
	says("runs no schedules or policies", "schedules list", "policies list")
	says("backups: stopped", "status")
	says("will not be sent off-site", "backups create")
	says("--yes", "backups take-over")
	says("this server has taken over", "backups take-over --yes")
	s.Eventually("the backup that waited", func() bool { return len(bucket.Names("/backups/")) == 2 })
}
