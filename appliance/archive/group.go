package archive

import (
	"iter"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
)

// MaxGroupMembers is how many members of a group a message lists.
const MaxGroupMembers = 100

// AddShared notes that the member has the file of an index as its own file theirs. Indices must be added in ascending order.
func AddShared(m *pb.GroupMember, index, theirs uint32) {
	if n := len(m.Files); n > 0 {
		if last := m.Files[n-1]; last.First+last.Count == index && last.MemberFirst+last.Count == theirs {
			last.Count++
			return
		}
	}
	m.Files = append(m.Files, &pb.SharedFiles{First: index, MemberFirst: theirs, Count: 1})
}

// Shared yields the index of each shared file, and its index in the member.
func Shared(m *pb.GroupMember) iter.Seq2[uint32, uint32] {
	return func(yield func(index, theirs uint32) bool) {
		for _, run := range m.GetFiles() {
			for i := range run.GetCount() {
				if !yield(run.GetFirst()+i, run.GetMemberFirst()+i) {
					return
				}
			}
		}
	}
}

// FindMember returns nil if the resource is not in the list.
func FindMember(list []*pb.GroupMember, resourceID string) *pb.GroupMember {
	if i := slices.IndexFunc(list, func(m *pb.GroupMember) bool { return m.GetResourceId() == resourceID }); i >= 0 {
		return list[i]
	}
	return nil
}

// GroupReservation is the destination that a transfer reserves for each member of its group, so that members arrive one after
// the other. A real destination begins with the ID of a root, never with a slash.
func GroupReservation(resourceID string) string { return "/" + resourceID }
