package scrub

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/input"
)

// hardware tells what the content roots lie on, as far as this process can see it.
func hardware(roots Roots, disks map[string]string) *pb.Hardware {
	h := &pb.Hardware{BootSha256: digestOf("/proc/sys/kernel/random/boot_id"), MachineSha256: digestOf("/etc/machine-id")}
	for _, id := range roots.ContentRoots() {
		root, err := roots.Root(id)
		if err != nil || len(h.Roots) == valid.MaxReports {
			continue
		}
		d := &pb.RootDisk{RootId: id, Name: disks[id], Remote: root.Remote()}
		d.Device, _ = root.Identity()
		d.Drives = drivesOf(d.Device)
		h.Roots = append(h.Roots, d)
	}
	return h
}

// drivesOf names the drives below a file system; nil if they are not known.
func drivesOf(device uint64) []string {
	names, known := drives(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(device), unix.Minor(device)))
	if !known || len(names) > valid.MaxDrives {
		return nil
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// digestOf hides an identifier that is not to leave the machine; "" if there is none.
func digestOf(file string) string {
	b, err := input.ReadBytes(file, 256)
	if b = bytes.TrimSpace(b); err != nil || len(b) < 32 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(append([]byte("signalbox hardware "), b...)))
}

// drives follows a block device in sysfs through partitions, RAID, LVM and encryption to the drives at the bottom.
func drives(device string) (names []string, known bool) {
	dir, err := filepath.EvalSymlinks(device)
	if err != nil {
		return nil, false
	}
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		dir = filepath.Dir(dir)
	}
	below, _ := os.ReadDir(filepath.Join(dir, "slaves")) // a drive has none
	if len(below) == 0 {
		// A loop device or a volume of a pool lies on drives that sysfs does not name.
		name := filepath.Base(dir)
		return []string{name}, !strings.Contains(dir, "/virtual/block/") && len(name) <= 64
	}
	for _, e := range below {
		more, known := drives(filepath.Join(dir, "slaves", e.Name()))
		if !known {
			return nil, false
		}
		names = append(names, more...)
	}
	return names, true
}
