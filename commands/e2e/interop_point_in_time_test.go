//go:build interop

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/s3/s3test"
)

// replicatedTo starts a server that has a kit and an off-site backup.
func replicatedTo(t *testing.T, bucket *s3test.Server) *installation {
	p := newProcess(t, buildBinary(t))
	w := &installation{t: t, bucket: bucket, production: p, prefix: "point", litestream: "--litestream=" + buildLitestream(t)}
	testkit.NoError(t, os.WriteFile(filepath.Join(p.dir, "recovered.toml"), fmt.Appendf(nil,
		"[agent]\ndisk_free_warning = 0\n[backup]\nlitestream_replica = 's3://%s/point/replica'\n"+
			"[offsite]\nbucket = %[1]q\nprefix = 'point'\nendpoint = %q\naccess_key_id = %q\nsecret_access_key = %q\n",
		bucket.Bucket, bucket.Endpoint, bucket.AccessKeyID, bucket.SecretAccessKey), 0o600))
	p.start()
	w.kit = p.saveKit()
	w.backUp(p)
	return w
}

func endSecond(t *testing.T) string {
	now := time.Now()
	testkit.Eventually(t, "a later second", func() bool { return time.Now().Unix() > now.Unix() })
	return now.Format(time.RFC3339)
}

// TestInteropPointInTime undoes a mistake with the replica, and loses the server before its next backup.
func TestInteropPointInTime(t *testing.T) {
	t.Parallel()
	w := replicatedTo(t, s3test.Real(t))
	p := w.production
	beforeReplica := endSecond(t)
	w.change(p, "precious")
	good := endSecond(t)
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

// TestInteropBucketEmptiedTwice needs the recovered server to leave the emptied replica alone.
func TestInteropBucketEmptiedTwice(t *testing.T) {
	t.Parallel()
	bucket := s3test.Mock(t)
	bucket.KeepVersions()
	w := replicatedTo(t, bucket)
	p := w.production
	w.change(p, "original")
	first := endSecond(t)
	w.lose(p)
	bucket.Empty("")

	p = w.recovered()
	w.backUp(p)
	w.change(p, "latest")
	if len(bucket.Names("point/replica/")) > 0 {
		t.Error("the emptied replica was used again")
	}
	check := func(code int, want string) {
		t.Helper()
		cmd := p.withPassphrase(t.Context(), "recover")
		cmd.Args = []string{p.binary, "recover", w.kit, w.litestream, "--rehearse", "--check"}
		out, _ := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !bytes.Contains(out, []byte(want)) {
			t.Errorf("want exit %d and %q, got %v: %s", code, want, cmd.ProcessState, out)
		}
	}
	check(0, "replica-2 restores and starts")
	w.lose(p)
	bucket.Empty("")
	check(1, "left only as old versions")

	p = w.recovered()
	w.has(p, "latest", "no such project")
	endSecond(t)
	w.backUp(p)
	check(0, "replica-2: its last commit is from")
	w.lose(p)
	bucket.Empty("")
	check(1, "left only as old versions")
	w.has(w.recovered("--as-of", first), "original", "latest")
}
