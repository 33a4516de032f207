//go:build interop

package e2e

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

// TestInteropJobOutlastsTheUpgradeOfItsDaemons upgrades the server of release 0.4.0 in the middle of a transfer, and its daemons later.
func TestInteropJobOutlastsTheUpgradeOfItsDaemons(t *testing.T) {
	t.Parallel()
	present := buildBinary(t)
	control := newProcess(t, releasedBinary(t, "4ac1d0cb"))
	control.args = quickArchive()
	control.start()
	box := newDaemonProcess(t, control, "box", nil, "--listen", "off")
	nas := newDaemonProcess(t, control, "nas", nil, "--listen", "off")
	film := make([]byte, 8<<20)
	rand.Read(film)
	testkit.NoError(t, os.Mkdir(box.path("content", "films"), 0o755))
	testkit.NoError(t, os.WriteFile(box.path("content", "films/a"), film, 0o644))
	box.start()
	nas.start()
	run := func(line string) []byte {
		t.Helper()
		out, err := control.cli(strings.Fields(line)...)
		if err != nil {
			t.Fatalf("signalbox %s: %v\n%s", line, err, out)
		}
		return out
	}
	// shows waits for a text in a command's JSON or in a log, and quotes it.
	shows := func(what, want string, read func() []byte) {
		t.Helper()
		var text []byte
		if !testkit.Within(testkit.Timeout, func() bool { text = read(); return bytes.Contains(text, []byte(want)) }) {
			t.Fatalf("%s lacks %q:\n%s", what, want, text)
		}
		at := bytes.Index(text, []byte(want))
		t.Logf("%s: …%q…", what, text[max(0, at-130):at+len(want)])
	}
	says := func(line, want string) {
		t.Helper()
		shows(line, want, func() []byte { out, _ := control.cli(strings.Fields(line)...); return out })
	}
	run("routes create way --from box --to nas --kind relayed --bandwidth 64KiB --wait 2m")
	says("inventory resources box --refresh", `"films"`)
	var started struct{ Job struct{ ID string } }
	testkit.NoError(t, json.Unmarshal(run("jobs transfer box films nas --keep-free 1MiB --yes"), &started))
	job := started.Job.ID
	says("jobs show "+job, `"step":"transfer"`)

	control.stop()
	control.binary = present
	control.start()
	for _, d := range []*daemonProcess{box, nas} {
		advice := "daemon " + d.name + " is older than the server and gets no jobs: upgrade it"
		shows("log of "+d.name, advice, d.tail)
		says("status", advice)
	}
	says("jobs show "+job, `"state":"waiting"`)
	says("jobs explain "+job, "upgrade it")
	if _, err := os.Stat(nas.path("content", "films/a")); err == nil {
		t.Fatal("the job has ended before the upgrade")
	}

	for _, d := range []*daemonProcess{box, nas} {
		d.stop()
		d.binary = present
		d.start()
	}
	run("routes set way --bandwidth none")
	run("jobs watch " + job)
	says("jobs show "+job, `"state":"completed"`)
	for _, d := range []*daemonProcess{box, nas} {
		if got, err := os.ReadFile(d.path("content", "films/a")); !bytes.Equal(got, film) {
			t.Errorf("%s has other content: %v", d.name, err)
		}
	}
}
