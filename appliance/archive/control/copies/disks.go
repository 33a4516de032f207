package copies

import (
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
