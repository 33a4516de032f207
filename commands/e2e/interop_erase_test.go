//go:build interop

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

// TestInteropErasingBesideLitestream erases under load, and on an idle server after it was killed. The replica must
// lose no event to it.
func TestInteropErasingBesideLitestream(t *testing.T) {
	t.Parallel()
	const secret = "hunter2-pasted"
	r := newRunnerRig(t)
	p := r.server
	l := &litestream{t: t, binary: buildLitestream(t), database: filepath.Join(p.dir, "signalbox.db"), replica: "file://" + t.TempDir()}
	sender := &countingAgent{cfg: p.mint("worker").cfg}
	l.replicate()
	stop := sender.start(t)
	l.awaitCopyOf(sender, 5)

	hasSecret := func(path string) bool { return bytes.Contains(testkit.Must(os.ReadFile(path)), []byte(secret)) }
	isErasing := func(id string) bool {
		var item shape.Item
		r.api("GET", "/room-messages/"+id, nil, nil, &item)
		return item.Erasing
	}
	revise := func() (ids []string) {
		for i := range 8 {
			id := r.say(fmt.Sprint(secret, i), "")
			args := [][]string{{"rooms", "edit-message", id, "never mind"}, {"rooms", "delete-message", id, "--yes"}}[i%2]
			out, err := p.cli(args...)
			if err != nil || strings.Contains(string(out), "warning") {
				t.Fatalf("%v: %v: %s", args, err, out)
			}
			ids = append(ids, id)
		}
		return ids
	}
	awaitErased := func(ids []string) {
		began := time.Now()
		done := testkit.Within(4*time.Minute, func() bool {
			if !sweep.IsLong() { // Litestream checkpoints when the file is a minute old
				testkit.NoError(t, os.Chtimes(l.database, time.Time{}, began.Add(-time.Hour)))
			}
			return !slices.ContainsFunc(ids, isErasing)
		})
		if !done || hasSecret(l.database) || hasSecret(l.database+"-wal") {
			t.Fatalf("done: %t; the secret is in %v", done, testkit.FilesWith(t, p.dir, secret))
		}
		t.Logf("erased after %s", time.Since(began))
	}

	awaitErased(revise())
	l.awaitCopyOf(sender, 5)
	stop()

	ids := revise()
	p.kill(0)
	p.start()
	awaitErased(ids)

	sender.acked.Store(countUnbroken(t, l.database)) // stop may have cut off an acknowledgement
	sender.start(t)
	l.awaitCopyOf(sender, 5)
	if hasSecret(testkit.Must(l.restore())) {
		t.Error("the replica's latest state has the secret")
	}
}
