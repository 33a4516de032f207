package scrub

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
)

// noteMounts says of each resource which file systems other than its root's it lies on. The report of the hardware cannot: it is
// sent once for each connection, and mounts come and go.
func noteMounts(roots Roots, list []*pb.ResourceSummary) error {
	for _, id := range roots.ContentRoots() {
		root, err := roots.Root(id)
		if err != nil {
			continue // its disk is away
		}
		points, err := root.ForeignMounts()
		if err != nil {
			return err
		}
		for i, m := range list {
			if m.GetContentRootId() != id {
				continue
			}
			if mounts := mountsOf(root, points, m); len(mounts)+len(m.Mounts) > 0 {
				list[i] = proto.CloneOf(m)
				list[i].Mounts = mounts
			}
		}
	}
	return nil
}

// mountsOf describes the innermost of the sorted mount points that encloses a resource, and those inside it. It touches no
// other, which might hang.
func mountsOf(root *beneath.Root, points []string, m *pb.ResourceSummary) (mounts []*pb.Mount) {
	top := cmp.Or(m.GetFootprint().GetPath(), path.Join(m.GetRelativeDir(), m.GetResource().GetIdentity().GetDisplayName()))
	for _, point := range points {
		switch {
		case strings.HasPrefix(top+"/", point+"/"):
			mounts = []*pb.Mount{{Path: point, Encloses: true}}
		case strings.HasPrefix(point, top+"/"):
			mounts = append(mounts, &pb.Mount{Path: point})
		}
	}
	for _, mount := range mounts {
		mount.Device, mount.Remote = root.MountedAt(mount.Path)
		mount.Drives = drivesOf(mount.Device)
	}
	if len(mounts) > valid.MaxResourceMounts { // the last one stands for the rest, as a disk of which nothing is known
		last := valid.MaxResourceMounts - 1
		mounts = append(slices.Clip(mounts[:last]), &pb.Mount{Path: mounts[last].Path, Remote: true})
	}
	return mounts
}
