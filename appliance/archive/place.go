package archive

import (
	"path"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

// SharesPlace reports whether r uses files of the tree that lies in dir of the root by their very names, and not by hard links
// elsewhere: an older daemon's shared_with lists both.
func SharesPlace(r *pb.ResourceSummary, tree *pb.ContentTree, rootID, dir string) bool {
	a := path.Join(r.GetRelativeDir(), r.GetResource().GetIdentity().GetDisplayName()) + "/"
	b := path.Join(dir, tree.GetResource().GetIdentity().GetDisplayName()) + "/"
	return r.GetContentRootId() == rootID && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a)) &&
		slices.Contains(tree.GetSharedWith(), r.GetResource().GetResourceId())
}
