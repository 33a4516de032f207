package copies

import (
	"path"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// A torrent client knows only its own torrents. The server also sees those of the other clients on a machine.

// PossibleClients are the other daemons on the machine that have a torrent client, or have not said yet.
func PossibleClients(tx store.Reader, daemonNo int64) (others []*Machine, err error) {
	machines, err := selectMachines(tx)
	own := machineByNo(machines, daemonNo)
	if err != nil || own == nil {
		return nil, err
	}
	for _, m := range machines {
		if !areNeighbors(own, m) {
			continue
		}
		isClient, err := m.hasClient(tx)
		if err != nil {
			return nil, err
		}
		if isClient || m.hasRoot(func(root *pb.StorageEntry) bool { return root == nil }) {
			others = append(others, m)
		}
	}
	return others, nil
}

// OtherClients are the other daemons on the machine that have a torrent client.
func OtherClients(tx store.Reader, daemonNo int64) (clients []*Machine, err error) {
	possible, err := PossibleClients(tx, daemonNo)
	for _, m := range possible {
		isClient, err := m.hasClient(tx)
		if err != nil {
			return nil, err
		}
		if isClient {
			clients = append(clients, m)
		}
	}
	return clients, err
}

// hasClient reports a daemon with a torrent client, whether or not that runs. A root names its client only while both work, so
// otherwise the root's error or the daemon's last list must tell.
func (m *Machine) hasClient(tx store.Reader) (bool, error) {
	namesClient := func(root *pb.StorageEntry) bool {
		return root.GetBackend() != nil || root.GetError().GetCode() == pb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE
	}
	switch {
	case m.hasRoot(namesClient):
		return true, nil
	case m.HasDescribedRoots() && !m.hasRoot(func(root *pb.StorageEntry) bool { return root.GetError() != nil }):
		return false, nil
	}
	torrent, listed, err := selectAnyTorrent(tx, m.No)
	return listed && (!m.HasDescribedRoots() || torrent.GetSeeding() != nil), err // only a client counts seeding
}

// hasRoot gives fits nil for a content root that is not described.
func (m *Machine) hasRoot(fits func(*pb.StorageEntry) bool) bool {
	return slices.ContainsFunc(m.hardware.GetRoots(), func(d *pb.RootDisk) bool { return fits(m.roots[d.GetRootId()]) })
}

// HasDescribedRoots reports whether the server knows the daemon's roots, which it tells only when it is asked.
func (m *Machine) HasDescribedRoots() bool { return len(m.roots) > 0 }

// Suspect is a torrent of another daemon that may have some files of this one.
type Suspect struct {
	*pb.ResourceSummary
	SamePlace bool // it was last seen at, in or around their path
	// OtherMount: one of the two is behind a pool or a network mount, where the same file has another inode.
	OtherMount bool
}

// Suspects lists the torrents of another daemon that are at a place of this one, or resemble what is there.
func Suspects(tx store.Reader, daemonNo int64, at *pb.Footprint, otherNo int64, resembles func(*pb.ResourceSummary) bool) (list []Suspect, err error) {
	machines, err := selectMachines(tx)
	own, other := machineByNo(machines, daemonNo), machineByNo(machines, otherNo)
	if err != nil || own == nil || other == nil {
		return nil, err
	}
	torrents, err := selectOwnTorrents(tx, otherNo)
	ours := diskOf(own.hardware, at.GetRootId())
	for _, r := range torrents {
		theirs := diskOf(other.hardware, r.GetContentRootId())
		s := Suspect{ResourceSummary: r, SamePlace: samePlace(own, at, other, r.GetFootprint())}
		s.OtherMount = ours.GetDevice() != theirs.GetDevice() && (ours.GetRemote() || theirs.GetRemote())
		if s.SamePlace || resembles(r) {
			list = append(list, s)
		}
	}
	return list, err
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
	switch {
	case x == nil || y == nil:
		return false
	case sameBoot(a, b):
		return x.GetDevice() == y.GetDevice()
	}
	return mayHaveRebooted(a, b) // which can renumber the devices
}

// areNeighbors reports two daemons on one machine.
func areNeighbors(a, b *Machine) bool { return a != b && (sameBoot(a, b) || mayHaveRebooted(a, b)) }

func sameBoot(a, b *Machine) bool {
	boot := a.hardware.GetBootSha256()
	return boot != "" && boot == b.hardware.GetBootSha256()
}

// mayHaveRebooted reports daemons of one installation, of which one may not have connected since a reboot.
func mayHaveRebooted(a, b *Machine) bool {
	installation := a.hardware.GetMachineSha256()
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
