package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/transport/api/shape"
)

func TestABackupWithFilesThatItsDiskCannotStoreIsAtRisk(t *testing.T) {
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
	r.are(verified + ", except 1 file")

	const mail = "mail/cur/1.desk:2,S"
	s.Put("content", mail, []byte("a letter"))
	r.are(`at_risk: "mail": the destination's file system cannot store 1 file (` + mail + ")")
	must(t, os.Remove(s.Path("content", mail)))
	r.are(verified)

	s.Put("content", "sent/cur/2.desk:2,S", []byte("a folder of nothing else"))
	r.are(`at_risk: "sent"`)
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
	r.are(`at_risk: the destination has no space for "2025" beside the 1`)
	r.useReserve()
	r.are(verified)
	r.mirrors(s, "desk/docs")
}

// useReserve follows the advice for a destination that has less free space than it keeps by default.
func (r *backupRig) useReserve() {
	r.t.Helper()
	r.are("at_risk: the destination has no space")
	var list []shape.Folder
	r.Do("GET", "/archive/folders", nil, 200, &list)
	if next := list[0].Next; next == nil || !strings.HasSuffix(*next, list[0].Policy+" --keep-free 64MiB --enable") {
		r.t.Fatalf("%+v", list[0])
	}
	r.changePolicy(list[0].Policy, func(rule *shape.PolicyRule) { rule.KeepFreeBytes = 64 << 20 })
	var p shape.ArchivePolicy
	r.Do("GET", "/archive/policies/"+list[0].Policy, nil, 200, &p)
	r.Do("POST", "/archive/policies/"+p.Name+"/enable", shape.PolicyRevision{Revision: p.Revision}, 200, nil)
}
