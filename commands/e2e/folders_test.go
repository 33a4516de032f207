//go:build linux

package e2e

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/daemonhost"
)

// onAnotherDevice makes a directory on another file system than that of path.
func onAnotherDevice(t *testing.T, path string) string {
	var ours, theirs unix.Stat_t
	testkit.NoError(t, unix.Stat(path, &ours))
	for _, parent := range []string{"/dev/shm", "/var/tmp"} {
		if unix.Stat(parent, &theirs) != nil || theirs.Dev == ours.Dev {
			continue
		}
		if dir, err := os.MkdirTemp(parent, "sb"); err == nil {
			t.Cleanup(func() { _ = os.RemoveAll(dir) })
			return dir
		}
	}
	t.Skip("there is no second file system")
	return ""
}

// TestOneCommandOnEachMachineSetsUpABackup has the server on the NAS. Neither machine has systemd.
func TestOneCommandOnEachMachineSetsUpABackup(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	nas, desk := appliancetest.ShortDir(t), appliancetest.ShortDir(t)
	disk := onAnotherDevice(t, desk)
	t.Cleanup(func() {
		for _, home := range []string{nas, desk} {
			states, _ := filepath.Glob(home + "/signalbox-daemon/*/daemon-state")
			for _, state := range states {
				testkit.NoError(t, daemonhost.Stop(context.Background(), state))
			}
		}
	})
	on := func(home, line string) *exec.Cmd {
		cmd := exec.Command("/bin/sh", "-c", "exec "+line)
		cmd.Env = []string{"HOME=" + home, "PATH=" + filepath.Dir(server.binary)}
		return cmd
	}
	run := func(home, line, want string) {
		t.Helper()
		if out, err := on(home, line).CombinedOutput(); !strings.Contains(string(out), want) {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	testkit.NoError(t, os.Mkdir(desk+"/My Documents", 0o755))

	line := "signalbox folders add 'desk:" + desk + "/My Documents' --to " + disk + " --machine nas --data-dir " + server.dir
	add := on(nas, line)
	add.Stdin = terminalWith(t, "y\n")
	pipe, err := add.StderrPipe()
	testkit.NoError(t, err)
	testkit.NoError(t, add.Start())
	t.Cleanup(func() { _ = add.Process.Kill() })
	var said strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(pipe, &said)); lines.Scan(); {
		if join := lines.Text(); strings.HasPrefix(join, "signalbox daemon join") {
			run(desk, strings.Replace(join, "/My Documents", "", 1), "made for another directory")
			run(desk, join, "is connected")
		}
	}
	if err := add.Wait(); err != nil || strings.Count(said.String(), "Are they? [y/N]") != 1 {
		t.Fatalf("%v\n%s", err, said.String())
	}
	if _, err := os.Stat(disk + "/desk/My Documents/.archive-control/owner"); err != nil {
		t.Error(err)
	}
	run(nas, line, "is being backed up") // and asks no more
	run(nas, "signalbox folders list --refresh --data-dir "+server.dir, "desk:"+desk+"/My Documents")

	// Another machine of the same name must not pass for this one.
	other := appliancetest.ShortDir(t)
	testkit.NoError(t, os.Rename(disk+"/.archive-control", disk+"/hidden"))
	run(other, line+" --take-over", "from another machine, which is online")
}
