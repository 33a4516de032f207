package e2e

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/server"
	"signalbox/transport/api/shape"
)

// The places at which record.sh has made the folder backup.
const (
	recordedHome = "/tmp/signalbox-example"
	recordedDisk = "/dev/shm/signalbox-example"
)

// releasedBackup is the folder backup of a release, served by the current code.
type releasedBackup struct {
	*backupRig
	home        string               // has Documents
	generations map[time.Time]string // directories with what Documents had at those times
}

func serveReleasedBackup(t *testing.T, release string) releasedBackup {
	t.Helper()
	top := t.TempDir()
	if out, err := exec.Command("tar", "-xpzf", filepath.Join(releasedDir, release, "folder-backup.tar.gz"), "-C", top).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	b := releasedBackup{home: top + recordedHome, generations: map[time.Time]string{}}
	var newest time.Time
	generations, _ := filepath.Glob(b.home + "/generations/*")
	for _, dir := range generations {
		at, err := time.Parse(time.RFC3339, filepath.Base(dir))
		must(t, err)
		b.generations[at], newest = dir, at
	}
	ahead := time.Until(newest.Add(time.Hour))

	c, _ := releasedConfig(t)
	unpackReleased(t, release+"/server.db.gz", c.DataDir, `UPDATE daemons SET online = 0`) // or policies wait for those that never come
	for _, name := range []string{server.DaemonTokenFile, server.StampFile} {
		must(t, os.Rename(filepath.Join(b.home, "signalbox-data", name), filepath.Join(c.DataDir, name)))
	}
	b.backupRig = &backupRig{archiveRig: newArchiveRig(t, appliancetest.WithClock(appliancetest.NewJump(ahead)),
		configure(func(own *config.Config) { own.DataDir = c.DataDir }))}

	files, _ := filepath.Glob(b.home + "/signalbox-daemon/*/daemon.toml")
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		moved := strings.NewReplacer(recordedHome, b.home, recordedDisk, top+recordedDisk).Replace(string(text))
		m := b.machine(filepath.Base(filepath.Dir(file)))
		// The path of its socket would be too long there.
		must(t, os.Rename(filepath.Dir(file)+"/daemon-state", m.Config.DataDir))
		moved = strings.Replace(moved, filepath.Dir(file)+"/daemon-state", m.Config.DataDir, 1)
		recorded, err := daemonconfig.Parse([]byte(moved), file, filepath.Dir(file))
		must(t, err)
		recorded.Control, recorded.Backend.QuietTime = m.Config.Control, m.Config.Backend.QuietTime
		// Unpacked directories have other inodes, so the daemon would take them for copies of its disks.
		must(t, os.Remove(filepath.Join(recorded.DataDir, "roots-volumes.json")))
		m.Config, m.Options.Clock, m.Options.QuietWith = recorded, appliancetest.NewJump(ahead), appliancetest.NewJump(time.Minute)
		if recorded.Destination != "" { // it now lies on the disk of the source
			m.Options.Dialer = mounting{m.Options.Dialer}
		}
		m.Start()
	}
	return b
}

func TestReleasedFolderBackupListsAndRestoresItsVersions(t *testing.T) {
	needs.Time(t)
	needs.Linux(t)
	t.Parallel()
	b := serveReleasedBackup(t, "schema-120")
	directory := b.home + "/Documents"
	b.are(verified)

	var page shape.VersionPage
	b.Do("GET", "/archive/versions?path="+directory, nil, 200, &page)
	var listed []string
	for _, v := range page.Items {
		listed = append(listed, v.Path)
	}
	want := []string{"cv.txt", "cv.txt", "drafts/idea.txt", "letters/ann.txt", "letters/ann.txt", "letters/ben.txt", "taxes/2025/receipts.csv", "todo.txt"}
	if !slices.Equal(listed, want) || len(b.generations) != 4 {
		t.Errorf("%d generations have the versions %q, want %q", len(b.generations), listed, want)
	}

	for _, at := range slices.SortedFunc(maps.Keys(b.generations), time.Time.Compare) {
		b.restoreDirectory(shape.NewRestore{Path: directory, AsOf: shape.At(at), Beside: true})
		restored, _ := filepath.Glob(directory + "/restored-*")
		if len(restored) != 1 {
			t.Fatalf("as of %s: %q", at, restored)
		}
		t.Log("as of", at)
		sameListing(t, listing(t, restored[0]), listing(t, b.generations[at]))
		must(t, os.RemoveAll(restored[0]))
	}
}
