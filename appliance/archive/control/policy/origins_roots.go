package policy

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
)

// rootPair is a root of a target, by its ID, with a root that copies in it came from.
type rootPair struct {
	rootID string
	source copies.Location
}

func (n originNews) rootPair() rootPair {
	pair := rootPair{source: copies.Location{DaemonNo: n.original.DaemonNo}}
	pair.rootID, _ = n.copy.Dir()
	pair.source.Path, _ = n.original.Dir()
	return pair
}

// rootNews is what a target is to know of such a root.
type rootNews struct {
	rootPair
	message *pb.RootOrigin
	// isListed is false for a root that was measured after its last listing. It is not recorded then, since what has changed its time may
	// be a disaster that no listing shows yet.
	isListed bool
}

// sourceRoots are those of the present originals.
func (w *world) sourceRoots(origins []originNews) (list []rootNews) {
	for _, n := range origins {
		pair := n.rootPair()
		isListed := !w.measured[n.original.DaemonNo].After(w.listed[n.original.DaemonNo])
		if !n.present || slices.ContainsFunc(list, func(r rootNews) bool { return r.rootPair == pair }) {
			continue
		}
		root := w.rootAt(n.original)
		if root.GetDirectory() != nil {
			list = append(list, rootNews{pair, &pb.RootOrigin{RootId: pair.rootID, Daemon: n.daemon, SourceRootId: pair.source.Path,
				SourceRootMark: root.GetRootMark(), State: root.GetDirectory()}, isListed})
		}
	}
	return list
}

func (r *recordedOrigins) hasRoot(n rootNews) bool {
	return proto.Equal(r.roots[n.rootPair], n.message)
}
