//go:build linux

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
)

// TestADiskOutlivesItsServerAndIsReplaced has daemons that keep their state while the server is lost.
func TestADiskOutlivesItsServerAndIsReplaced(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	m := machines{t, server}
	desk, usb := m.add(), onAnotherDevice(t, server.dir)+"/usb"
	testkit.NoError(t, os.Mkdir(desk+"/docs", 0o755))
	testkit.NoError(t, os.Mkdir(usb, 0o755))
	run := func(line, want string) string {
		t.Helper()
		return m.run(desk, "signalbox "+line+" --data-dir "+server.dir, want)
	}
	add := "folders add " + desk + "/docs --machine desk --separate-disks --to " + usb
	run(add, "is being backed up")
	testkit.NoError(t, os.Mkdir(desk+"/music", 0o755))
	run(strings.Replace(add, "/docs", "/music", 1), "is being backed up") // its daemon comes to the new server too

	server.stop()
	listen := server.listen
	server = newProcess(t, server.binary)
	server.listen = listen
	server.start()
	run(add+" --take-over --max-away 30d", "is being backed up")
	run("daemons alerts list --all --json", "[]")
	run("policies list --json", `"max_away_seconds":2592000`)

	testkit.NoError(t, os.Rename(usb, usb+".dead"))
	run("folders list --rescan", "the destination is away")
	run(add+" --max-away 0", "is being backed up")
	accept := regexp.MustCompile("signalbox daemon accept .*").FindString(run("folders list", "--max-away 30d"))
	run(add, "is not mounted")
	m.run(desk, accept, "now belongs to this daemon")
	run(add, "is being backed up")

	// A daemon that has lost its database is a real mismatch.
	m.stopDaemons(desk)
	testkit.NoError(t, m.on(desk, "/bin/rm "+desk+"/signalbox-daemon/*docs*/daemon-state/daemon.db*").Run())
	run(add, "is being backed up")
	run("status", "signalbox daemons alerts list")
	run(regexp.MustCompile("daemons alerts dismiss .*").FindString(run("daemons alerts list", "epoch changed")), "dismissed")
	if status := run("status", "version"); strings.Contains(status, "did not match") {
		t.Error(status)
	}
}

func TestASetupWaitsForADaemonThatIsStarting(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	m := machines{t, server}
	desk, usb := m.add(), onAnotherDevice(t, server.dir)
	testkit.NoError(t, os.Mkdir(desk+"/docs", 0o755))
	add := "signalbox folders add " + desk + "/docs --machine desk --separate-disks --to " + usb + " --data-dir " + server.dir
	m.run(desk, add, "is being backed up")
	m.stopDaemons(desk)
	testkit.Eventually(t, "the server to miss both daemons", func() bool {
		return !strings.Contains(m.run(desk, "signalbox daemons list --json --data-dir "+server.dir, "desk"), `"attached":true`)
	})

	// A daemon has this lock before it has its socket.
	home := desk + "/signalbox-daemon/" + archive.Directory{Machine: "desk", Path: usb}.DaemonName()
	lock, err := os.Open(home + "/daemon-state/daemon.db.lock")
	testkit.NoError(t, err)
	defer lock.Close()
	testkit.NoError(t, unix.Flock(int(lock.Fd()), unix.LOCK_EX))
	again := m.on(desk, add)
	testkit.NoError(t, again.Start())
	t.Cleanup(func() { _ = again.Process.Kill() })
	testkit.Eventually(t, "a start that meets the lock", func() bool {
		log, _ := os.ReadFile(desk + "/signalbox-daemon/folders.log")
		return strings.Contains(string(log), "is in use by")
	})
	testkit.NoError(t, unix.Flock(int(lock.Fd()), unix.LOCK_UN))
	testkit.NoError(t, again.Wait())
}
