package copies

import (
	"fmt"
	"slices"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// DaemonRoot is a content root of a daemon.
type DaemonRoot struct {
	Daemon uuid.UUID
	Root   string
}

// SameDisk says whether copies in two roots would share a disk. reported is false until both daemons have described those roots.
func SameDisk(tx store.Reader, a, b DaemonRoot) (same Sharing, reported bool, err error) {
	machines, err := selectMachines(tx)
	if err != nil {
		return Unknown, false, err
	}
	x, y := emptyCopy(machines, a), emptyCopy(machines, b)
	if x == nil || y == nil {
		return Unknown, false, nil
	}
	return sameDisk(x, y), true, nil
}

// emptyCopy stands for any copy in a root; nil if its disk is not described.
func emptyCopy(machines []*Machine, at DaemonRoot) *Copy {
	for _, m := range machines {
		if m.ID == at.Daemon && diskOf(m.hardware, at.Root) != nil {
			return &Copy{DaemonNo: m.No, DaemonID: m.ID, Online: m.Online, Summary: &pb.ResourceSummary{ContentRootId: at.Root},
				hardware: m.hardware, apartFrom: m.apartFrom[at.Root]}
		}
	}
	return nil
}

// sameDisk compares what two copies lie on. They are apart only if each file system of one is apart from each of the other.
func sameDisk(a, b *Copy) Sharing {
	rootA, rootB := a.Summary.GetContentRootId(), b.Summary.GetContentRootId()
	if a.DaemonNo == b.DaemonNo && rootA == rootB && rootA != "" {
		return Yes
	}
	same := No
	for _, x := range a.fileSystems() {
		for _, y := range b.fileSystems() {
			switch sameFileSystemDisk(a, b, x, y) {
			case Yes:
				return Yes
			case Unknown:
				same = Unknown
			}
		}
	}
	return same
}

// fileSystem is one that a copy has files on.
type fileSystem struct {
	disk      *pb.RootDisk // nil: not reported
	belowRoot bool         // it is mounted below the root, so what the operator says of the root's disk is not about it
}

func (x *Copy) fileSystems() (list []fileSystem) {
	mounts := x.Summary.GetMounts()
	if !slices.ContainsFunc(mounts, (*pb.Mount).GetEncloses) {
		list = append(list, fileSystem{disk: diskOf(x.hardware, x.Summary.GetContentRootId())})
	}
	for _, m := range mounts {
		list = append(list, fileSystem{disk: &pb.RootDisk{Device: m.GetDevice(), Drives: m.GetDrives(), Remote: m.GetRemote()}, belowRoot: true})
	}
	return list
}

// sameFileSystemDisk lets the operator's names for two roots decide, unless the daemons see one disk.
func sameFileSystemDisk(a, b *Copy, x, y fileSystem) Sharing {
	seen := seenDisk(a, b, x.disk, y.disk)
	named := x.disk.GetName() != "" && y.disk.GetName() != ""
	switch {
	case seen == Yes, x.belowRoot, y.belowRoot:
		return seen
	case named && x.disk.GetName() == y.disk.GetName():
		return Yes
	case named, a.declaredApart(b), b.declaredApart(a):
		return No
	}
	return seen
}

// unknownDiskText says that two copies may share a disk, and what would tell.
func unknownDiskText(a, b *Copy) string {
	text := fmt.Sprintf("whether %s and %s share a disk is unknown", a.Daemon, b.Daemon)
	for _, x := range []*Copy{a, b} {
		if mounts := x.Summary.GetMounts(); len(mounts) > 0 {
			return fmt.Sprintf("%s: at %s it lies on another mount (%s) than its root", text, x.Daemon, mounts[0].GetPath())
		}
	}
	return text + " (root.disk in their configurations can say)"
}

func (x *Copy) declaredApart(other *Copy) bool {
	return x.apartFrom != uuid.Nil && x.apartFrom == other.DaemonID
}

// seenDisk goes by what the daemons can see. A remote file system may be the other machine's own disk, and two starts of one
// installation may be one machine or two that were cloned.
func seenDisk(a, b *Copy, x, y *pb.RootDisk) Sharing {
	bootA, bootB := a.hardware.GetBootSha256(), b.hardware.GetBootSha256()
	machineA, machineB := a.hardware.GetMachineSha256(), b.hardware.GetMachineSha256()
	switch {
	case x == nil || y == nil || bootA == "" || bootB == "":
	case bootA == bootB:
		if x.GetDevice() == y.GetDevice() || slices.ContainsFunc(x.GetDrives(), func(d string) bool { return slices.Contains(y.GetDrives(), d) }) {
			return Yes
		}
		if len(x.GetDrives()) > 0 && len(y.GetDrives()) > 0 {
			return No
		}
	case x.GetRemote() || y.GetRemote():
	case a.Online && b.Online: // two kernels that run at the same time
		return No
	case machineA != "" && machineB != "" && machineA != machineB:
		return No
	}
	return Unknown
}

func diskOf(h *pb.Hardware, root string) *pb.RootDisk {
	for _, d := range h.GetRoots() {
		if d.GetRootId() == root {
			return d
		}
	}
	return nil
}
