package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/transport/api/shape"
)

func TestWhatTheDestinationCannotShowStillComesBack(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	disk, mount := beneathtest.NewUSB(t, beneathtest.ExFAT), t.TempDir()
	disk.Plug(mount)
	r := &backupRig{archiveRig: newArchiveRig(t)}
	r.to = r.destination(mount)
	r.to.Start()
	s := r.folder("desk", "/docs")
	s.Put("content", "mail/index", []byte("index"))
	must(t, os.Symlink("index", s.Path("content", "mail/link")))
	s.Start()
	r.add(s, true)
	r.useReserve()
	s.Put("content", "mail/cur/1.desk:2,S", []byte("a letter"))
	r.are(verified)
	had := s.remember(t)
	s.shell(t, `rm -r mail`)
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	s.equals(t, ".", had)
}

func TestASourceThatStopsOnTheServersMachineIsReported(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder(archive.ThisMachine(), "/docs")
	s.fill("the first version")
	s.Start()
	r.add(s, true)
	r.are(verified)
	alerts := r.catchAll()
	r.goesOffline(s.machine)
	r.are("at_risk: its daemon is not running")
	r.tells(alerts, "is not backed up: its daemon has stopped")
	s.Start()
	r.tells(alerts, "is online again")
}

func TestANearlyFullDestinationOffersItsReserve(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	disk := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=900m", "tmpfs", disk).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a file system: %s", out)
	}
	t.Cleanup(func() { must(t, exec.Command("umount", "-l", disk).Run()) })
	r := &backupRig{archiveRig: newArchiveRig(t)}
	r.to = r.destination(disk)
	r.to.Start()
	s := r.folder("desk", "/docs")
	s.fill("the first version")
	s.Start()
	r.add(s, true)
	r.are(`at_risk: the destination has no space for "2025/0" and 4 more beside the 1`)
	r.useReserve()
	r.are(verified)
	r.mirrors(s, "desk/docs")

	s.shell(t, `echo edited > 2025/0`)
	r.are(verified)
	r.changePolicy("desk.docs", func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 1 << 30 })
	s.shell(t, `echo more > 2025/0`)
	r.are("at_risk: the destination has no space")
	if f := r.onlyFolder(); !strings.Contains(f.Reason, fmt.Sprintf("the history of desk:/docs takes %d B there, and `signalbox snapshots prune 'desk:/docs'", *f.HistoryBytes)) {
		t.Errorf("the reason is %q", f.Reason)
	}
}

// useReserve follows the advice for a destination that has less free space than it keeps by default.
func (r *backupRig) useReserve() {
	r.t.Helper()
	r.are("at_risk: the destination has no space")
	var list []shape.Folder
	r.Do("GET", "/archive/folders", nil, 200, &list)
	if next := list[0].Next; next == nil || !strings.HasSuffix(*next, " --keep-free 64MiB") {
		r.t.Fatalf("%+v", list[0])
	}
	r.changePolicy(list[0].Policy, func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 64 << 20 })
}
