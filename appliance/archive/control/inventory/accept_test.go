package inventory

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

var (
	client   = uuid.MustParse("6f1c2f0a-0001-4000-8000-000000000001")
	snapshot = uuid.MustParse("6f1c2f0a-0002-4000-8000-000000000001")
	other    = uuid.MustParse("6f1c2f0a-0003-4000-8000-000000000001")
)

const contentRevision = "00000000000000000000000000000000000000000000000000000000000000aa"

func treeRequest() *Request {
	return &Request{Scope: pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE, State: Open, Daemon: archive.DaemonRef{ID: client},
		Query: &pb.InventoryQuery{ResourceIds: []string{"r"}, PageSize: treePage}}
}

// under is a request for a tree that has received n chunks with n entries.
func under(n int) *Request {
	r := treeRequest()
	r.LastIndex = int64(n) - 1
	if n > 0 {
		r.Snapshot, r.Revision, r.Chunks, r.PageEntries, r.ContentRevision = snapshot, 7, n, int64(n), contentRevision
	}
	return r
}

func files(indices ...uint32) *pb.ContentTreePart {
	p := &pb.ContentTreePart{ContentRevision: contentRevision}
	for _, i := range indices {
		p.Files = append(p.Files, &pb.FileEntry{Index: i, ContentRevision: contentRevision})
	}
	return p
}

func withHeader(p *pb.ContentTreePart) *pb.ContentTreePart {
	p.Header = &pb.ContentTree{Resource: &pb.ResourceRef{ClientId: client.String(), ResourceId: "r"}, ContentRevision: contentRevision}
	return p
}

func treeChunk(index uint32, last bool, p *pb.ContentTreePart) *pb.InventoryChunk {
	return &pb.InventoryChunk{SnapshotId: snapshot.String(), Revision: 7, ChunkIndex: index, LastChunk: last,
		Content: &pb.InventoryChunk_ContentTree{ContentTree: p}}
}

func lastOf(c *pb.InventoryChunk, total uint32) *pb.InventoryChunk {
	c.LastChunk, c.EntriesTotal = true, total
	return c
}

func edit(c *pb.InventoryChunk, fn func(*pb.InventoryChunk)) *pb.InventoryChunk { fn(c); return c }

func TestAcceptFollowsTheSnapshotRules(t *testing.T) {
	t.Parallel()
	unavailable := &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE, Retryable: true}
	for _, test := range []struct {
		name    string
		q       *Request
		c       *pb.InventoryChunk
		verdict verdict
		rule    string // part of the message of a refusal
	}{
		{"first chunk", under(0), treeChunk(0, false, withHeader(files(0, 1))), stage, ""},
		{"next chunk", under(2), treeChunk(2, false, files(2)), stage, ""},
		{"last chunk", under(2), lastOf(treeChunk(2, true, files(2)), 3), finish, ""},
		{"last chunk without files", under(2), lastOf(treeChunk(2, true, files()), 2), finish, ""},
		{"only chunk", under(0), lastOf(treeChunk(0, true, withHeader(files(0))), 1), finish, ""},
		{"gap", under(2), treeChunk(3, false, files(3)), faulty, "chunk_index: 3 came where 2"},
		{"repeated chunk", under(2), treeChunk(1, false, files(1)), faulty, "chunk_index: 1 came where 2"},
		{"begins in the middle", under(0), treeChunk(1, false, files(1)), faulty, "chunk_index: 1 came where 0"},
		{"changed revision", under(2), edit(treeChunk(2, false, files(2)), func(c *pb.InventoryChunk) { c.Revision = 8 }), faulty, "revision"},
		{"wrong total", under(2), lastOf(treeChunk(2, true, files(2)), 4), faulty, "entries_total: it says 4, but 3"},
		{"no total", under(2), lastOf(treeChunk(2, true, files(2)), 0), faulty, "entries_total: it says 0"},
		{"a page that leads nowhere", under(0), edit(lastOf(treeChunk(0, true, withHeader(files())), 0), func(c *pb.InventoryChunk) { c.NextPageToken = "x" }),
			faulty, "next_page_token"},
		{"second snapshot", under(2), edit(treeChunk(0, false, withHeader(files(0))), func(c *pb.InventoryChunk) { c.SnapshotId = other.String() }), faulty, "second snapshot"},
		{"second snapshot of another revision", under(2), edit(treeChunk(0, false, withHeader(files(0))), func(c *pb.InventoryChunk) {
			c.SnapshotId, c.Revision = other.String(), 9
		}), faulty, "second snapshot"},
		{"second snapshot in its middle", under(2), edit(treeChunk(2, false, files(2)), func(c *pb.InventoryChunk) { c.SnapshotId = other.String() }), faulty, "second snapshot"},
		{"error", under(2), &pb.InventoryChunk{SnapshotId: snapshot.String(), Revision: 7, ChunkIndex: 2, LastChunk: true, Error: unavailable}, fail, ""},
		{"error at once", under(0), &pb.InventoryChunk{SnapshotId: snapshot.String(), LastChunk: true, Error: unavailable}, fail, ""},
		{"another scope", under(0), &pb.InventoryChunk{SnapshotId: snapshot.String(), Content: &pb.InventoryChunk_Storage{Storage: &pb.StorageList{}}}, faulty, "scope"},
		{"header of another resource", under(0), edit(treeChunk(0, false, withHeader(files(0))), func(c *pb.InventoryChunk) {
			c.GetContentTree().Header.Resource.ResourceId = "s"
		}), faulty, `resource "s"`},
		{"header of another client", under(0), edit(treeChunk(0, false, withHeader(files(0))), func(c *pb.InventoryChunk) {
			c.GetContentTree().Header.Resource.ClientId = other.String()
		}), faulty, "header"},
		{"content revision changes", under(2), edit(treeChunk(2, false, files(2)), func(c *pb.InventoryChunk) { c.GetContentTree().ContentRevision = "bb" }),
			faulty, "content_revision changed"},
		{"file twice", under(2), treeChunk(2, false, files(1)), faulty, "file 1 comes after file 1"},
		{"files out of order", under(2), treeChunk(2, false, files(4, 3)), faulty, "file 3 comes after file 4"},
	} {
		got := accept(test.q, uuid.Nil, test.c)
		if got.verdict != test.verdict || !strings.Contains(got.error.GetMessage(), test.rule) {
			t.Errorf("%s: verdict %d, %v; want %d, %q", test.name, got.verdict, got.error, test.verdict, test.rule)
		}
		if (got.verdict == faulty) != (got.error.GetCode() == pb.ErrorCode_ERROR_CODE_PROTOCOL_VIOLATION) {
			t.Errorf("%s: code %s", test.name, got.error.GetCode())
		}
	}
}

func TestAcceptLimitsTheEntries(t *testing.T) {
	t.Parallel()
	q := under(1)
	q.PageEntries = MaxTreeFiles - 1
	if got := accept(q, uuid.Nil, treeChunk(1, false, files(1))); got.verdict != stage {
		t.Errorf("the last file allowed: %+v", got)
	}
	if got := accept(q, uuid.Nil, treeChunk(2, false, files(2))); got.verdict != fail || got.error.GetCode() != pb.ErrorCode_ERROR_CODE_LIMIT_EXCEEDED {
		t.Errorf("one file more: %+v", got)
	}
}

func TestDirectoriesDoNotCountAsFiles(t *testing.T) {
	t.Parallel()
	for before, want := range map[int64]verdict{MaxTreeFiles: stage, MaxEntries - 1: stage, MaxEntries: fail} {
		q, c := under(1), treeChunk(1, false, files(1))
		q.PageEntries, c.GetContentTree().Files[0].Kind = before, pb.FileKind_FILE_KIND_DIRECTORY
		if got := accept(q, uuid.Nil, c); got.verdict != want {
			t.Errorf("a directory after %d entries: %+v", before, got)
		}
	}
}

func TestAcceptHoldsPagesTogether(t *testing.T) {
	t.Parallel()
	page := func() *Request {
		r := treeRequest()
		r.progress = progress{Revision: 7, Entries: 5, Page: 1, LastIndex: 4, ContentRevision: contentRevision}
		return r
	}
	if got := accept(page(), other, lastOf(treeChunk(0, true, files(5)), 1)); got.error.GetCode() != pb.ErrorCode_ERROR_CODE_STALE_REVISION {
		t.Errorf("a page of another database: %+v", got)
	}
	if got := accept(page(), uuid.Nil, lastOf(treeChunk(0, true, files(5)), 1)); got.verdict != finish {
		t.Errorf("a page that goes on: %+v", got)
	}
	if got := accept(page(), uuid.Nil, lastOf(treeChunk(0, true, files(4)), 1)); got.verdict != faulty {
		t.Errorf("a page that repeats a file: %+v", got)
	}
	changed := edit(lastOf(treeChunk(0, true, files(5)), 1), func(c *pb.InventoryChunk) { c.Revision = 8 })
	if got := accept(page(), uuid.Nil, changed); got.verdict != fail || got.error.GetCode() != pb.ErrorCode_ERROR_CODE_STALE_REVISION {
		t.Errorf("a page of another revision: %+v", got)
	}
}

func TestAcceptChecksResources(t *testing.T) {
	t.Parallel()
	r := &Request{Scope: pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, State: Open, Daemon: archive.DaemonRef{ID: client},
		Query: &pb.InventoryQuery{PageSize: 2}}
	list := func(ids ...string) *pb.InventoryChunk {
		l := &pb.ResourceList{}
		for _, id := range ids {
			l.Entries = append(l.Entries, &pb.ResourceSummary{Resource: &pb.ResourceRef{ClientId: client.String(), ResourceId: id}})
		}
		return &pb.InventoryChunk{SnapshotId: snapshot.String(), Revision: 7, Content: &pb.InventoryChunk_Resources{Resources: l}}
	}
	for _, test := range []struct {
		name string
		c    *pb.InventoryChunk
		rule string
	}{
		{"two", list("a", "b"), ""},
		{"none, and no list either", &pb.InventoryChunk{SnapshotId: snapshot.String(), Revision: 7, LastChunk: true}, ""},
		{"more than asked for", list("a", "b", "c"), "more than the 2"},
		{"of another client", edit(list("a"), func(c *pb.InventoryChunk) { c.GetResources().Entries[0].Resource.ClientId = other.String() }), "belongs to"},
	} {
		r.progress = progress{}
		if got := accept(r, uuid.Nil, test.c); (got.verdict == faulty) != (test.rule != "") || !strings.Contains(got.error.GetMessage(), test.rule) {
			t.Errorf("%s: %+v", test.name, got)
		}
	}
}
