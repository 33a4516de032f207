//go:build linux

package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive"
	"signalbox/transport/api/shape"
)

// photosRig has the server, ~/Photos and its finished backup on one machine.
type photosRig struct {
	machines
	home, usb string
}

// soonOffline are flags of the server for a test that waits until it misses a daemon.
var soonOffline = []string{"--archive-heartbeat-interval=2s", "--archive-offline-threshold=10s"}

func newPhotosRig(t *testing.T, flags ...string) *photosRig {
	needs.Time(t)
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.args = flags
	server.start()
	r := &photosRig{machines: machines{t, server}, usb: onAnotherDevice(t, server.dir)}
	r.home = r.add()
	for _, name := range []string{"Photos/2024/a.jpg", "Photos/2024/b.jpg", "Photos/2025/c.jpg", "Photos/loose.jpg"} {
		r.write(name, name)
	}
	r.says("signalbox folders add Photos --separate-disks --to "+r.usb, "is being backed up")
	r.awaits("signalbox folders list --rescan", "copied and verified")
	return r
}

func (r *photosRig) write(name, text string) {
	file := filepath.Join(r.home, name)
	testkit.NoError(r.t, os.MkdirAll(filepath.Dir(file), 0o755))
	testkit.NoError(r.t, os.WriteFile(file, []byte(text), 0o644))
	testkit.NoError(r.t, os.Chtimes(file, time.Time{}, time.Now().Add(-time.Hour)))
}

func (r *photosRig) has(name, text string) {
	r.t.Helper()
	if got, err := os.ReadFile(filepath.Join(r.home, name)); string(got) != text {
		r.t.Fatalf("%s has %q, want %q: %v", name, got, text, err)
	}
}

// says runs a line of the shell in the home directory.
func (r *photosRig) says(line string, wanted ...string) string {
	r.t.Helper()
	cmd := r.on(r.home, "")
	cmd.Args[2], cmd.Dir = line, r.home
	cmd.Env = append(cmd.Env, "PATH="+filepath.Dir(r.server.binary)+":/usr/bin:/bin", "SIGNALBOX_DATA_DIR="+r.server.dir)
	out, err := cmd.CombinedOutput()
	for _, want := range wanted {
		if !strings.Contains(string(out), want) {
			r.t.Fatalf("%s: %v; want %q in\n%s", line, err, want, out)
		}
	}
	return string(out)
}

func (r *photosRig) awaits(line, want string) (out string) {
	r.t.Helper()
	testkit.Eventually(r.t, line+" to say "+want, func() bool {
		last := out
		if out = r.says(line); out != last {
			r.t.Log(out)
		}
		return strings.Contains(out, want)
	})
	return out
}

// printed finds the command that begins with a text.
func printed(text, begins string) string {
	return regexp.MustCompile(regexp.QuoteMeta(begins) + "[^`\n]*").FindString(text)
}

func TestARenamedDirectoryIsBackedUpAgain(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t, soonOffline...)
	r.write("Photos/2024/a.jpg", "edited")
	r.awaits("signalbox folders list --rescan; signalbox versions list Photos", "1 old version")
	r.awaits("signalbox folders list --rescan", "copied and verified")
	r.says("signalbox policies update ~/Photos --keep-free 64MiB --enable --yes")
	r.says("mv Photos Pictures")
	r.awaits("signalbox folders list --rescan", "renamed or moved")
	r.awaits("signalbox status --json", "renamed or moved")

	add := "signalbox folders add Pictures --separate-disks --to " + r.usb
	r.says(add, "renamed", "--take-over")
	r.says(add+" --take-over", "is being backed up")
	r.awaits("signalbox folders list --rescan", "copied and verified")
	r.says("signalbox policies show ~/Pictures --json", "67108864")
	r.awaits("signalbox status", "All clear")

	var list struct{ Versions shape.VersionPage }
	testkit.NoError(t, json.Unmarshal([]byte(r.says("signalbox versions list ~/Pictures/2024/a.jpg --json", "until")), &list))
	r.says("signalbox versions restore ~/Pictures/2024/a.jpg --yes --watch --as-of " + list.Versions.Items[0].Until.Std().Format(time.RFC3339Nano))
	r.has("Pictures/2024/a.jpg", "Photos/2024/a.jpg")

	copied := r.usb + "/" + archive.ThisMachine() + "/Photos"
	r.says("signalbox folders add "+copied+" --take-over --to .", "is the copy of a backup")
}

func TestADirectoryIsRenamedAfterItsRemovalAndBack(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t, soonOffline...)
	to := " --separate-disks --take-over --to " + r.usb
	r.says("signalbox folders remove Photos --yes; mv Photos Pictures", "is no longer backed up")
	r.says("signalbox folders add Pictures"+to, "is being backed up")
	r.awaits("signalbox folders list --rescan", "copied and verified")

	r.says("mv Pictures Photos; signalbox folders add Photos"+to, "is being backed up")
	r.awaits("signalbox folders list --rescan", "copied and verified")
}

func TestADeletedDirectoryIsRestored(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	r.says("rm -r Photos")
	r.says("signalbox versions restore ~/Photos/2024/a.jpg --yes", "is missing", "not mounted", "folders recover")
	said := r.says("signalbox versions restore ~/Photos --yes", "is missing", "not mounted", "folders recover")
	remedy := printed(said, "signalbox folders recover")
	r.awaits("signalbox folders list --rescan", remedy)
	r.awaits("signalbox status --json", "folders recover")

	r.says("mkdir Photos; signalbox versions restore ~/Photos --yes", remedy)
	r.says(remedy+" --yes", "1 directory is back")
	r.has("Photos/2024/a.jpg", "Photos/2024/a.jpg")
	r.has("Photos/loose.jpg", "Photos/loose.jpg")
	r.awaits("signalbox folders list --rescan", "copied and verified")

	r.says("rm -r Photos")
	r.awaits("signalbox folders list --rescan", remedy)
	r.says("mkdir Photos; signalbox folders add Photos --take-over --separate-disks --to "+r.usb, "is being backed up")
	r.says("signalbox versions restore ~/Photos --yes --watch")
	r.has("Photos/2025/c.jpg", "Photos/2025/c.jpg")

	// A directory that has files is not said to be gone. It may still be a new disk, with only lost+found.
	r.says("rm -r Photos/.archive-control")
	list := r.awaits("signalbox folders list --rescan", "has lost its .archive-control")
	if strings.Contains(list, "--empty") || !strings.Contains(list, remedy) {
		t.Error(list)
	}
	r.says(printed(list, "signalbox daemon accept"), "now belongs to this daemon")
	r.areSafe(1)
}

func TestTheListSaysHowToStartDaemonsAfterAReboot(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t, soonOffline...)
	r.server.stop()
	r.stopDaemons(r.home)
	r.server.start()
	if list := r.says("signalbox folders list", "not connected", "signalbox daemon join --folder"); strings.Contains(list, "copying") {
		t.Error(list)
	}
	list := r.awaits("signalbox folders list", "at risk")
	if strings.Contains(list, "--max-away") {
		t.Error(list)
	}
	r.says(printed(list, "signalbox folders add"), "is being backed up")
	r.awaits("signalbox folders list --rescan", "copied and verified")
}

func TestDeletedFilesAreListedAndFoundByARelativePath(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t)
	r.says("rm Photos/loose.jpg Photos/2024/b.jpg")
	r.awaits("signalbox folders list --rescan >/dev/null; signalbox versions list Photos", "2 old versions")
	var list struct{ Versions shape.VersionPage }
	testkit.NoError(t, json.Unmarshal([]byte(r.says("signalbox versions list Photos/loose.jpg --json", `"deleted":true`)), &list))
	v := list.Versions.Items[0] // the console's button sends these
	r.says("signalbox versions restore " + v.FullPath + " --yes --watch --from " + v.DaemonID + " --as-of " + v.Until.Std().Format(time.RFC3339Nano))
	r.has("Photos/loose.jpg", "Photos/loose.jpg")

	r.says("cd Photos/2024; signalbox versions list b.jpg", "1 old version")
	r.says("signalbox versions restore Photos/2024/b.jpg --yes --watch")
	r.has("Photos/2024/b.jpg", "Photos/2024/b.jpg")
	if said := r.says("signalbox versions restore Photos/2024/a.jpg", "no file to restore"); strings.Contains(said, "--yes") {
		t.Error(said)
	}
}

func TestAnInterruptedRemovalIsRepeated(t *testing.T) {
	needs.WholeSuite(t)
	r := newPhotosRig(t, soonOffline...)
	r.says("signalbox folders add ~ --to "+r.usb, "overlaps", "signalbox folders remove")
	r.says("signalbox backup ~/Photos", "signalbox folders add")
	// A removal does this before it retires the daemon.
	r.says("signalbox policies remove ~/Photos --yes")
	r.says(`for id in $(signalbox routes list | awk 'NR > 1 {print $1}'); do signalbox routes remove "$id" --yes; done`, "removed")
	r.awaits("signalbox folders list", "no directory is backed up")

	r.says("signalbox folders remove "+r.usb+" --yes", "no such backup")
	r.says("signalbox folders remove Photos --yes", "is no longer backed up")
	if list := r.says("signalbox daemons list"); strings.Contains(list, "photos") {
		t.Error(list)
	}
	r.says("signalbox folders remove Photos --yes", "no such backup")
}
