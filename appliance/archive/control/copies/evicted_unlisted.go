package copies

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Release 0.3.0 stored only the fingerprint of an evicted folder, which its copy loses with the first new file. A tree with that
// fingerprint has exactly the evicted files, so their list is taken from the copy while it has that.

// unlistedEviction is an eviction of a folder without a list of its files.
type unlistedEviction struct {
	jobNo, sourceNo int64
	keeper          uuid.UUID
	inTrash         bool
	def             *pb.JobDefinition
}

// listPastEvictions tries each once after a start, as soon as its copy can be read. It returns how many are to be tried again soon.
func (c *comparer) listPastEvictions(ctx context.Context) (left int, err error) {
	for _, e := range slices.Clone(c.unlisted) {
		err := c.listEviction(ctx, e)
		refused, _ := errors.AsType[*inventory.QueryError](err)
		switch {
		case err == nil, refused == nil && fault.Is(err, fault.NotFound), refused != nil && !archive.Retryable(refused.Detail.GetCode()):
			c.unlisted = slices.DeleteFunc(c.unlisted, func(other *unlistedEviction) bool { return other == e })
		case unanswered(err):
			left++
		default:
			return left, err
		}
	}
	return left, nil
}

func (c *comparer) listEviction(ctx context.Context, e *unlistedEviction) error {
	files, err := c.releasedFiles(ctx, e)
	if err != nil || len(files) == 0 {
		return err
	}
	return c.storeReleased(ctx, e, files)
}

// releasedFiles reads a tree, and returns nothing unless it is the one that was evicted.
func (c *comparer) releasedFiles(ctx context.Context, e *unlistedEviction) ([]folder.File, error) {
	id := e.def.GetEviction().GetTargetCommit().GetResource().GetResourceId()
	if err := inventory.Fetch(ctx, c.o.Inventory, e.keeper, inventory.TreeQuery(id), pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT); err != nil {
		return nil, err
	}
	tree, err := c.o.Inventory.Tree(ctx, e.keeper, id)
	if err != nil || KeyOf(tree.Header.GetResource().GetIdentity()) != KeyOf(e.def.GetSource().GetIdentity()) {
		return nil, err
	}
	requested, err := archive.ReadIndexSet("requested", e.def.GetRequested())
	if err != nil {
		return nil, err
	}
	var released folder.Listing
	directories := sha256.New()
	err = c.o.Inventory.EachFile(ctx, tree, func(f *pb.FileEntry) error {
		if f.GetKind() == pb.FileKind_FILE_KIND_DIRECTORY {
			directories.Write([]byte(f.GetPath() + "\x00"))
			released.Add(f)
		} else if requested.Contains(f.GetIndex()) {
			released.Add(f)
		}
		return nil
	})
	if err != nil || released.Blind || uint64(len(released.Files)) != requested.Count() {
		return nil, err
	}
	want := e.def.GetTree().GetKeptDirectoriesSha256()
	if !e.inTrash || want == "" {
		return released.Files, nil
	}
	// The purge will go by the list, and must still wait for a copy that has lost a directory.
	if want != fmt.Sprintf("%x", directories.Sum(nil)) {
		return nil, nil
	}
	for _, d := range released.Directories {
		released.Files = append(released.Files, folder.File{Path: d, Kind: folder.Directory})
	}
	return released.Files, nil
}

// storeReleased takes one transaction, because a part of the list would pass for all of it.
func (c *comparer) storeReleased(ctx context.Context, e *unlistedEviction, files []folder.File) error {
	return c.store.Update(ctx, "files of an earlier eviction", func(tx *store.Tx) error {
		for i, part := range EvictedParts(files) {
			if err := StoreEvicted(tx, e.jobNo, i, e.sourceNo, e.def.GetSource().GetResourceId(), part); err != nil {
				return err
			}
		}
		tx.Hint(func() { c.o.Hub.Wake(ComparisonsKey{}) })
		return expectEvicted(tx, e.jobNo, e.def)
	})
}
