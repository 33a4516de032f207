//go:build linux

package e2e

import (
	"database/sql"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
	"signalbox/commands/cli"
)

// TestAFileIsRestoredAfterItsBadVersionWasBackedUp also types paths as a newcomer does.
func TestAFileIsRestoredAfterItsBadVersionWasBackedUp(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	m := machines{t, server}
	home, usb := m.add(), onAnotherDevice(t, server.dir)
	run := func(line, want string) string {
		t.Helper()
		cmd := m.on(home, line+" --data-dir "+server.dir)
		cmd.Dir, cmd.Stdin = home, terminalWith(t, "n\n")
		out, _ := cmd.CombinedOutput()
		if !strings.Contains(string(out), want) {
			t.Fatalf("%s: want %q in\n%s", line, want, out)
		}
		return string(out)
	}
	files := []string{"Documents/cv.txt", "Documents/letters/one.txt"}
	write := func(text string, age time.Duration) {
		for _, name := range files {
			testkit.NoError(t, os.WriteFile(home+"/"+name, []byte(text), 0o644))
			testkit.NoError(t, os.Chtimes(home+"/"+name, time.Time{}, time.Now().Add(-age)))
		}
	}
	arrives := func(text string) {
		run("signalbox folders run Documents", "safe as of")
		for _, name := range files {
			if got, _ := os.ReadFile(usb + "/" + archive.ThisMachine() + "/" + name); string(got) != text {
				t.Fatalf("the copy of %s has %q", name, got)
			}
		}
	}
	testkit.NoError(t, os.MkdirAll(home+"/Documents/letters", 0o755))
	write("good", 2*time.Hour)
	run("signalbox folders add Documents "+usb, "folders add Documents --to "+usb)
	run("signalbox folders add Documents --to root@nas:/x", ": nas cannot reach the server")
	add := "signalbox folders add Documents --separate-disks --to " + usb
	run(add, "is being backed up")
	arrives("good")
	write("spoilt", time.Hour)
	arrives("spoilt")

	run("signalbox versions restore Documents --yes", "for the previous version, run")
	run("signalbox versions restore Documents/letters --yes --watch", "for the previous version, run")
	for _, name := range files {
		run("signalbox versions list "+name, "1 old version")
		said := run("signalbox versions restore "+name, "already equals the latest backup")
		if strings.Contains(said, "[y/N]") {
			t.Error(said)
		}
		run(regexp.MustCompile("signalbox versions restore .*").FindString(said)+" --yes --watch", "")
		if got, _ := os.ReadFile(home + "/" + name); string(got) != "good" {
			t.Errorf("%s has %q after\n%s", name, got, said)
		}
	}

	run("signalbox folders run", "safe as of")
	run("signalbox policies update ./Documents --keep-free 1000TiB --enable --yes", "is enabled")
	run("signalbox policies show ./Pictures", "no backup of")
	write("too much", 0)
	run("signalbox folders run", "1 backup is not safe")
	run(add, "--keep-free 64MiB")
	run(add, "is set up, but at risk")
}

func TestFoldersRunSucceedsOnlyForASafeBackup(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	m := machines{t, server}
	home, usb := m.add()+"/"+strings.Repeat("a-long-name", 12), onAnotherDevice(t, server.dir)
	t.Cleanup(func() { m.stopDaemons(home) })
	testkit.NoError(t, os.MkdirAll(home+"/data", 0o755), os.Symlink("data", home+"/link"), os.WriteFile(home+"/data/cv.txt", []byte("cv"), 0o644))
	exits := func(want int, line string) {
		t.Helper()
		cmd := m.on(home, "signalbox folders "+line+" --machine desk --data-dir "+server.dir)
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != want {
			t.Fatalf("%s: exit code %d, want %d\n%s", line, cmd.ProcessState.ExitCode(), want, out)
		}
	}
	exits(cli.ExitNotFound, "run")
	exits(0, "add "+home+"/link --separate-disks --to "+usb)
	exits(0, "run "+home+"/link")
	if copies, _ := filepath.Glob(usb + "/desk/*/cv.txt"); len(copies) != 1 {
		t.Errorf("a source that is a link has the copies %q", copies)
	}
	exits(cli.ExitNotFound, "run "+home)
	m.stopDaemons(home)
	exits(cli.ExitFailed, "run")
}

func TestOneApprovalByDirectoryReachesBothDestinations(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	m := machines{t, server}
	home, local := m.add(), " --data-dir "+server.dir
	testkit.NoError(t, os.MkdirAll(home+"/docs/a", 0o755), os.WriteFile(home+"/docs/cv.txt", []byte("cv"), 0o644))
	for i := range byte(20) {
		testkit.NoError(t, os.WriteFile(home+"/docs/a/"+string('a'+i), []byte{i}, 0o644))
	}
	for range 2 {
		m.run(home, "signalbox folders add "+home+"/docs --separate-disks --to "+onAnotherDevice(t, server.dir)+local, "is being backed up")
	}
	m.run(home, "signalbox folders run"+local, "safe")
	testkit.NoError(t, os.RemoveAll(home+"/docs/a"))
	m.run(home, "signalbox folders run"+local, "approv")
	m.run(home, "signalbox policies approve "+home+"/docs --yes"+local, "1 change approved")
	testkit.Eventually(t, "both copies to follow", func() bool { return m.on(home, "signalbox folders run"+local).Run() == nil })
}

// TestAPlainServeNamesTheFlagsThatANASNeeds stores the NAS's address, because a test opens no port to the network.
func TestAPlainServeNamesTheFlagsThatANASNeeds(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.start()
	m := machines{t, server}
	home, share, local := m.add(), onAnotherDevice(t, server.dir), " --data-dir "+server.dir
	testkit.NoError(t, os.Mkdir(home+"/docs", 0o755))
	m.run(home, "signalbox folders add "+home+"/docs --machine nas --separate-disks --to "+share+local, "is being backed up")
	m.stopDaemons(home)
	server.stop()
	name := archive.Directory{Machine: "nas", Path: share}.DaemonName()
	db, err := sql.Open("sqlite", server.dir+"/signalbox.db")
	testkit.NoError(t, err)
	_, err = db.Exec("UPDATE daemons SET remote = '192.0.2.7', online = 0, offline_at = last_seen_at WHERE name = ?", name)
	testkit.NoError(t, err)
	testkit.NoError(t, db.Close())

	server.start()
	const flags = "--server-tls internal`"
	if list := m.run(home, "signalbox folders list"+local, flags); strings.Contains(list, "--max-away") {
		t.Error(list)
	}
	m.run(home, "signalbox daemons show "+name+local, flags)
	m.run(home, "signalbox status --json"+local, flags)
}

func TestALocalBackupOutlivesAStartWithoutTLS(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.args = []string{"--server-tls=internal"}
	server.start()
	m := machines{t, server}
	home, usb, local := m.add(), onAnotherDevice(t, server.dir), " --data-dir "+server.dir
	testkit.NoError(t, os.Mkdir(home+"/docs", 0o755))
	add := "signalbox folders add " + home + "/docs --separate-disks --to " + usb + local
	m.run(home, add, "is being backed up")
	m.run(home, "signalbox roomagents register bot --out "+home+"/bot.env"+local, "--ca-file signalbox-ca.pem")
	m.stopDaemons(home)
	server.stop()

	server.args = nil
	server.start()
	testkit.NoError(t, os.WriteFile(home+"/docs/new.txt", []byte("after the reboot"), 0o644))
	m.run(home, add, "is being backed up")
	testkit.Eventually(t, "the copy", func() bool {
		m.run(home, "signalbox folders list --rescan"+local, "docs")
		got, _ := os.ReadFile(usb + "/" + archive.ThisMachine() + "/docs/new.txt")
		return string(got) == "after the reboot"
	})
}
