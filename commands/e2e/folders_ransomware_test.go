//go:build linux

package e2e

import (
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
)

// encrypt overwrites every file below a directory, and gives it a suffix.
func encrypt(t *testing.T, dir, suffix string) {
	testkit.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || strings.HasSuffix(path, "-shm") {
			return err
		}
		f := testkit.Must(os.OpenFile(path, os.O_WRONLY, 0))
		defer f.Close()
		noise := make([]byte, testkit.Must(e.Info()).Size())
		rand.Read(noise)
		testkit.Must(f.Write(noise))
		return os.Rename(path, path+suffix)
	}))
}

// TestRansomwareThatDestroysTheDaemonIsReportedAndUndone has the server elsewhere, which takes a silent desktop for a sleeping one.
func TestRansomwareThatDestroysTheDaemonIsReportedAndUndone(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	for name, suffix := range map[string]string{"in place": "", "renamed": ".locked"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newProcess(t, buildBinary(t))
			server.args = soonOffline
			server.start()
			m := machines{t, server}
			nas, desk, good := &photosRig{machines: m, home: m.add()}, &photosRig{machines: m, home: m.add()}, m.add()
			atNAS := func(line string) {
				t.Helper()
				m.follow(m.on(nas.home, "signalbox folders "+line+" --separate-disks --machine nas --address "+server.baseURL()+" --data-dir "+server.dir),
					func(join string) { desk.says("unset SIGNALBOX_DATA_DIR; "+join, "is connected") })
			}
			desk.write("Documents/a/cv.txt", "the cv")
			desk.write("Documents/todo.txt", "milk")
			desk.write("Photos/a.jpg", "a picture")
			disk := onAnotherDevice(t, server.dir)
			for _, dir := range []string{"Documents", "Photos"} {
				atNAS("add desk:" + desk.home + "/" + dir + " --to " + disk)
			}
			nas.areSafe(2)
			desk.says("cp -a Documents Photos " + good)

			encrypt(t, desk.home, suffix)
			nas.awaits("signalbox folders list --rescan", "its daemon has failed")
			nas.says("signalbox folders list", "at risk", "signalbox folders recover desk:")
			nas.awaits("signalbox status --json", "its daemon has failed")

			nas.awaits("signalbox daemons list | grep -c 'desk.*offline'", "2")
			atNAS("recover desk: --yes --existing replace")
			desk.matches(good+"/Documents", "Documents")
			desk.matches(good+"/Photos", "Photos")
			nas.areSafe(2)
			desk.onlyProcess()
			nas.awaits("signalbox status", "All clear")
		})
	}
}
