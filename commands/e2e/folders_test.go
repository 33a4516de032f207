//go:build linux

package e2e

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
	"signalbox/appliance/daemonhost"
	"signalbox/commands/cli"
)

// onAnotherDevice makes a directory on another file system than that of path.
func onAnotherDevice(t testing.TB, path string) string {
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

// machines runs command lines on machines without systemd, each of which is a home directory.
type machines struct {
	t      testing.TB
	server *process
}

// add makes a machine, whose daemons end with the test.
func (m machines) add() (home string) {
	home = appliancetest.ShortDir(m.t)
	m.t.Cleanup(func() { m.stopDaemons(home) })
	return home
}

func (m machines) stopDaemons(home string) {
	testkit.NoError(m.t, daemonhost.Machine{Dir: home + "/signalbox-daemon"}.Stop(context.Background()))
	states, _ := filepath.Glob(home + "/signalbox-daemon/*/daemon-state")
	for _, state := range states {
		testkit.NoError(m.t, daemonhost.Stop(context.Background(), state))
	}
}

func (m machines) on(home, line string) *exec.Cmd {
	cmd := exec.Command("/bin/sh", "-c", "exec "+line)
	cmd.Env = []string{"HOME=" + home, "PATH=" + filepath.Dir(m.server.binary)}
	return cmd
}

func (m machines) run(home, line, want string) string {
	m.t.Helper()
	out, err := m.on(home, line).CombinedOutput()
	if !strings.Contains(string(out), want) {
		m.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

// follow runs folders add to its end, hands over each command that it prints for another machine, and returns all that it said.
func (m machines) follow(add *exec.Cmd, there func(join string)) string {
	m.t.Helper()
	pipe, err := add.StderrPipe()
	testkit.NoError(m.t, err)
	testkit.NoError(m.t, add.Start())
	m.t.Cleanup(func() { _ = add.Process.Kill() })
	var said strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(pipe, &said)); lines.Scan(); {
		if join := lines.Text(); strings.HasPrefix(join, "signalbox daemon join") || strings.HasPrefix(join, "mkdir -p") {
			there(join)
		}
	}
	if err := add.Wait(); err != nil {
		m.t.Fatalf("%v\n%s", err, said.String())
	}
	return said.String()
}

// TestOneCommandOnEachMachineSetsUpABackup has the server on the NAS.
func TestOneCommandOnEachMachineSetsUpABackup(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	disk := onAnotherDevice(t, server.dir)
	m := machines{t, server}
	nas, desk, run := m.add(), m.add(), m.run
	testkit.NoError(t, os.Mkdir(desk+"/My Documents", 0o755))

	line := "signalbox folders add 'desk:" + desk + "/My Documents' --to " + disk + " --machine nas --data-dir " + server.dir
	add := m.on(nas, line+" --address "+server.baseURL())
	add.Stdin = terminalWith(t, "y\n")
	said := m.follow(add, func(join string) {
		run(desk, strings.Replace(join, "/My Documents", "", 1), "made for another directory")
		run(desk, join, "is connected")
	})
	if strings.Count(said, "Are they on different disks? [y/N]") != 1 {
		t.Fatal(said)
	}
	if _, err := os.Stat(disk + "/desk/My Documents/.archive-control/owner"); err != nil {
		t.Error(err)
	}
	run(nas, line, "is being backed up") // and asks no more
	run(nas, "signalbox folders list --rescan --data-dir "+server.dir, "desk:"+desk+"/My Documents")

	// Another machine of the same name must not pass for this one.
	other := appliancetest.ShortDir(t)
	testkit.NoError(t, os.Rename(disk+"/.archive-control", disk+"/hidden"))
	run(other, line+" --take-over", "from another machine, which is online")
}

// TestANASIsAddedToAPlainServer begins as a newcomer does, with a plain serve and a second disk, and then does what it is told.
func TestANASIsAddedToAPlainServer(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	usb, share := onAnotherDevice(t, server.dir), onAnotherDevice(t, server.dir)
	m := machines{t, server}
	desk, nas := m.add(), m.add()
	docs, local := desk+"/docs", " --data-dir "+server.dir
	testkit.NoError(t, os.Mkdir(docs, 0o755))
	write := func(name string) {
		testkit.NoError(t, os.WriteFile(docs+"/"+name, []byte(name), 0o644))
		testkit.NoError(t, os.Chtimes(docs+"/"+name, time.Time{}, time.Now().Add(-time.Hour)))
	}
	arrives := func(copied string) {
		t.Helper()
		testkit.Eventually(t, copied, func() bool {
			m.run(desk, "signalbox folders list --rescan"+local, docs)
			got, _ := os.ReadFile(copied)
			return string(got) == filepath.Base(copied)
		})
	}
	write("first")
	add := "signalbox folders add " + docs + " --machine desk --separate-disks" + local + " --to "
	toNAS := add + "nas:" + share + " --address 127.0.0.1"

	m.run(desk, add+"nas:"+share, "nas cannot reach the server")
	refusal := m.run(desk, toNAS, "nas cannot reach the server")
	if left, _ := filepath.Glob(desk + "/*/.archive-control"); len(left) > 0 || cli.Exists(desk+"/signalbox-daemon") {
		t.Fatalf("a refusal has set something up: %q", left)
	}
	m.run(desk, "signalbox daemons list --json"+local, "[]")
	m.run(desk, add+usb, "is being backed up")

	plain := server.baseURL()
	server.stop()
	flags := regexp.MustCompile("`(--listen :\\d+ --server-tls internal)`").FindStringSubmatch(refusal)[1]
	server.args = strings.Fields(strings.Replace(flags, " :", " 127.0.0.1:", 1)) // a test opens no port to the network
	server.start()
	m.follow(m.on(desk, toNAS), func(join string) { m.run(nas, join, "is connected") })
	write("second")
	arrives(share + "/desk/docs/second")
	arrives(usb + "/desk/docs/second")
	m.run(desk, "signalbox folders list --server "+plain+" --api-key-file "+server.dir+"/admin.key", "nas:"+share)

	// A restore takes each destination as the list shows it.
	atNAS, atUSB := archive.Directory{Machine: "nas", Path: share}, archive.Directory{Machine: "desk", Path: usb}
	for from, want := range map[string]archive.Directory{atNAS.String(): atNAS, "nas": atNAS, share + "/": atNAS, "desk": atUSB, usb: atUSB} {
		m.run(desk, "signalbox versions restore "+docs+"/first --beside --dry-run --from "+from+local, "at "+want.String())
	}

	// A daemon from before can join again, although the link is now for https.
	name := archive.Directory{Machine: "desk", Path: docs}.DaemonName()
	join := regexp.MustCompile("signalbox daemon join .*").FindString(m.run(desk, "signalbox daemons invite"+local, "https://"))
	m.run(desk, join+" --name "+name+" --folder "+docs, "is connected")
}

// TestFoldersThatANewMachineHasMadeAreRestoredToo has only the disk left, and a mail client that starts before the restore.
func TestFoldersThatANewMachineHasMadeAreRestoredToo(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	usb, mail := onAnotherDevice(t, server.dir), appliancetest.ShortDir(t)+"/mail"
	m := machines{t, server}
	fill := func(names ...string) {
		for _, dir := range []string{"cur", "new", "tmp"} {
			testkit.NoError(t, os.MkdirAll(mail+"/"+dir, 0o700))
		}
		for _, name := range names {
			testkit.NoError(t, os.WriteFile(mail+"/"+name, []byte(name), 0o600))
			testkit.NoError(t, os.Chtimes(mail+"/"+name, time.Time{}, time.Now().Add(-time.Hour)))
		}
	}
	listed := func(home string, wanted ...string) {
		t.Helper()
		testkit.Eventually(t, "the list to say "+strings.Join(wanted, " and "), func() bool {
			list := m.run(home, "signalbox folders list --rescan --data-dir "+server.dir, mail)
			return !slices.ContainsFunc(wanted, func(text string) bool { return !strings.Contains(list, text) })
		})
	}
	add := "signalbox folders add " + mail + " --machine desk --separate-disks --to " + usb
	old := []string{"new/3", "index"}
	for i := range 10 {
		old = append(old, fmt.Sprint("cur/old", i))
	}
	fill(old...)
	desk := m.add()
	m.run(desk, add+" --data-dir "+server.dir, "is being backed up")
	listed(desk, "safe as of")

	m.stopDaemons(desk)
	server.stop()
	testkit.NoError(t, os.RemoveAll(mail))
	fill("cur/4")
	server = newProcess(t, server.binary)
	server.start()
	desk = m.add()
	m.run(desk, add+" --take-over --data-dir "+server.dir, "is being backed up")
	listed(desk, "waits for your approval")
	restore := "signalbox versions restore desk:" + mail + " --yes --watch --data-dir " + server.dir + " "
	before := regexp.MustCompile(`--as-of \S+`).FindString(m.run(desk, restore, "say which state"))
	said, err := m.on(desk, restore+before).CombinedOutput()
	if err != nil || !bytes.Contains(said, []byte("completed")) {
		t.Fatalf("the restore: %v\n%s", err, said)
	}
	for _, name := range append(old, "cur/4") {
		if got, err := os.ReadFile(mail + "/" + name); string(got) != name {
			t.Fatalf("%s has %q: %v; the restore said:\n%s", name, got, err, said)
		}
	}
	listed(desk, "copied and verified")
}
