package snapshot

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/kernel"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot/retention"
)

func TestAFullDestinationTakesWhatFitsAndStillRestoresAndExpires(t *testing.T) {
	r := newRigAt(t, t.TempDir(), beneathtest.Tmpfs(t, 8<<20))
	r.write("old", strings.Repeat("1", 1<<20))
	r.runSafely()
	r.write("large", strings.Repeat("2", 6<<20), "old", "small now")
	result := r.run()
	wantProblems(t, result.Unread, "no_room large")
	if err := os.WriteFile(r.dst+"/filler", make([]byte, 8<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	r.backup = r.backupAt(r.dst)
	wantFiles(t, r.extract(result.Snapshot), "old", "small now")
	if freed := testkit.Must(r.backup.Expire(t.Context(), ExpireOptions{Keep: keepNothing})); freed.Files != 1 || freed.Bytes != 1<<20 {
		t.Errorf("%+v", freed)
	}
}

func TestAttributesAndNamesOutliveAFileSystemThatLacksThem(t *testing.T) {
	needs.Time(t)
	for _, format := range sweep.Size(beneathtest.Formats[1:2], beneathtest.Formats[1:]) {
		t.Run(format.Name, func(t *testing.T) {
			dst := t.TempDir()
			usb := beneathtest.NewUSB(t, format)
			usb.Plug(dst)
			m := newModel(t, 3, dst)
			m.write("Readme", "upper", "README", "lower", "what?.txt", "refused", "ARCHIV~1/x", "short", ".Archive-Control/y", "folded")
			for step := range 4 {
				scan := m.change(40)
				wantClean(t, m.take(scan))
				testkit.NoError(t, m.backup.Root.Close())
				usb.Unplug()
				usb.Plug(dst)
				m.backup.Root = beneathtest.Open(t, dst)
				if again := m.take(scan); wantClean(t, again) != nil && again.Recorded {
					t.Fatalf("step %d was recorded twice", step)
				}
			}
			m.wantRestorable("from "+format.Name, 4)
			m.expire(keepNothing)
			m.wantRestorable("after expiry", 1)
		})
	}
}

func TestThePlainCopyGetsNoPrivileges(t *testing.T) {
	r := newRig(t)
	r.write("tool", "program")
	testkit.NoError(t, os.Chmod(r.src+"/tool", 0o755|os.ModeSetuid|os.ModeSetgid))
	s := r.runSafely()
	if mode := testkit.Must(os.Stat(r.dst + "/tool")).Mode(); mode != 0o755 {
		t.Errorf("the copy has mode %v", mode)
	}
	wantSame(t, "the restore", r.src, r.extract(s))
}

func TestACopyThatLacksAnACLOrAGroupIsNoMoreOpen(t *testing.T) {
	needs.Root(t)
	r := newRig(t)
	r.write("with-acl", "one", "of-a-group", "two")
	testkit.NoError(t, os.Chmod(r.src+"/with-acl", 0o600), os.Chmod(r.src+"/of-a-group", 0o640), os.Chown(r.src+"/of-a-group", 7, 7))
	command(t, "setfacl", "-m", "u:1001:rw", r.src+"/with-acl")
	r.backup = r.backupAt(r.dst, beneathtest.Always(beneath.OpSetXattr, "", syscall.EOPNOTSUPP), beneathtest.Always(beneath.OpChown, "", syscall.EPERM))
	s := r.runSafely()
	for _, name := range []string{"with-acl", "of-a-group"} {
		if mode := testkit.Must(os.Stat(filepath.Join(r.dst, name))).Mode(); mode != 0o600 {
			t.Errorf("%s has mode %v", name, mode)
		}
	}
	wantSame(t, "the restore", r.src, r.extract(s))
}

func TestASwitchThatFoundNoRoomIsFinishedLater(t *testing.T) {
	r := newRig(t)
	r.write("deleted", "gone", "edited", "old")
	r.runSafely()
	r.remove("deleted")
	r.write("edited", "new")
	roomy := r.backup
	r.backup = r.backupAt(r.dst, func(op beneath.Op, path string) error {
		if op == beneath.OpMkdir && strings.HasPrefix(path, plain.historyDir) {
			return syscall.ENOSPC
		}
		return nil
	})
	wantProblems(t, r.run().NotShown, "no_room deleted", "no_room edited")
	r.backup = roomy
	if aside := r.run().SetAside; len(aside) > 0 {
		t.Errorf("our own old versions are blamed on another program: %q", aside)
	}
	r.expire(keepNothing)
	wantFiles(t, r.dst, "edited", "new")
}

func TestADiskThatFilledDuringACommitStillExpires(t *testing.T) {
	r := newRigAt(t, t.TempDir(), beneathtest.Tmpfs(t, 8<<20))
	r.write("a", strings.Repeat("1", 1<<20))
	r.runSafely()
	r.write("a", "two")
	r.runSafely()
	r.write("a", "three")
	scan := r.scan(ScanOptions{})
	filling := r.backupAt(r.dst, beneathtest.At(beneath.OpCreate, plain.recordsDir+"/new", 1, func(string) error {
		_ = os.WriteFile(r.dst+"/filler", make([]byte, 8<<20), 0o600)
		return nil
	}))
	if _, err := filling.Take(t.Context(), scan.State, scan, TakeOptions{}); err == nil {
		t.Fatal("the disk did not fill")
	}
	r.backup = r.backupAt(r.dst) // the daemon has restarted
	if freed := testkit.Must(r.backup.Expire(t.Context(), ExpireOptions{Keep: keepNothing})); freed.Bytes != 1<<20 {
		t.Errorf("%+v", freed)
	}
}

func TestAFullDiskWithLargeClustersStillGetsASnapshot(t *testing.T) {
	needs.Root(t)
	image, dst := filepath.Join(t.TempDir(), "image"), t.TempDir()
	command(t, "truncate", "-s", "32M", image)
	command(t, "mkfs.exfat", "-c", "128K", image) // the default above 32 GB
	loop := strings.TrimSpace(command(t, "losetup", "-f", "--show", image))
	t.Cleanup(func() { _ = exec.Command("losetup", "-d", loop).Run() })
	command(t, "mount.exfat-fuse", loop, dst)
	t.Cleanup(func() { _ = kernel.Detach(dst) })
	r := newRigAt(t, t.TempDir(), dst)
	r.writeMany("docs", 300, "text")
	if s := r.run().Snapshot; s.Files < 100 || s.Files+int64(s.UnreadCount) != 300 {
		t.Errorf("%d files are backed up, and %d are not", s.Files, s.UnreadCount)
	}
}

func onExFAT(t *testing.T, hooks ...beneath.Hook) *rig {
	dst := t.TempDir()
	beneathtest.NewUSB(t, beneathtest.ExFAT).Plug(dst)
	return newRigAt(t, t.TempDir(), dst, hooks...)
}

func TestAKillOnExFATMislabelsNoVersion(t *testing.T) {
	var armed, dead bool
	r := onExFAT(t, func(op beneath.Op, path string) error {
		if dead = dead || armed && op == beneath.OpUnlink && strings.HasPrefix(path, plain.leavingDir); dead {
			return syscall.ENODEV
		}
		return nil
	})
	edit := func(text string) {
		r.write("container.hc", text)
		testkit.NoError(t, os.Chtimes(r.src+"/container.hc", r.now, time.Unix(1e9, 0)))
	}
	edit("one")
	r.runSafely()
	edit("two")
	scan := r.scan(ScanOptions{})
	armed = true
	if _, err := r.backup.Take(t.Context(), scan.State, scan, TakeOptions{}); err == nil {
		t.Fatal("not killed")
	}
	armed, dead = false, false
	r.now = r.now.AddDate(0, 2, 0)
	edit("six")
	r.run()
	wantEqual(t, "expired", r.expire(retention.Rule{Versions: 30 * 24 * time.Hour}), 1)
	r.wantUndamaged()
}

func TestARenameByCaseOnExFATSetsNothingAside(t *testing.T) {
	r := onExFAT(t)
	r.write("docs/a", "old")
	r.runSafely()
	testkit.NoError(t, os.Rename(r.src+"/docs", r.src+"/Docs"))
	r.write("Docs/a", "newer")
	r.runSafely()
}

func TestAPrivateDirectoryIsClosedBeforeItIsFilled(t *testing.T) {
	var exposed bool
	dst := t.TempDir()
	r := newRigAt(t, t.TempDir(), dst, func(beneath.Op, string) error {
		if _, err := os.Stat(dst + "/home/secret"); err == nil && testkit.Must(os.Stat(dst+"/home")).Mode()&0o005 != 0 {
			exposed = true
		}
		return nil
	})
	r.write("home/a", "public")
	r.runSafely()
	testkit.NoError(t, os.Chmod(r.src+"/home", 0o700))
	r.write("home/secret", "mode 644, behind a closed directory")
	if r.runSafely(); exposed {
		t.Error("everybody could read home/secret during the run")
	}
}

func TestNewFilesAreReadBackFromTheDisk(t *testing.T) {
	for name, size := range map[string]int{"small": 4096, "large": 1 << 20} {
		disk := beneathtest.NewDisk(t, "ext4", filepath.Join(t.TempDir(), "disk"))
		text := "first block" + strings.Repeat("x", size)
		r := newRigAt(t, t.TempDir(), disk.Dir, beneathtest.At(beneath.OpOpen, plain.incomingDir+"/*/*/*", 1, func(string) error {
			disk.ZeroBlock([]byte(text))
			return nil
		}))
		r.write(name, text)
		result, sent := r.runCounting()
		wantEqual(t, "sent", sent, name, name)
		wantClean(t, result)
	}
}
