package copies

import (
	"path"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// A torrent client knows only its own torrents. The server also sees those of the other clients on a machine, as far as their
// daemons spell the paths alike.

// PossibleClients are the other daemons that have a torrent client on the file system of a content root, or have not said yet.
func PossibleClients(tx store.Reader, daemonNo int64, rootID string) ([]*Machine, error) {
	return besideRoot(tx, daemonNo, rootID, func(_, theirs *pb.StorageEntry) bool { return theirs == nil || theirs.GetBackend() != nil })
}

// OtherClients are the other daemons whose torrent clients have a content root that overlaps one of this daemon.
func OtherClients(tx store.Reader, daemonNo int64, rootID string) ([]*Machine, error) {
	return besideRoot(tx, daemonNo, rootID, func(own, theirs *pb.StorageEntry) bool {
		return theirs.GetBackend() != nil && overlap(own.GetPath(), theirs.GetPath())
	})
}

// besideRoot lists the other daemons that have a fitting content root on the file system of this one.
func besideRoot(tx store.Reader, daemonNo int64, rootID string, fits func(own, theirs *pb.StorageEntry) bool) (others []*Machine, err error) {
	machines, err := selectMachines(tx)
	own := machineByNo(machines, daemonNo)
	if err != nil || own == nil {
		return nil, err
	}
	for _, m := range machines {
		if m != own && slices.ContainsFunc(m.hardware.GetRoots(), func(d *pb.RootDisk) bool {
			return sameFilesystem(own, rootID, m, d.GetRootId()) && fits(own.roots[rootID], m.roots[d.GetRootId()])
		}) {
			others = append(others, m)
		}
	}
	return others, nil
}

// HasDescribedRoots reports whether the server knows the daemon's roots, which it tells only when it is asked.
func (m *Machine) HasDescribedRoots() bool { return len(m.roots) > 0 }

// TorrentsAt lists the torrents of another daemon that were last seen at, in or around a place of this one.
func TorrentsAt(tx store.Reader, daemonNo int64, at *pb.Footprint, otherNo int64) ([]*pb.ResourceSummary, error) {
	machines, err := selectMachines(tx)
	own, other := machineByNo(machines, daemonNo), machineByNo(machines, otherNo)
	if err != nil || own == nil || other == nil {
		return nil, err
	}
	list, err := selectOwnTorrents(tx, otherNo)
	return slices.DeleteFunc(list, func(r *pb.ResourceSummary) bool { return !samePlace(own, at, other, r.GetFootprint()) }), err
}

func machineByNo(machines []*Machine, no int64) *Machine {
	if i := slices.IndexFunc(machines, func(m *Machine) bool { return m.No == no }); i >= 0 {
		return machines[i]
	}
	return nil
}

// sameFilesystem reports content roots of two daemons that lie on one file system of one machine.
func sameFilesystem(a *Machine, rootA string, b *Machine, rootB string) bool {
	x, y := diskOf(a.hardware, rootA), diskOf(b.hardware, rootB)
	boot, installation := a.hardware.GetBootSha256(), a.hardware.GetMachineSha256()
	switch {
	case x == nil || y == nil:
		return false
	case boot != "" && boot == b.hardware.GetBootSha256():
		return x.GetDevice() == y.GetDevice()
	}
	// One of them may not have connected since a reboot, which can renumber the devices.
	return !(a.Online && b.Online) && installation != "" && installation == b.hardware.GetMachineSha256()
}

// samePlace reports whether one of two footprints contains the other.
func samePlace(a *Machine, x *pb.Footprint, b *Machine, y *pb.Footprint) bool {
	return overlap(a.absolute(x), b.absolute(y)) && sameFilesystem(a, x.GetRootId(), b, y.GetRootId())
}

// absolute is "" if the path is not known.
func (m *Machine) absolute(f *pb.Footprint) string {
	root := m.roots[f.GetRootId()].GetPath()
	if root == "" {
		return ""
	}
	return path.Join(root, f.GetPath())
}

func overlap(a, b string) bool {
	if a == "" || b == "" {
		return false
	}
	a, b = strings.TrimSuffix(a, "/")+"/", strings.TrimSuffix(b, "/")+"/"
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}
