package valid

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Sizes of archive 5.1.
const (
	MaxQueryResources = 1000
	MaxPageSize       = 10_000
	MaxPageToken      = 256
	MaxFilesBeside    = 10
	MaxNote           = 256
	MaxGroups         = 256
	MaxUnhashed       = 1000
	MaxMarks          = 8
)

// FileEntry checks one file of a resource (archive 2.10).
func FileEntry(m *pb.FileEntry) error { return run(m, (*checker).file) }

func (c *checker) file(m *pb.FileEntry) {
	c.spelled("path", m.Path)
	chosen(c, "kind", m.Kind, pb.FileKind_name)
	c.must(m.CompletedBytes <= m.LogicalBytes, "completed_bytes", "must be at most logical_bytes")
	c.must(m.Padding == (m.Kind == pb.FileKind_FILE_KIND_PADDING), "padding", "must be true for PADDING only")
	c.must(!m.Selected || !m.Padding, "selected", "must be false for padding")
	c.fileTime("mtime", m.Mtime)
	c.must(m.FirstPiece <= m.LastPiece, "last_piece", "must be at least first_piece")
	c.hashOrEmpty("pieces_root", m.PiecesRoot)
	c.symlink(m.Kind, m.SymlinkTarget, m.LinkText)
	c.hashOrEmpty("sha256", m.Sha256)
	optional(c, "ownership", m.Ownership, (*checker).ownership)
	c.hexOrEmpty("acl_digest", m.AclDigest, 16)
	c.must(len(m.XattrDigests)%16 == 0 && isHex(m.XattrDigests, len(m.XattrDigests)), "xattr_digests", "must be 16 lowercase hex digits for each attribute")
	c.size("note", m.Note, 0, MaxNote)
	known(c, "present", m.Present, pb.DiskPresence_name)
	c.hash("content_revision", m.ContentRevision)
}

// ContentTree checks a tree. The files of a whole tree have indices in ascending order.
func ContentTree(m *pb.ContentTree) error { return run(m, (*checker).tree) }

func (c *checker) tree(m *pb.ContentTree) {
	required(c, "resource", m.Resource, (*checker).resource)
	c.hash("content_revision", m.ContentRevision)
	optional(c, "torrent", m.Torrent, (*checker).torrent)
	c.hashOrEmpty("entries_sha256", m.EntriesSha256)
	c.must(len(m.Files) <= MaxFilesPerTree, "files", "must have at most "+itoa(MaxFilesPerTree)+" elements")
	c.files(m.Files, m.ContentRevision)
	optional(c, "partfile", m.Partfile, (*checker).partfile)
	known(c, "backend_state", m.BackendState, pb.BackendState_name)
	c.sizes("shared_with", m.SharedWith, 1, MaxResourceID)
	c.must(len(m.FilesBeside) <= MaxFilesBeside, "files_beside", "must have at most "+itoa(MaxFilesBeside)+" elements")
	c.sizes("files_beside", m.FilesBeside, 1, MaxDetailValue)
	if m.TouchedLast != "" {
		c.spelled("touched_last", m.TouchedLast)
	}
	c.hashOrEmpty("shape_revision", m.ShapeRevision)
	optional(c, "group", m.Group, (*checker).fileGroup)
}

// files checks the files of one revision.
func (c *checker) files(list []*pb.FileEntry, revision string) {
	each(c, "files", list, (*checker).file)
	for i, f := range list {
		if c.err != nil {
			return
		}
		if f.ContentRevision != revision {
			c.fail("files["+itoa(i)+"].content_revision", "must be that of the tree")
		} else if i > 0 && f.Index <= list[i-1].Index {
			c.fail("files["+itoa(i)+"].index", "must be above the one before")
		}
	}
}

// TorrentFacts checks facts of a torrent.
func TorrentFacts(m *pb.TorrentFacts) error { return run(m, (*checker).torrent) }

func (c *checker) torrent(m *pb.TorrentFacts) {
	c.must(m.MetaVersion == 1 || m.MetaVersion == 2, "meta_version", "must be 1 or 2")
	c.must(m.PieceBytes > 0, "piece_bytes", "must be above 0")
}

// PartfileFacts checks facts of a partfile.
func PartfileFacts(m *pb.PartfileFacts) error { return run(m, (*checker).partfile) }

func (c *checker) partfile(m *pb.PartfileFacts) {
	c.must(m.PiecesStored <= m.PieceCount, "pieces_stored", "must be at most piece_count")
}

// ResourceSummary checks one resource of a list.
func ResourceSummary(m *pb.ResourceSummary) error { return run(m, (*checker).summary) }

func (c *checker) summary(m *pb.ResourceSummary) {
	required(c, "resource", m.Resource, (*checker).resource)
	c.hashOrEmpty("content_revision", m.ContentRevision)
	known(c, "backend_state", m.BackendState, pb.BackendState_name)
	c.pathOrEmpty("relative_dir", m.RelativeDir)
	c.fileTime("added_at", m.AddedAt)
	c.size("problem", m.Problem, 0, MaxDetailValue)
	optional(c, "share_limits", m.ShareLimits, (*checker).shareLimits)
	optional(c, "seeding", m.Seeding, (*checker).seeding)
	known(c, "read_state", m.ReadState, pb.ReadState_name)
	if m.ChangedPath != "" {
		c.spelled("changed_path", m.ChangedPath)
	}
	c.time("newest_mtime", m.NewestMtime)
	c.sizes("group_members", m.GroupMembers, 1, MaxResourceID)
	c.must(len(m.Trackers) <= archive.MaxTrackers, "trackers", "must have at most "+itoa(archive.MaxTrackers)+" elements")
	c.sizes("trackers", m.Trackers, 1, archive.MaxHostBytes)
	known(c, "privacy", m.Privacy, pb.Privacy_name)
	optional(c, "selection", m.Selection, (*checker).indices)
	optional(c, "footprint", m.Footprint, (*checker).footprint)
	c.must(len(m.Mounts) <= MaxResourceMounts, "mounts", "must have at most "+itoa(MaxResourceMounts)+" elements")
	each(c, "mounts", m.Mounts, (*checker).mount)
}

// MaxResourceMounts is how many mounts the summary of a resource can name.
const MaxResourceMounts = 16

func (c *checker) mount(m *pb.Mount) {
	c.spelled("path", m.Path)
	c.must(len(m.Drives) <= MaxDrives, "drives", "must have at most "+itoa(MaxDrives)+" elements")
	c.sizes("drives", m.Drives, 1, 64)
}

func (c *checker) footprint(m *pb.Footprint) {
	c.must(m.RootId != "", "root_id", "is required")
	c.spelled("path", m.Path)
	c.must(len(m.Marks) <= MaxMarks, "marks", "must have at most "+itoa(MaxMarks)+" elements")
}

// StorageEntry checks one root.
func StorageEntry(m *pb.StorageEntry) error { return run(m, (*checker).storage) }

func (c *checker) storage(m *pb.StorageEntry) {
	c.must(m.RootId != "", "root_id", "is required")
	chosen(c, "root_kind", m.RootKind, pb.RootKind_name)
	c.size("path", m.Path, 0, 4096)
	optional(c, "publishing", m.Publishing, (*checker).publishing)
	optional(c, "backend", m.Backend, (*checker).traits)
	optional(c, "error", m.Error, (*checker).detail)
}

// InventoryQuery checks a query (archive 5.1).
func InventoryQuery(m *pb.InventoryQuery) error { return run(m, (*checker).inventoryQuery) }

func (c *checker) inventoryQuery(m *pb.InventoryQuery) {
	tree := m.Scope == pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE
	c.uuid("query_id", m.QueryId)
	chosen(c, "scope", m.Scope, pb.InventoryScope_name)
	chosen(c, "purpose", m.Purpose, pb.InventoryPurpose_name)
	if tree {
		c.must(len(m.ResourceIds) == 1, "resource_ids", "must have exactly 1 element for CONTENT_TREE")
	}
	c.must(len(m.ResourceIds) <= MaxQueryResources, "resource_ids", "must have at most "+itoa(MaxQueryResources)+" elements")
	c.sizes("resource_ids", m.ResourceIds, 1, MaxResourceID)

	c.must(m.Filter == nil || m.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, "filter", "must be set for RESOURCES only")
	optional(c, "filter", m.Filter, (*checker).filter)
	c.must(m.PageSize >= 1 && m.PageSize <= MaxPageSize, "page_size", "must be 1 to "+itoa(MaxPageSize))
	c.size("page_token", m.PageToken, 0, MaxPageToken)
	c.must(m.ExpectedContentRevision == "" || tree, "expected_content_revision", "must be set for CONTENT_TREE only")
	c.hashOrEmpty("expected_content_revision", m.ExpectedContentRevision)
	c.must(len(m.Footprints) == 0 || len(m.Footprints) == len(m.ResourceIds), "footprints", "must be empty or have one element for each resource")
	each(c, "footprints", m.Footprints, (*checker).footprint)
	c.must(m.CreateRoot == nil || m.Scope == pb.InventoryScope_INVENTORY_SCOPE_STORAGE, "create_root", "must be set for STORAGE only")
	optional(c, "create_root", m.CreateRoot, (*checker).rootRequest)
	sharing := m.Scope == pb.InventoryScope_INVENTORY_SCOPE_SHARING
	c.must(!sharing || m.Search != nil || len(m.ResourceIds) == 1, "resource_ids", "must have exactly one element for SHARING without search")
	c.must(m.Search == nil || sharing, "search", "must be set for SHARING only")
	optional(c, "search", m.Search, (*checker).fileSearch)
}

func (c *checker) rootRequest(m *pb.RootRequest) {
	c.size("root_id", m.RootId, 1, 63)
	c.size("machine", m.Machine, 1, 255)
	c.size("directory", m.Directory, 1, 255)
}

// ResourceFilter checks a filter.
func ResourceFilter(m *pb.ResourceFilter) error { return run(m, (*checker).filter) }

func (c *checker) filter(m *pb.ResourceFilter) {
	chosenAll(c, "states", m.States, pb.BackendState_name)
	optional(c, "identity", m.Identity, (*checker).identity)
}

// InventoryChunk checks one chunk (archive 5.1) as far as it can be alone: its scope and place in the stream are
// the receiver's to check.
func InventoryChunk(m *pb.InventoryChunk) error { return run(m, (*checker).chunk) }

func (c *checker) chunk(m *pb.InventoryChunk) {
	c.uuid("query_id", m.QueryId)
	c.uuid("command_id", m.CommandId)
	c.uuid("snapshot_id", m.SnapshotId)
	c.counter("revision", m.Revision)
	c.must(m.LastChunk || m.EntriesTotal == 0, "entries_total", "must be on the last chunk only")
	c.must(m.LastChunk || m.NextPageToken == "", "next_page_token", "must be on the last chunk only")
	c.size("next_page_token", m.NextPageToken, 0, MaxPageToken)
	c.must(m.Unhashed == nil || m.LastChunk && m.NextPageToken == "", "unhashed", "must be on the last chunk of the last page only")
	optional(c, "unhashed", m.Unhashed, (*checker).unhashed)
	c.must(len(m.Traces) == 0 || m.LastChunk && m.NextPageToken == "", "traces", "must be on the last chunk of the last page only")
	each(c, "traces", m.Traces, func(*checker, *pb.Trace) {})
	if m.Error != nil {
		c.must(m.LastChunk, "error", "must be on the last chunk only")
		c.must(m.Content == nil, "error", "must come without entries")
		optional(c, "error", m.Error, (*checker).detail)
		return
	}
	switch l := m.Content.(type) {
	case *pb.InventoryChunk_Resources:
		required(c, "resources", l.Resources, (*checker).resourceList)
	case *pb.InventoryChunk_ContentTree:
		required(c, "content_tree", l.ContentTree, (*checker).treePart)
		header := l.ContentTree.GetHeader() != nil
		c.must(header == (m.ChunkIndex == 0), "content_tree.header", "must be in chunk 0 only, and there")
	case *pb.InventoryChunk_Jobs:
		required(c, "jobs", l.Jobs, (*checker).cursorList)
	case *pb.InventoryChunk_Sharing:
		required(c, "sharing", l.Sharing, (*checker).sharing)
	case *pb.InventoryChunk_Routes:
		required(c, "routes", l.Routes, (*checker).routeList)
	case *pb.InventoryChunk_Storage:
		required(c, "storage", l.Storage, (*checker).storageList)
	default:
		c.must(m.LastChunk, "content", "is required unless the chunk is the last")
	}
}

func (c *checker) unhashed(m *pb.Unhashed) {
	c.must(m.Count >= 1, "count", "must be at least 1")
	c.must(len(m.Resources) <= int(min(m.Count, MaxUnhashed)), "resources", "must have at most count, and at most "+itoa(MaxUnhashed)+" elements")
	each(c, "resources", m.Resources, (*checker).unhashedResource)
}

func (c *checker) unhashedResource(m *pb.UnhashedResource) {
	c.size("resource_id", m.ResourceId, 1, MaxResourceID)
	c.size("name", m.Name, 0, MaxDetailValue)
	c.pathOrEmpty("relative_dir", m.RelativeDir)
}

// ResourceList checks a list.
func ResourceList(m *pb.ResourceList) error { return run(m, (*checker).resourceList) }

func (c *checker) resourceList(m *pb.ResourceList) {
	each(c, "entries", m.Entries, (*checker).summary)
}

// ContentTreePart checks a part of a tree.
func ContentTreePart(m *pb.ContentTreePart) error { return run(m, (*checker).treePart) }

func (c *checker) treePart(m *pb.ContentTreePart) {
	c.hash("content_revision", m.ContentRevision)
	if h := m.Header; h != nil {
		optional(c, "header", h, (*checker).tree)
		c.must(len(h.Files) == 0, "header.files", "must be empty")
		c.must(h.ContentRevision == m.ContentRevision, "header.content_revision", "must be that of the part")
	}
	c.files(m.Files, m.ContentRevision)
}

// JobCursorList checks a list.
func JobCursorList(m *pb.JobCursorList) error { return run(m, (*checker).cursorList) }

func (c *checker) cursorList(m *pb.JobCursorList) { each(c, "entries", m.Entries, (*checker).cursor) }

// RouteSnapshotList checks a list.
func RouteSnapshotList(m *pb.RouteSnapshotList) error { return run(m, (*checker).routeList) }

func (c *checker) routeList(m *pb.RouteSnapshotList) {
	each(c, "entries", m.Entries, (*checker).routeSnapshot)
}

// StorageList checks a list.
func StorageList(m *pb.StorageList) error { return run(m, (*checker).storageList) }

func (c *checker) storageList(m *pb.StorageList) { each(c, "entries", m.Entries, (*checker).storage) }
