package migrate

import (
	"database/sql"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/snapshot"
)

// TestARollback has release 0.5.0 run on a migrated root with its databases of before, and expire versions as soon as it can.
func TestARollback(t *testing.T) {
	binary := os.Getenv("SIGNALBOX_RELEASE_0_5_0")
	if binary == "" {
		t.Skip("needs the path of that release's binary in SIGNALBOX_RELEASE_0_5_0")
	}
	t.Setenv("TMPDIR", "/dev/shm")
	r := shared(t)
	other := testkit.Must(os.MkdirTemp("/tmp", "")) // the release refreshes no copy on the disk of its source
	t.Cleanup(func() { _ = os.RemoveAll(other) })
	command(t, "tar", "-xpzf", "testdata/shared.tar.gz", "-C", other)
	r.src = other + "/tmp/signalbox-shared/nas"
	home, facts := filepath.Dir(r.src), Facts{Name: byRoot}
	r.name, r.src, r.now = "of-photos", r.src+"/photos", time.Now()
	r.migrate(facts)
	r.take()
	history := texts(t, r.control("backups/of-photos/history"))

	listener := testkit.Must(net.Listen("tcp", "127.0.0.1:0"))
	testkit.NoError(t, listener.Close())
	moved := strings.NewReplacer("/tmp/signalbox-shared", home, "/dev/shm/signalbox-shared", filepath.Dir(r.dst),
		"127.0.0.1:17761", listener.Addr().String())
	testkit.NoError(t, os.WriteFile(home+"/signalbox-data/secret.key", []byte("the-master-secret-of-the-released-fixtures\n"), 0o600),
		os.Chmod(home+"/signalbox-data", 0o700))
	release := func(args ...string) *exec.Cmd {
		cmd := exec.Command(binary, args...)
		cmd.Dir, cmd.Env = home, []string{"HOME=" + home}
		return cmd
	}
	// serve runs the release until a condition holds.
	serve := func(keepVersions time.Duration, until func() bool) {
		db := testkit.Must(sql.Open("sqlite", home+"/signalbox-data/signalbox.db"))
		testkit.Must(db.Exec(`UPDATE archive_policies SET rule = json_set(rule, '$.keep_versions', ?) WHERE name = 'photos'`, keepVersions))
		testkit.NoError(t, db.Close())
		for _, cmd := range []*exec.Cmd{release("serve", "--listen", listener.Addr().String()),
			release("daemon", "run", "--config", "nas.toml"), release("daemon", "run", "--config", "attic.toml")} {
			cmd.Stderr = t.Output()
			testkit.NoError(t, cmd.Start())
			defer cmd.Wait()
			defer cmd.Process.Signal(syscall.SIGTERM)
		}
		for deadline := time.Now().Add(2 * time.Minute); !until(); time.Sleep(time.Second) {
			if out, _ := release("inventory", "resources", "nas", "--rescan").CombinedOutput(); time.Now().After(deadline) {
				t.Fatalf("the release has not got there:\n%s", out)
			}
		}
	}
	for _, name := range []string{"nas", "attic"} {
		put(t, home+"/"+name+".toml", moved.Replace(string(testkit.Must(os.ReadFile(home+"/"+name+".toml")))))
		testkit.NoError(t, os.Remove(home+"/"+name+"-state/roots-volumes.json")) // unpacked directories have other inodes
	}
	hasVersion := func(name string) bool {
		return len(testkit.Must(filepath.Glob(r.control("trash/*/trip/"+name)))) > 0
	}
	hasOpenJob := func() bool {
		out, err := release("jobs", "list", "--open", "--operation", "transfer").Output()
		return err != nil || strings.Contains(string(out), "trip")
	}
	refresh := func(name, text string) {
		put(t, r.src+"/trip/"+name, text)
		serve(0, func() bool {
			return texts(t, r.dst)["trip/"+name] == text && len(testkit.Must(filepath.Glob(r.control("versions/*/*.json")))) > 0 &&
				!hasOpenJob()
		})
	}
	refresh("new.jpg", "added after the rollback")
	refresh("new.jpg", "a version that no snapshot names")
	serve(time.Second, func() bool { return !hasVersion("new.jpg") })
	refresh("oslo.jpg", "edited after the rollback")
	for name, text := range history {
		if texts(t, r.control("backups/of-photos/history"))[name] != text {
			t.Errorf("the release has destroyed %s", name)
		}
	}

	r.now = time.Now()
	r.migrate(facts)
	r.take()
	if damage := testkit.Must(r.reader().Verify(t.Context(), snapshot.Part{}, r.records())); len(damage.Files) > 0 || hasVersion("oslo.jpg") {
		t.Errorf("%+v", damage)
	}
	r.wantNamed(file("trip/oslo.jpg", "the first version of photos/trip/oslo.jpg\n"), file("trip/oslo.jpg", "edited after the rollback"),
		file("trip/new.jpg", "a version that no snapshot names"), file("pets/eel.jpg", "the first version of photos/pets/eel.jpg\n"))
}
