package valid

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// MaxSharedRuns bounds the runs of shared files of all members of a group, so that they fit the smallest envelope.
const MaxSharedRuns = 200

func (c *checker) fileGroup(m *pb.FileGroup) {
	c.members("members", m.Members)
	c.sizes("outsiders", m.Outsiders, 1, MaxResourceID)
	optional(c, "linked_inside", m.LinkedInside, (*checker).indices)
}

func (c *checker) members(field string, list []*pb.GroupMember) {
	c.must(len(list) <= archive.MaxGroupMembers, field, "must have at most "+itoa(archive.MaxGroupMembers)+" elements")
	each(c, field, list, (*checker).groupMember)
}

func (c *checker) groupMember(m *pb.GroupMember) {
	c.size("resource_id", m.ResourceId, 1, MaxResourceID)
	c.size("name", m.Name, 0, MaxDetailValue)
	each(c, "files", m.Files, (*checker).sharedFiles)
	var files uint64
	for _, run := range m.Files {
		files += uint64(run.GetCount())
	}
	c.must(files <= MaxFilesPerTree, "files", "must cover at most "+itoa(MaxFilesPerTree)+" files")
}

func (c *checker) sharedFiles(m *pb.SharedFiles) {
	c.must(m.Count > 0, "count", "must be above 0")
}
