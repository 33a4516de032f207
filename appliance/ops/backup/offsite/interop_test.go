//go:build interop

package offsite

import (
	"testing"

	"signalbox/appliance/config"
	"signalbox/transport/s3/s3test"
)

func TestInteropRealS3(t *testing.T) {
	server := s3test.Real(t)
	runSuite(t, server)
	newFixture(t, server).refused("check offsite.secret_access_key", func(c *config.Offsite) { c.SecretAccessKey = config.NewSecret("hunter2") })
	oldVersionsAreRead(t, server)
}

func TestInteropQuota(t *testing.T) { quota(newFixture(t, s3test.Garage(t))) }
