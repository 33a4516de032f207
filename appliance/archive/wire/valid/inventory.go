package valid

import (
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
)

// inventoryRelations are those of queries and their answers (archive 2.10, 5.1). A chunk's scope and its place in the stream are the
// receiver's to check.
func (c *checker) inventoryRelations(m proto.Message) {
	switch m := m.(type) {
	case *pb.FileEntry:
		c.must(m.CompletedBytes <= m.LogicalBytes, "completed_bytes", "must be at most logical_bytes")
		c.must(m.Padding == (m.Kind == pb.FileKind_FILE_KIND_PADDING), "padding", "must be true for PADDING only")
		c.must(!m.Selected || !m.Padding, "selected", "must be false for padding")
		c.must(m.FirstPiece <= m.LastPiece, "last_piece", "must be at least first_piece")
		c.symlink(m.Kind, m.SymlinkTarget, m.LinkText)
	case *pb.ContentTree:
		c.files(m.Files, m.ContentRevision)
	case *pb.ContentTreePart:
		c.must(len(m.Header.GetFiles()) == 0, "header.files", "must be empty")
		c.must(m.Header == nil || m.Header.ContentRevision == m.ContentRevision, "header.content_revision", "must be that of the part")
		c.files(m.Files, m.ContentRevision)
	case *pb.PartfileFacts:
		c.must(m.PiecesStored <= m.PieceCount, "pieces_stored", "must be at most piece_count")
	case *pb.GroupMember:
		var files uint64
		for _, run := range m.Files {
			files += uint64(run.Count)
		}
		c.must(files <= MaxFilesPerTree, "files", "must cover no more files than a tree can have")
	case *pb.Unhashed:
		c.must(len(m.Resources) <= int(m.Count), "resources", "must have at most count elements")
	case *pb.InventoryQuery:
		c.query(m)
	case *pb.InventoryChunk:
		c.chunk(m)
	}
}

// symlink checks where a SYMLINK leads: to a path inside the content, or wherever its text says.
func (c *checker) symlink(kind pb.FileKind, target, text string) {
	isLink := kind == pb.FileKind_FILE_KIND_SYMLINK
	c.must(isLink || target == "", "symlink_target", "must be set for SYMLINK only")
	c.must(isLink || text == "", "link_text", "must be set for SYMLINK only")
	if isLink && target == "" && text == "" {
		c.fail("symlink_target", &Error{Code: pathUnsafe, Rule: "or link_text is required"})
	}
}

func (c *checker) files(list []*pb.FileEntry, revision string) {
	all(c, "files", ".content_revision", list, "must be that of the tree", func(f *pb.FileEntry) bool { return f.ContentRevision == revision })
	ordered(c, "files", ".index", list, func(a, b *pb.FileEntry) bool { return a.Index < b.Index })
}

func (c *checker) query(m *pb.InventoryQuery) {
	tree := m.Scope == pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE
	sharing := m.Scope == pb.InventoryScope_INVENTORY_SCOPE_SHARING
	c.must(!tree || len(m.ResourceIds) == 1, "resource_ids", "must have exactly 1 element for CONTENT_TREE")
	c.must(m.Filter == nil || m.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, "filter", "must be set for RESOURCES only")
	c.must(m.ExpectedContentRevision == "" || tree, "expected_content_revision", "must be set for CONTENT_TREE only")
	c.must(len(m.Footprints) == 0 || len(m.Footprints) == len(m.ResourceIds), "footprints", "must be empty or have one element for each resource")
	c.must(m.CreateRoot == nil || m.Scope == pb.InventoryScope_INVENTORY_SCOPE_STORAGE, "create_root", "must be set for STORAGE only")
	c.must(!sharing || m.Search != nil || len(m.ResourceIds) == 1, "resource_ids", "must have exactly one element for SHARING without search")
	c.must(m.Search == nil || sharing, "search", "must be set for SHARING only")
}

func (c *checker) chunk(m *pb.InventoryChunk) {
	ends := m.LastChunk && m.NextPageToken == ""
	c.must(m.LastChunk || m.EntriesTotal == 0, "entries_total", "must be on the last chunk only")
	c.must(m.LastChunk || m.NextPageToken == "", "next_page_token", "must be on the last chunk only")
	c.must(ends || m.Unhashed == nil, "unhashed", "must be on the last chunk of the last page only")
	c.must(ends || len(m.Traces) == 0, "traces", "must be on the last chunk of the last page only")
	c.must(m.LastChunk || m.Error == nil, "error", "must be on the last chunk only")
	c.must(m.Content == nil || m.Error == nil, "error", "must come without entries")
	c.must(m.LastChunk || m.Content != nil, "content", "is required unless the chunk is the last")
	if part := m.GetContentTree(); part != nil {
		c.must((part.Header != nil) == (m.ChunkIndex == 0), "content_tree.header", "must be in chunk 0 only, and there")
	}
}
