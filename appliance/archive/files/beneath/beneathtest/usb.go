package beneathtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/kernel"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
)

// Format is how a USB disk is formatted, and how a desktop mounts it.
type Format struct {
	Name        string
	mkfs, mount []string
}

const desktop = "nodev,nosuid,uid=1000,gid=1000"

// The formats. FAT needs the kernel's driver.
var (
	Ext4  = Format{"ext4", []string{"mkfs.ext4", "-q", "-F"}, []string{"mount", "-t", "ext4", "-o", "nodev,nosuid"}}
	ExFAT = Format{"exFAT", []string{"mkfs.exfat"}, []string{"mount.exfat-fuse", "-o", desktop + ",umask=0022"}}
	NTFS  = Format{"NTFS", []string{"mkfs.ntfs", "-q", "-Q", "-F"}, []string{"ntfs-3g", "-o", desktop + ",windows_names"}}
	FAT   = Format{"FAT", []string{"mkfs.vfat"}, []string{"mount", "-t", "vfat", "-o", desktop + ",shortname=mixed,utf8=1,showexec,flush"}}

	Formats = []Format{Ext4, ExFAT, NTFS, FAT}
)

// USB is a disk that a test plugs in and out.
type USB struct {
	t      testing.TB
	format Format
	image  string
	dir    string   // where it is mounted; "": it is in the drawer
	loops  []string // the devices that it has had
}

// NewUSB formats a disk. It skips the test where a program is missing or the process may not mount.
func NewUSB(t testing.TB, f Format) *USB {
	t.Helper()
	needs.Root(t)
	u := &USB{t: t, format: f, image: format(t, 128<<20, f.mkfs[0], f.mkfs[1:]...)}
	t.Cleanup(func() {
		if u.dir != "" {
			_ = kernel.Detach(u.dir)
		}
		for _, loop := range u.loops {
			_ = exec.Command("losetup", "-d", loop).Run()
		}
	})
	return u
}

// Plug mounts the disk on dir, each time under another device number.
func (u *USB) Plug(dir string) {
	u.t.Helper()
	if len(u.loops) > 0 {
		u.awaitDriver()
	}
	out, err := exec.Command("losetup", "-f", "--show", u.image).Output()
	if err != nil {
		u.t.Skipf("needs a loop device: %v", err)
	}
	loop := strings.TrimSpace(string(out))
	u.loops = append(u.loops, loop)
	testkit.NoError(u.t, os.MkdirAll(dir, 0o755))
	args := slices.Concat(u.format.mount[1:], []string{loop, dir})
	if out, err := exec.Command(u.format.mount[0], args...).CombinedOutput(); err != nil {
		u.t.Skipf("needs to mount %s: %v: %s", u.format.Name, err, out)
	}
	u.dir = dir
}

// Unplug unmounts the disk as a user does, which fails the test if it stays busy.
func (u *USB) Unplug() {
	u.t.Helper()
	testkit.Eventually(u.t, "the disk is no longer busy", func() bool { return unix.Unmount(u.dir, 0) == nil })
	u.dir = ""
}

// Pull takes the disk away although it is busy.
func (u *USB) Pull() {
	u.t.Helper()
	testkit.NoError(u.t, kernel.Detach(u.dir))
	u.dir = ""
}

// awaitDriver returns when the driver has let go of the device: a FUSE driver still writes after the unmount.
func (u *USB) awaitDriver() {
	u.t.Helper()
	loop := u.loops[len(u.loops)-1]
	testkit.Eventually(u.t, "the driver ends", func() bool { return !isOpen(loop) && !isMounted(loop) })
}

// isMounted also sees a mount that is detached and still in use.
func isMounted(device string) bool {
	f, err := os.OpenFile(device, os.O_RDONLY|os.O_EXCL, 0)
	return err != nil || f.Close() != nil
}

// isOpen reports whether any process has the file open.
func isOpen(name string) bool {
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	return slices.ContainsFunc(descriptors, func(fd string) bool {
		target, _ := os.Readlink(fd)
		return target == name
	})
}
