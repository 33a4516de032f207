package archive

import (
	"crypto/sha256"
	"fmt"
	"path"

	pb "signalbox/appliance/archive/archivepb"
)

// LinkID is the resource ID of a symbolic link at the top of a root. It differs from that of a folder of the same name, so a folder
// that a link has replaced is gone.
func LinkID(rootID, name string) string { return FolderID(rootID, name+"/") }

// IsLink reports a link that is listed as a tree.
func IsLink(s *pb.ResourceSummary) bool {
	r := s.GetResource()
	return s.GetFileCount() == 1 && s.GetLogicalBytes() == 0 &&
		r.GetResourceId() == LinkID(s.GetContentRootId(), path.Join(s.GetRelativeDir(), r.GetIdentity().GetDisplayName()))
}

// LinkProblem is what is said of a link that is not copied.
func LinkProblem(rootID, name string) string {
	return fmt.Sprintf("%s at the top of root %s is a symbolic link, which is not followed; to copy what it leads to, have that in a content root",
		name, rootID)
}

// StrayFingerprint stands in for that of a special file, and of a link that is not listed as a tree.
func StrayFingerprint(resourceID string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte("stray "+resourceID)))
}
