package inventory

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Limits of archive 5.2, and our own.
const (
	// MaxTreeFiles is the most files of one content tree.
	MaxTreeFiles = archive.MaxFolderFiles
	// MaxOpen is the most snapshots that a daemon is asked for at a time; more queries wait for their turn.
	MaxOpen = 4
	// MaxWaiting is the most open requests of one daemon; beyond it the answer is BUSY.
	MaxWaiting = 32
	// ChunkIdle is the longest time between two chunks.
	ChunkIdle = 30 * time.Second
	// FirstChunk is the longest time between the acceptance of a query and its first chunk: a daemon may have to read a
	// large tree first.
	FirstChunk = 10 * time.Minute
	// MaxEntries is the most entries of a view, over all its pages.
	MaxEntries = MaxTreeFiles + 800_000
	// DefaultPage is that of resources. A page of them is stored in one transaction.
	DefaultPage = 2000
	// treePage asks for as much as one query may.
	treePage = 10_000
	// maxRestarts is how often a request begins anew because the inventory changed under it or the connection ended.
	maxRestarts = 3
	// maxFaults is how often a request begins anew after a faulty answer (archive 9 row 10).
	maxFaults = 1
)

// State tells how far a request is.
type State string

// The states.
const (
	Open     State = "open"
	Complete State = "complete"
	Failed   State = "failed"
)

// ViewKey is the key under which watchers of a daemon's stored inventory are woken.
type ViewKey struct{ DaemonNo int64 }

// FailureKey is woken when a request for resources has failed.
type FailureKey struct{}

// Request is one view that control wants of a daemon. It has one query on its way at a time, that of a page, which is known by
// the number and the ID of its command.
type Request struct {
	No        int64
	ID        uuid.UUID
	Daemon    archive.DaemonRef
	Scope     pb.InventoryScope
	Purpose   pb.InventoryPurpose
	Query     *pb.InventoryQuery // without the state of paging
	State     State
	Faults    int
	Restarts  int
	Error     *pb.ErrorDetail
	CreatedAt time.Time
	progress
}

// progress is how far a request has come since it was begun last.
type progress struct {
	FirstQuery      int64     // of the first page
	Epoch           uuid.UUID // of the daemon's database that answered; uuid.Nil before
	Revision        uint64
	Entries         int64 // of complete pages
	LastIndex       int64 // CONTENT_TREE: index of the last file, -1 before the first
	ContentRevision string

	// Of the page that is on its way:
	CommandNo   int64
	Page        int // from 0
	Snapshot    uuid.UUID
	Chunks      int
	PageEntries int64
	DueAt       time.Time // when it times out; zero until the daemon has accepted it
}

// Full reports whether the request is for all resources of the daemon.
func (r *Request) Full() bool {
	return r.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES && r.Query.GetFilter() == nil && len(r.Query.GetResourceIds()) == 0
}

// Result is what a complete request found. The entries are read with the package's readers.
type Result struct {
	RequestNo int64
	Epoch     uuid.UUID // (Epoch, Revision) is the comparable pair (archive 5.4)
	Revision  uint64
	Entries   int64
	// FirstQuery tells the resources that the request saw: theirs is not below it.
	FirstQuery int64
}

// View is how fresh a scope of a daemon is.
type View struct {
	DaemonNo    int64
	Scope       pb.InventoryScope
	Epoch       uuid.UUID
	Revision    uint64
	RequestNo   int64
	Entries     int64
	CommittedAt time.Time
	Unhashed    int // resources that it leaves out; only Inventory.Views sets it
}

// Resource is one stored resource of a daemon.
type Resource struct {
	No       int64
	DaemonNo int64
	DaemonID uuid.UUID
	Summary  *pb.ResourceSummary
	Revision uint64
	// FirstQuery is the first query of the request that saw it last.
	FirstQuery int64
	Absent     bool // missing from a view that should have shown it
	SeenAt     time.Time
}

// Tree is a stored content tree without its files.
type Tree struct {
	No              int64
	DaemonNo        int64
	ResourceID      string
	ContentRevision string
	Header          *pb.ContentTree
	Files           int64 // all entries, directories too
	Epoch           uuid.UUID
	Revision        uint64
	RequestNo       int64
	FetchedAt       time.Time
	Outdated        bool // a job has written the resource since
}

// Version changes whenever an index of the tree may mean another entry.
func (t *Tree) Version() string { return t.ContentRevision + t.Header.GetShapeRevision() }

// IsFile reports whether an entry counts as a file of its tree. Directories and what cannot be carried do not.
func IsFile(f *pb.FileEntry) bool {
	return f.GetKind() != pb.FileKind_FILE_KIND_DIRECTORY && f.GetKind() != pb.FileKind_FILE_KIND_UNCARRIED
}

// Storage is one stored root of a daemon.
type Storage struct {
	Entry  *pb.StorageEntry
	SeenAt time.Time
}

// Daemon is what the inventory looks at of a daemon.
type Daemon struct {
	Ref    archive.DaemonRef
	Name   string
	Online bool
}

// Filter selects stored resources. Zero fields select all.
type Filter struct {
	DaemonNo int64
	Text     string // part of the name, without regard to case
	Identity *pb.ResourceIdentity
	Absent   bool  // also absent ones
	Since    int64 // only those that a request with this first query, or a later one, has seen
}

// Place is a place in the list of resources.
type Place struct {
	Name string
	No   int64
}
