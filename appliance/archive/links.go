package archive

import (
	"google.golang.org/protobuf/encoding/protojson"

	pb "signalbox/appliance/archive/archivepb"
)

// MaxRootLinks is the most links of one root that are recorded. A list that has more was cut.
const MaxRootLinks = 100_000

// linkPartBytes is about the most that one query carries.
const linkPartBytes = 40 << 10

// LinkParts splits links into parts that each fit a query. There is always one, which may be empty.
func LinkParts(links []*pb.RootLink) (parts [][]*pb.RootLink) {
	first, size := 0, 0
	for i, l := range links {
		n := len(protojson.Format(l))
		if size > 0 && size+n > linkPartBytes {
			parts = append(parts, links[first:i])
			first, size = i, 0
		}
		size += n
	}
	return append(parts, links[first:])
}

// SameLink compares two links, whenever they were recorded.
func SameLink(a, b *pb.RootLink) bool {
	ours, theirs := a.GetOwnership(), b.GetOwnership()
	sameOwner := ours.GetUid() == theirs.GetUid() && ours.GetGid() == theirs.GetGid()
	sameTarget := a.GetSameAs() == b.GetSameAs() && a.GetLinkText() == b.GetLinkText()
	return a.GetPath() == b.GetPath() && sameTarget && sameOwner && a.GetMtime().AsTime().Equal(b.GetMtime().AsTime())
}
