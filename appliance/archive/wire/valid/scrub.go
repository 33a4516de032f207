package valid

import pb "signalbox/appliance/archive/archivepb"

// Sizes of archive 11.
const (
	MaxReports  = 200
	MaxFindings = 200
	MaxLinks    = 10
	MaxDrives   = 64
	MaxDiskName = 64
	// MaxScrubAge is the longest time between two readings that control may ask for.
	MaxScrubAge = 3650 * day
)

func (c *checker) copyReports(m *pb.CopyReports) {
	c.must(m.Sequence >= 1, "sequence", "must be at least 1")
	c.must(len(m.Copies) <= MaxReports, "copies", "must have at most "+itoa(MaxReports)+" elements")
	each(c, "copies", m.Copies, (*checker).copyReport)
	optional(c, "hardware", m.Hardware, (*checker).hardware)
}

func (c *checker) copyReportsAck(m *pb.CopyReportsAck) {
	c.must(m.Sequence >= 1, "sequence", "must be at least 1")
	c.duration("scrub_age", m.ScrubAge, MaxScrubAge)
	c.counter("scrub_rate", m.ScrubRate)
	c.size("scrub_hours", m.ScrubHours, 0, MaxDetailValue)
}

func (c *checker) copyReport(m *pb.CopyReport) {
	required(c, "resource", m.Resource, (*checker).resource)
	c.time("read_at", m.ReadAt)
	c.time("ended_at", m.EndedAt)
	c.must(m.DoneBytes <= m.TotalBytes, "done_bytes", "must be at most total_bytes")
	c.findings("findings", m.Findings)
	c.must(uint64(len(m.Findings)) <= uint64(m.RottenCount)+uint64(m.EditedCount), "findings", "must be no more than are counted")
	c.size("problem", m.Problem, 0, MaxDetailValue)
}

func (c *checker) findings(field string, list []*pb.FileFinding) {
	c.must(len(list) <= MaxFindings, field, "must have at most "+itoa(MaxFindings)+" elements")
	each(c, field, list, (*checker).fileFinding)
}

func (c *checker) fileFinding(m *pb.FileFinding) {
	c.spelled("path", m.Path)
	chosen(c, "kind", m.Kind, pb.FindingKind_name)
	c.hashOrEmpty("sha256", m.Sha256)
	c.size("found_state", m.FoundState, 0, 64)
	c.hashOrEmpty("found_sha256", m.FoundSha256)
	c.must(len(m.Links) <= MaxLinks, "links", "must have at most "+itoa(MaxLinks)+" elements")
	c.sizes("links", m.Links, 1, MaxDetailValue)
}

func (c *checker) hardware(m *pb.Hardware) {
	c.hashOrEmpty("boot_sha256", m.BootSha256)
	c.hashOrEmpty("machine_sha256", m.MachineSha256)
	c.must(len(m.Roots) <= MaxReports, "roots", "must have at most "+itoa(MaxReports)+" elements")
	each(c, "roots", m.Roots, (*checker).rootDisk)
}

func (c *checker) rootDisk(m *pb.RootDisk) {
	c.must(m.RootId != "", "root_id", "is required")
	c.must(len(m.Drives) <= MaxDrives, "drives", "must have at most "+itoa(MaxDrives)+" elements")
	c.sizes("drives", m.Drives, 1, 64)
	c.size("name", m.Name, 0, MaxDiskName)
}

func (c *checker) scrubCopies(m *pb.ScrubCopies) {
	c.must(len(m.ResourceIds) >= 1 && len(m.ResourceIds) <= MaxQueryResources, "resource_ids", "must have 1 to "+itoa(MaxQueryResources)+" elements")
	c.sizes("resource_ids", m.ResourceIds, 1, MaxResourceID)
	c.must(len(m.ResourceIds) == 1 || m.AcceptCount == 0, "resource_ids", "must have one element with accept_count")
}
