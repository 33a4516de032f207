package valid

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/xattr"
)

// symlink checks where a SYMLINK leads: to a path inside the content, or wherever its text says.
func (c *checker) symlink(kind pb.FileKind, target, text string) {
	if kind != pb.FileKind_FILE_KIND_SYMLINK {
		c.must(target == "", "symlink_target", "must be set for SYMLINK only")
		c.must(text == "", "link_text", "must be set for SYMLINK only")
		return
	}
	if text != "" {
		c.pathRule("link_text", pathrule.CheckLinkText(text))
	}
	if target != "" || text == "" {
		c.spelled("symlink_target", target)
	}
}

func (c *checker) mode(field string, mode uint32) {
	c.must(mode <= 0o7777, field, "must be at most 07777")
}

func (c *checker) ownership(m *pb.Ownership) {
	c.mode("mode", m.Mode)
	_, ok := xattr.Decode(m.Xattrs)
	c.must(ok, "xattrs", "must be names of 1 to 255 bytes, each with a value of at most 65536")
}

func (c *checker) publishing(m *pb.Publishing) {
	c.mode("file_mode", m.FileMode)
	c.mode("directory_mode", m.DirectoryMode)
	c.must(len(m.Gids) <= MaxGroups, "gids", "must have at most "+itoa(MaxGroups)+" elements")
	c.fileTime("first_mtime", m.FirstMtime)
	c.fileTime("last_mtime", m.LastMtime)
}

func (c *checker) treePlan(m *pb.TreePlan, extends bool) {
	c.hashOrEmpty("source_shape_revision", m.SourceShapeRevision)
	c.hashOrEmpty("kept_directories_sha256", m.KeptDirectoriesSha256)
	optional(c, "refresh", m.Refresh, func(c *checker, r *pb.Refresh) { c.refresh(r, extends) })
	optional(c, "ignored_directories", m.IgnoredDirectories, (*checker).indices)
}

func (c *checker) refresh(m *pb.Refresh, extends bool) {
	c.size("resource_id", m.ResourceId, 1, MaxResourceID)
	c.hash("content_revision", m.ContentRevision)
	if len(m.Mends) == 0 && !extends || m.ShapeRevision != "" {
		c.hash("shape_revision", m.ShapeRevision)
	}
	c.findings("mends", m.Mends)
	for _, id := range m.Undoes {
		c.uuid("undoes", id)
	}
	optional(c, "retired", m.Retired, (*checker).indices)
	optional(c, "in_place", m.InPlace, (*checker).indices)
}

func (c *checker) manifestDirectory(m *pb.ManifestDirectory) {
	c.spelled("path", m.Path)
	required(c, "ownership", m.Ownership, (*checker).ownership)
	c.fileTime("mtime", m.Mtime)
}
