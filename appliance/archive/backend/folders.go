package backend

import (
	"context"
	"crypto/sha256"
	"time"

	"signalbox/appliance/archive/archivepb"
)

// Folders is a Backend that has content without torrents, which may change while jobs use it.
type Folders interface {
	// Pinned returns a tree that ContentTree has given with TreeOptions.Pin, as it was then; nil if it is no longer kept.
	Pinned(resourceID string, version Version, use PinUse) *Tree
	// SetAside leaves a file out of its folder until it has rested.
	SetAside(resourceID, path string)
	// SetAsideMapped is SetAside for a file that is written without a new mtime. It is hashed again once no program has it open.
	SetAsideMapped(resourceID, path string)
	// TakeBack makes all files that were set aside part of their folder again.
	TakeBack(resourceID string)
	// Locate reports the files of folders that had one of the digests when they were last hashed. It reads no content.
	Locate(ctx context.Context, wanted map[[sha256.Size]byte]bool, found func(Located)) error
}

// Version names a tree so exactly that each index means one entry.
type Version struct{ Content, Shape string }

// Version is that of the tree.
func (t *Tree) Version() Version {
	return Version{t.Header.GetContentRevision(), t.Header.GetShapeRevision()}
}

// PinUse says how much longer a pinned tree is needed.
type PinUse int

// The uses.
const (
	Passing     PinUse = iota // no longer than before
	NeededLater               // by a later step of a job
	LastUse
)

// Located is a file below a content root.
type Located struct {
	RootID, Name string
	SHA256       [sha256.Size]byte
}

// Versioner is a Backend that knows the old versions of its folders. It also serves the IDs of archive.AsOf and archive.AsOriginal.
type Versioner interface {
	// Versions lists those at or below a path of the folder's tree; "" stands for all.
	Versions(ctx context.Context, resourceID, path string) ([]*archivepb.FileVersion, error)
	// ExpireVersions removes old versions if the folder has the fingerprint. It is the only call of a backend that deletes anything.
	ExpireVersions(ctx context.Context, resourceID, fingerprint string, replacedBefore, deletedBefore time.Time) (files int, bytes int64, err error)
	// TrashFolder makes a whole folder an old version, in the trash of an ID. One that is gone is no error.
	TrashFolder(ctx context.Context, resourceID, trashID string) error
	// SetDirectory gives a root, or a directory of archive.RestoredDir at its top, a mode, owner and time.
	SetDirectory(rootID string, state *archivepb.DirectoryState) error
	// Origins lists what RecordOrigins has stored, in all roots, with the roots of the originals as of a time.
	Origins(ctx context.Context, at time.Time) ([]*archivepb.FolderOrigin, error)
	RecordOrigins(ctx context.Context, news *archivepb.OriginList, now time.Time) error
	// Links are those that a root had at its last full listing.
	Links(ctx context.Context, rootID string) ([]*archivepb.RootLink, error)
	// RecordLinks, RecallLinks and MakeLinks carry out the requests with those actions.
	RecordLinks(q *archivepb.LinkRequest) error
	RecallLinks(q *archivepb.LinkRequest) ([]*archivepb.RootLink, error)
	MakeLinks(ctx context.Context, q *archivepb.LinkRequest, p *archivepb.Publishing) error
}
