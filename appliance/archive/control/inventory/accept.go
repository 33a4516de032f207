package inventory

import (
	"fmt"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
)

// verdict is what a chunk does to its query.
type verdict int

const (
	// stage: the chunk is stored and more are to come.
	stage verdict = iota + 1
	// finish: the chunk is stored and the page is complete.
	finish
	// fail: the daemon ended the answer with an error of its own.
	fail
	// faulty: the answer breaks a rule; nothing of it counts.
	faulty
)

// step is the outcome of a chunk.
type step struct {
	verdict verdict
	// error is set for fail and faulty.
	error *pb.ErrorDetail
}

func violation(format string, args ...any) step {
	return step{verdict: faulty, error: &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_PROTOCOL_VIOLATION,
		Message: fmt.Sprintf(format, args...)}}
}

// accept applies the snapshot rules (archive 5.3) to the next chunk of the request, and moves r on when the chunk
// counts. It looks at nothing but its arguments. The rules that a chunk has by itself are those of package valid.
func accept(r *Request, epoch uuid.UUID, c *pb.InventoryChunk) step {
	snapshot, _ := uuid.Parse(c.GetSnapshotId())
	if r.Chunks == 0 {
		r.Snapshot = snapshot
		if r.Page == 0 {
			r.Epoch, r.Revision = epoch, c.GetRevision()
		}
	}
	switch {
	case snapshot != r.Snapshot:
		return violation("snapshot_id: a second snapshot came for one query")
	case int64(c.GetChunkIndex()) != int64(r.Chunks):
		return violation("chunk_index: %d came where %d was expected", c.GetChunkIndex(), r.Chunks)
	case epoch != r.Epoch: // the same number of another database is another revision
		return changed(r, c)
	case c.GetError() != nil:
		return step{verdict: fail, error: c.GetError()}
	case c.GetRevision() != r.Revision && r.Chunks == 0:
		return changed(r, c)
	case c.GetRevision() != r.Revision:
		return violation("revision: it changed from %d to %d within a snapshot", r.Revision, c.GetRevision())
	}
	if broken := content(r, c); broken != "" {
		return violation("%s", broken)
	}
	limit := limitOf(c, r.Entries+r.PageEntries)
	r.Chunks++
	r.PageEntries += int64(entriesOf(c))
	switch {
	case r.Entries+r.PageEntries > limit:
		return step{verdict: fail, error: &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_LIMIT_EXCEEDED,
			Message: fmt.Sprintf("the response has more than %d entries", limit)}}
	case !c.GetLastChunk():
		return step{verdict: stage}
	case int64(c.GetEntriesTotal()) != r.PageEntries:
		return violation("entries_total: it says %d, but %d entries came", c.GetEntriesTotal(), r.PageEntries)
	case c.GetNextPageToken() != "" && r.PageEntries == 0:
		return violation("next_page_token: a page without entries has no next one")
	}
	return step{verdict: finish}
}

// changed is a page of another revision than the pages before it: the view is to be begun anew.
func changed(r *Request, c *pb.InventoryChunk) step {
	return step{verdict: fail, error: &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_STALE_REVISION,
		Message: fmt.Sprintf("the inventory changed from revision %d to %d between two pages", r.Revision, c.GetRevision())}}
}

// limitOf is the most entries that the answer may have, of which some came before this chunk. A tree sends its files first,
// and its directories do not count against their limit.
func limitOf(c *pb.InventoryChunk, before int64) int64 {
	for n, f := range c.GetContentTree().GetFiles() {
		if IsFile(f) && before+int64(n) >= MaxTreeFiles {
			return MaxTreeFiles
		}
	}
	return MaxEntries
}

// entriesOf counts the entries of a chunk, whatever its scope.
func entriesOf(c *pb.InventoryChunk) int {
	if c.GetSharing() != nil {
		return 1
	}
	return len(c.GetResources().GetEntries()) + len(c.GetContentTree().GetFiles()) + len(c.GetJobs().GetEntries()) +
		len(c.GetRoutes().GetEntries()) + len(c.GetStorage().GetEntries())
}

// content checks that the entries fit the query, and returns the rule that they break.
func content(r *Request, c *pb.InventoryChunk) (broken string) {
	switch {
	case c.GetContent() == nil && r.Scope != pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE: // nothing to tell, as in an empty list
	case c.GetResources() != nil && r.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES:
		return resourceContent(r, c.GetResources())
	case c.GetContentTree() != nil && r.Scope == pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE:
		return treeContent(r, c.GetContentTree())
	case c.GetJobs() != nil && r.Scope == pb.InventoryScope_INVENTORY_SCOPE_ACTIVE_JOBS:
	case c.GetRoutes() != nil && r.Scope == pb.InventoryScope_INVENTORY_SCOPE_ROUTES:
	case c.GetSharing() != nil && r.Scope == pb.InventoryScope_INVENTORY_SCOPE_SHARING:
	case c.GetStorage() != nil && r.Scope == pb.InventoryScope_INVENTORY_SCOPE_STORAGE:
	default:
		return fmt.Sprintf("content: it does not fit the scope %s", r.Scope)
	}
	return ""
}

func resourceContent(r *Request, list *pb.ResourceList) string {
	if r.PageEntries+int64(len(list.GetEntries())) > int64(r.Query.GetPageSize()) {
		return fmt.Sprintf("resources: more than the %d entries that were asked for", r.Query.GetPageSize())
	}
	for _, s := range list.GetEntries() {
		if s.GetResource().GetClientId() != r.Daemon.ID.String() {
			return fmt.Sprintf("resources: resource %q belongs to the client %q", s.GetResource().GetResourceId(),
				s.GetResource().GetClientId())
		}
	}
	return ""
}

func treeContent(r *Request, part *pb.ContentTreePart) string {
	if r.ContentRevision != "" && r.ContentRevision != part.GetContentRevision() {
		return "content_tree: content_revision changed within the tree"
	}
	r.ContentRevision = part.GetContentRevision()
	if h := part.GetHeader(); h != nil {
		if h.GetResource().GetClientId() != r.Daemon.ID.String() || h.GetResource().GetResourceId() != r.Query.GetResourceIds()[0] {
			return fmt.Sprintf("content_tree: the header is of resource %q", h.GetResource().GetResourceId())
		}
	}
	for _, f := range part.GetFiles() {
		if int64(f.GetIndex()) <= r.LastIndex {
			return fmt.Sprintf("content_tree: file %d comes after file %d", f.GetIndex(), r.LastIndex)
		}
		r.LastIndex = int64(f.GetIndex())
	}
	return ""
}
