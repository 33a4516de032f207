package valid

import pb "signalbox/appliance/archive/archivepb"

func (c *checker) versionList(m *pb.VersionList) {
	each(c, "entries", m.Entries, (*checker).fileVersion)
}

func (c *checker) fileVersion(m *pb.FileVersion) {
	c.spelled("path", m.Path)
	c.uuid("job_id", m.JobId)
	c.must(m.RetiredAt != nil, "retired_at", "is required")
	c.fileTime("retired_at", m.RetiredAt)
	c.fileTime("mtime", m.Mtime)
}

func (c *checker) expireVersions(m *pb.ExpireVersions) {
	c.size("resource_id", m.ResourceId, 1, MaxResourceID)
	c.hash("tree_fingerprint", m.TreeFingerprint)
	c.must(m.ReplacedBefore != nil, "replaced_before", "is required")
	c.fileTime("replaced_before", m.ReplacedBefore)
	c.fileTime("deleted_before", m.DeletedBefore)
}

func (c *checker) trashRequest(m *pb.TrashRequest) {
	c.size("resource_id", m.ResourceId, 1, MaxResourceID)
	c.uuid("trash_id", m.TrashId)
}
