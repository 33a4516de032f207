package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/transport/api/shape"
)

func TestBackupsKeepTheirTreesApart(t *testing.T) {
	r := newBackupRig(t)
	all := []*backupEnd{r.folder("desk", "/home/Documents"), r.folder("desk", "/home/Pictures"), r.folder("laptop", "/home/Pictures"), r.folder("laptop", "/old/Pictures")}
	copies := []string{"desk/Documents", "desk/Pictures", "laptop/Pictures", "laptop/Pictures-2"}
	for i, s := range all {
		// The first has only what all others have too, and the last two are equal.
		s.Put("content", "2025/LICENSE", []byte("free"))
		if i > 0 {
			s.Put("content", "2025/own", fmt.Append(nil, min(i, 2)))
		}
		s.Start()
	}
	if stage := r.add(all[0], false); stage != shape.SetupDisks {
		t.Fatalf("with disks that cannot be told apart, the stage is %s", stage)
	}
	for i, s := range all {
		if stage := r.add(s, i == 0); stage != shape.SetupDone {
			t.Fatalf("%s: the stage is %s, although the disks were declared once", s.dir, stage)
		}
	}
	r.are(verified, verified, verified, verified)
	for i, s := range all {
		r.mirrors(s, copies[i])
	}

	all[2].Put("content", "2025/own", []byte("edited"))
	r.are(verified, verified, verified, verified)
	for i, s := range all {
		r.mirrors(s, copies[i])
	}
	if n := r.Count(`SELECT count(*) FROM audit_log WHERE action = 'archive.policy.create'`); n != len(all) || r.add(all[0], false) != shape.SetupDone {
		t.Errorf("%d audit rows, or a repeated request was not done", n)
	}
	r.Do("POST", "/archive/folders", shape.NewFolder{From: shape.Directory{Machine: "desk", Path: "/home"}, To: shape.Directory(r.to.dir)}, 409, nil)

	// Only the destination's disk is left.
	for _, s := range append(all, r.to) {
		s.Stop()
	}
	fresh := &backupRig{archiveRig: newArchiveRig(t)}
	fresh.to = fresh.destination(r.to.path)
	_, err := daemonhost.Accept(fresh.to.Config, daemonconfig.DestinationID, false)
	must(t, err)
	fresh.to.Start()
	empty := fresh.folder("laptop", "/old/Pictures")
	empty.Start()
	fresh.add(empty, true)
	fresh.neverSafe = true
	fresh.are(`at_risk: the directory is empty, and only the backup has its 2 files`)
	if n := fresh.Count(`SELECT count(*) FROM daemon_storage WHERE root_id LIKE '%.%'`); n != len(all)+1 {
		t.Errorf("the new server knows %d roots", n)
	}
	fresh.mirrors(all[3], copies[3])
}

func TestTheCopyOfAPrivateDirectoryIsPrivate(t *testing.T) {
	r := newBackupRig(t)
	made, taken := filepath.Join(r.to.path, "desk/new"), filepath.Join(r.to.path, "desk/old")
	must(t, os.MkdirAll(taken, 0o755)) // as rsync has left it
	for _, dir := range []string{"/new", "/old"} {
		s := r.folder("desk", dir)
		s.Put("content", "a", []byte(dir))
		must(t, os.Chmod(s.path, 0o700))
		s.Start()
		r.add(s, true)
	}
	r.Eventually("both copies to be closed", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return !slices.ContainsFunc([]string{made, taken}, func(dir string) bool {
			st, err := os.Stat(dir)
			return err != nil || st.Mode().Perm() != 0o700
		})
	})
}

func TestTheStateOfABackupRestsOnEvidence(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.Put("content", "2025/a", []byte("a"))
	s.Start()
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": true}, 200, nil)
	r.add(s, true)
	var list []shape.Folder
	if r.Do("GET", "/archive/folders", nil, 200, &list); list[0].State != "waiting" {
		t.Errorf("while the queue is paused: %+v", list)
	}
	r.Do("PATCH", "/archive/queue", map[string]any{"paused": false}, 200, nil)
	r.are(verified)

	r.to.Stop()
	must(t, os.Rename(r.to.path, r.to.path+".away"))
	must(t, os.Mkdir(r.to.path, 0o755))
	r.to.Start()
	r.are("at_risk: the destination's disk is not mounted")
	r.Do("POST", "/archive/folders", shape.NewFolder{From: shape.Directory(s.dir), To: shape.Directory(r.to.dir)}, 409, nil)
	r.to.Stop()
	must(t, os.Remove(r.to.path)) // nothing was written into the mount point
	must(t, os.Rename(r.to.path+".away", r.to.path))
	r.to.Start()
	r.are(verified)

	const policy = "/archive/policies/desk.docs"
	var p shape.ArchivePolicy
	r.Do("GET", policy, nil, 200, &p)
	p.Rule.KeepVersionsSeconds = 86400
	r.Do("PUT", policy, map[string]any{"rule": p.Rule}, 409, nil)
	r.Do("PUT", policy, map[string]any{"rule": p.Rule, "confirm": true}, 200, &p)
	r.are(verified)
	r.Do("POST", policy+"/disable", "{}", 200, nil)
	r.are("at_risk: the backup is turned off")

	r.to.Stop()
	must(t, os.RemoveAll(filepath.Join(r.to.path, "desk")))
	must(t, os.RemoveAll(s.Path("content", "2025")))
	r.to.Start()
	r.Do("POST", policy+"/enable", map[string]any{"revision": p.Revision}, 200, nil)
	r.are(`lost: the destination has lost its snapshots`)
}

func TestAnEmptyReplacementOfADestinationIsNoAllClear(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.Put("content", "2025/a", []byte("a"))
	s.Start()
	r.add(s, true)
	r.are(verified)
	alerts := r.catchAll()
	r.to.Stop()
	must(t, os.Rename(r.to.path, r.to.path+".dead"))
	must(t, os.Mkdir(r.to.path, 0o755))
	r.to.Start()
	r.tells(alerts, "is missing or not mounted")

	r.to.Stop()
	_, err := daemonhost.Accept(r.to.Config, daemonconfig.DestinationID, true)
	must(t, err)
	r.to.Start()
	r.Eventually("the end of that alert", func() bool {
		r.passes(5 * time.Second)
		return slices.ContainsFunc(alerts.hooks["all"].incidentMessages(), func(m incidentMessage) bool {
			hasEnded := strings.Contains(m.text, "can be used again, but") // its subject may be about the missing copy
			if hasEnded && m.kind == "resolved" || strings.Contains(m.text, "nas:/backup is back") {
				t.Fatalf("%s: %s", m.kind, m.text)
			}
			return hasEnded
		})
	})
}

func TestBackupsResumeOnAnEmptyDestination(t *testing.T) {
	r := newBackupRig(t)
	all := []*backupEnd{r.folder("desk", "/docs"), r.folder("desk", "/pics")}
	for _, s := range all {
		s.Put("content", "2025/a", []byte(s.dir.Path))
		s.Start()
		r.add(s, true)
	}
	r.are(verified, verified)
	for _, damage := range []func(){
		func() { must(t, os.RemoveAll(filepath.Join(r.to.path, "desk/docs/.archive-control"))) },
		func() {
			must(t, os.Rename(r.to.path, r.to.path+".dead"))
			must(t, os.Mkdir(r.to.path, 0o755))
			_, err := daemonhost.Accept(r.to.Config, daemonconfig.DestinationID, true)
			must(t, err)
		},
	} {
		r.to.Stop()
		damage()
		r.to.Start()
		r.are(verified+"; the destination has lost its snapshots", verified)
		r.mirrors(all[0], "desk/docs")
		r.mirrors(all[1], "desk/pics")
	}
}

func TestABackupWhoseDaemonHasStoppedIsAtRisk(t *testing.T) {
	r := newBackupRig(t)
	docs, pics := r.folder("desk", "/docs"), r.folder("desk", "/pics")
	docs.Put("content", "cv.odt", []byte("cv"))
	for _, s := range []*backupEnd{docs, pics} {
		s.Start()
		r.add(s, true)
	}
	r.are(verified, "safe")
	r.goesOffline(docs.machine)
	r.are("at_risk: its daemon is not running, although desk is online", "safe")
	r.goesOffline(pics.machine)
	r.are(verified+"; desk is offline", "safe")
}

func TestADestinationWithoutAFreeBlockGivesItsFilesBack(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	disk := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=3g", "tmpfs", disk).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a file system: %s", out)
	}
	t.Cleanup(func() { must(t, exec.Command("umount", "-l", disk).Run()) })
	r := &backupRig{archiveRig: newArchiveRig(t)}
	r.to = r.destination(disk)
	r.to.Start()
	s := r.folder("desk", "/docs")
	s.Put("content", "2025/a", []byte("a"))
	s.Start()
	r.add(s, true)
	r.are(verified)

	r.to.Stop()
	must(t, exec.Command("mount", "-o", "remount,size=33m", disk).Run())
	if os.WriteFile(filepath.Join(disk, "filler"), make([]byte, 34<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	r.to.Start()
	s.Put("content", "2025/b", []byte("b"))
	r.are(`at_risk: the destination has no space for`)
	must(t, os.Remove(s.Path("content", "2025/a")))
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	sameListing(t, listing(t, s.Path("content", "2025")), map[string]string{"a": "a", "b": "b"})
}
