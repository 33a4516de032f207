//go:build interop

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/s3/s3test"
)

// TestInteropReplicaInAFullBucketWithARegion sets no region, although the store insists on its own.
func TestInteropReplicaInAFullBucketWithARegion(t *testing.T) {
	t.Parallel()
	bucket := s3test.Garage(t)
	recoverReplica(t, bucket, "has reached its quota", func() { bucket.LimitObjects(1) })
}

func TestInteropReplicaInAnEmptiedBucket(t *testing.T) {
	t.Parallel()
	bucket := s3test.Mock(t)
	bucket.KeepVersions()
	recoverReplica(t, bucket, "reading old versions", func() { bucket.Empty("") })
}

func recoverReplica(t *testing.T, bucket *s3test.Server, warning string, mishap func()) {
	settings := filepath.Join(t.TempDir(), "signalbox.toml")
	testkit.NoError(t, os.WriteFile(settings, fmt.Appendf(nil, "[agent]\ndisk_free_warning = 0\n[backup]\nlitestream_replica = 's3://%s/replica'\n"+
		"[offsite]\nbucket = %[1]q\nendpoint = %q\naccess_key_id = %q\nsecret_access_key = %q\n",
		bucket.Bucket, bucket.Endpoint, bucket.AccessKeyID, bucket.SecretAccessKey), 0o600))
	litestream := "--litestream=" + buildLitestream(t)
	p := newProcess(t, buildBinary(t))
	p.args = []string{"--config", settings}
	p.start()
	kit := p.saveKit()
	p.backUpTo(bucket)
	backedUp := time.Now()
	testkit.Eventually(t, "a later second", func() bool { return time.Since(backedUp) > time.Second })
	p.mint("after-the-backup")

	replicate := p.withPassphrase(t.Context(), "backups", "replicate", litestream, "--config", settings)
	replicate.Stderr = t.Output()
	replicate.Cancel = func() error { return replicate.Process.Signal(syscall.SIGTERM) }
	testkit.NoError(t, replicate.Start())
	t.Cleanup(func() { _ = replicate.Wait() })
	testkit.Eventually(t, "the replica is current", func() bool {
		out, _ := p.cli("status", "--json")
		return bytes.Contains(out, []byte(`"replica":"current"`))
	})
	testkit.NoError(t, replicate.Cancel(), replicate.Wait())
	p.prints("no recent report", "status")
	p.kill(0)
	mishap()

	next := newProcess(t, p.binary)
	out, err := next.withPassphrase(t.Context(), "recover", kit, litestream, "--yes").CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte(warning)) {
		t.Fatalf("want %q: %v: %s", warning, err, out)
	}
	next.start()
	next.prints("after-the-backup", "agents", "list")
}
