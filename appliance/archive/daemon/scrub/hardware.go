package scrub

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
)

// hardware tells what the content roots lie on, as far as this process can see it.
func hardware(roots Roots, disks map[string]string) *pb.Hardware {
	h := &pb.Hardware{BootSha256: archive.BootDigest(), MachineSha256: archive.MachineDigest()}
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
