//go:build interop

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/s3/s3test"
)

// TestInteropPointInTime undoes a mistake with the replica, and loses the server before its next backup.
func TestInteropPointInTime(t *testing.T) {
	t.Parallel()
	p, bucket := newProcess(t, buildBinary(t)), s3test.Real(t)
	w := &installation{t: t, bucket: bucket, production: p, prefix: "point", litestream: "--litestream=" + buildLitestream(t)}
	testkit.NoError(t, os.WriteFile(filepath.Join(p.dir, "recovered.toml"), fmt.Appendf(nil,
		"[agent]\ndisk_free_warning = 0\n[backup]\nlitestream_replica = 's3://%s/point/replica'\n"+
			"[offsite]\nbucket = %[1]q\nprefix = 'point'\nendpoint = %q\naccess_key_id = %q\nsecret_access_key = %q\n",
		bucket.Bucket, bucket.Endpoint, bucket.AccessKeyID, bucket.SecretAccessKey), 0o600))
	endSecond := func() string {
		now := time.Now()
		testkit.Eventually(t, "a later second", func() bool { return time.Now().Unix() > now.Unix() })
		return now.Format(time.RFC3339)
	}
	p.start()
	w.kit = p.saveKit()
	w.backUp(p)
	beforeReplica := endSecond()
	w.change(p, "precious")
	good := endSecond()
	w.change(p, "mistake")
	w.backUp(p)
	p.stop()

	p.fails("does not reach back", "restore --as-of "+beforeReplica+" "+w.litestream) // and asks about the backup
	p.prints("replica as of", "restore", "--as-of", good, "--yes", w.litestream)
	p.start()
	w.has(p, "precious", "mistake")
	w.lose(p)

	p = w.recovered()
	w.has(p, "precious", "mistake")
	w.lose(p)
	w.has(w.recovered("--include-abandoned"), "mistake", "no such project")
}
