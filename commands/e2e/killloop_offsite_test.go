package e2e

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/s3/s3test"
)

// TestKillLoopOffsite kills the server in the middle of every write of an upload. Each start gets one object further, so the
// upload ends only if it is resumed.
func TestKillLoopOffsite(t *testing.T) {
	bucket := s3test.Mock(t)
	p := newProcess(t, buildBinary(t))
	p.args, p.env = []string{"--backup-every=0", "--agent-disk-free-warning=0"}, bucket.Env()
	p.start()
	for _, size := range []int{10, 1000, 9 << 20} {
		content := make([]byte, size)
		rand.Read(content)
		digest := fmt.Sprintf("%x", sha256.Sum256(content))
		shard := filepath.Join(p.dir, "media", digest[:2])
		testkit.NoError(t, os.MkdirAll(shard, 0o700), os.WriteFile(filepath.Join(shard, digest[2:]), content, 0o600))
	}

	var allowed atomic.Int32
	var stored sync.Map
	stuck := make(chan chan struct{}, 1)
	bucket.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPut || strings.Contains(r.URL.Path, "/owners/") {
			return false
		}
		if allowed.Add(-1) >= 0 {
			if _, again := stored.LoadOrStore(r.URL.Path, true); again {
				t.Errorf("%s is sent twice", r.URL.Path)
			}
			return false
		}
		_, _ = io.CopyN(io.Discard, r.Body, r.ContentLength/2)
		killed := make(chan struct{})
		stuck <- killed
		select {
		case <-killed:
		case <-t.Context().Done():
		}
		panic(http.ErrAbortHandler)
	})
	testkit.Must(p.cli("backups", "create"))
	kills := 0
	for ; !t.Failed(); kills++ {
		testkit.Eventually(t, "the next write", func() bool { return len(stuck)+len(bucket.Names("/backups/")) > 0 })
		if len(stuck) == 0 {
			break
		}
		p.kill(0)
		close(<-stuck)
		if listed := bucket.Names("/backups/"); len(listed) > 0 {
			t.Fatalf("an unfinished backup exists: %v", listed)
		}
		allowed.Store(1)
		p.start()
	}
	if out, err := p.cli("backups", "verify", "--offsite"); err != nil || kills < 7 {
		t.Errorf("after %d kills: %v: %s", kills, err, out)
	}
	p.stop()
}
