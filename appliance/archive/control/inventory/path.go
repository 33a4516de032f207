package inventory

import (
	"path"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
)

// HasPath reports whether a text names a resource by the end of its path, ROOT/DIR/NAME, or as CATEGORY/NAME. That tells equal
// names apart.
func HasPath(s *pb.ResourceSummary, text string) bool {
	return strings.Contains(text, "/") && (s.GetCategory() != "" && text == s.GetCategory()+"/"+NameOf(s) ||
		strings.HasSuffix(path.Join("/", s.GetContentRootId(), s.GetRelativeDir(), NameOf(s)), "/"+text))
}
