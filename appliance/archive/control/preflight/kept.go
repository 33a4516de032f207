package preflight

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"path"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// CheckKept implements job.Preflight.
func (p *Preflight) CheckKept(ctx context.Context, target job.Peer, def *pb.JobDefinition, revision string) (*pb.ErrorDetail, error) {
	requested, err := archive.ReadIndexSet("requested", def.GetRequested())
	if err != nil {
		return nil, err
	}
	kept := def.GetEviction().GetTargetCommit().GetResource()
	peer := Peer{Ref: archive.DaemonRef{No: target.No, ID: target.ID}, Name: target.Name}
	if d, err := p.rottenAt(ctx, &peer, kept.GetResourceId()); d != nil || err != nil {
		return d, err
	}
	evicted, err := store.Get(ctx, p.store, func(tx store.Reader) ([]folder.File, error) { return selectEvicted(tx, def) })
	if err != nil {
		return nil, err
	}
	collector := &collector{Preflight: p}
	defer collector.close()
	tree, d, err := collector.tree(ctx, &peer, kept.GetResourceId())
	switch {
	case d.GetCode() == pb.ErrorCode_ERROR_CODE_NOT_FOUND:
		return noLongerKept(&peer), nil
	case d != nil || err != nil:
		return d, err
	case tree.Header.GetBackendState() == pb.BackendState_BACKEND_STATE_MOVING:
		return failure(pb.ErrorCode_ERROR_CODE_BUSY, "", fmt.Sprintf("the torrent client of daemon %s is moving the files", peer.Name)), nil
	case len(evicted) > 0:
		return cmp.Or(stillHolds(peer.Name, tree, evicted), stillHasXattrs(peer.Name, tree, def.GetEviction())), nil
	}
	if def.GetTree() != nil && tree.plain() {
		// The indices are the source's. That this fingerprint holds every released file was proven before the job began.
		requested = archive.Span(0, uint32(max(requested.Count(), uint64(len(tree.Files)))))
	}
	d = stillKept(peer.Name, tree, kept.GetIdentity(), requested, revision)
	if want := def.GetTree().GetKeptDirectoriesSha256(); d == nil && want != "" && want != tree.directoriesDigest() {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "", fmt.Sprintf("empty directories of the content at daemon %s were removed, renamed "+
			"or added since the eviction began", peer.Name)), nil
	}
	if d := cmp.Or(d, stillHasXattrs(peer.Name, tree, def.GetEviction())); d != nil {
		return d, nil
	}
	return p.stillAsRead(ctx, &peer, kept.GetResourceId(), tree)
}

// stillAsRead has a purge wait until a torrent is read again whose inodes or ctimes have changed since its verification: its
// revision covers sizes and mtimes only. A daemon without a torrent client has hashed such files before it gave the tree.
func (p *Preflight) stillAsRead(ctx context.Context, peer *Peer, resourceID string, tree *Tree) (d *pb.ErrorDetail, err error) {
	if tree.plain() {
		return nil, nil
	}
	q := inventory.ResourcesQuery(resourceID)
	if _, d, err := (&collector{Preflight: p}).ask(ctx, peer, q); d != nil || err != nil {
		return d, err
	}
	row, err := p.o.Inventory.Resource(ctx, peer.Ref.ID, resourceID)
	if fault.Is(err, fault.NotFound) || err == nil && row.Absent {
		return noLongerKept(peer), nil
	}
	if err != nil || row.Summary.GetSeeding() == nil {
		return nil, err
	}
	err = p.store.View(ctx, func(tx store.Reader) error {
		unsettled, err := known.Unsettled(tx, peer.Ref.No, row.Summary)
		if unsettled {
			d = failure(pb.ErrorCode_ERROR_CODE_BUSY, "", fmt.Sprintf("the files at daemon %s were touched after their verification, and must be "+
				"read again first; a scrub is queued", peer.Name), "daemon", peer.Name)
		}
		return err
	})
	return d, err
}

func noLongerKept(peer *Peer) *pb.ErrorDetail {
	return failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "", fmt.Sprintf("daemon %s no longer has the content", peer.Name))
}

// stillKept compares a tree with the copy that was verified. A daemon need not name the revision that it verified.
func stillKept(daemon string, tree *Tree, id *pb.ResourceIdentity, requested archive.IndexSet, revision string) *pb.ErrorDetail {
	if tree.Header.GetDeletedAtLimit() {
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, removeLimits, deletesCopy(daemon))
	}
	for index := range requested.All() {
		switch f, ok := tree.find(index); {
		case !ok:
			return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, "", fmt.Sprintf("daemon %s has %d files of the content, and had %d",
				daemon, len(tree.Files), requested.Count()))
		case !f.complete():
			f, doubt := tree.blame(f)
			return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, "", fmt.Sprintf("file %s is no longer complete at daemon %s%s",
				quote(f.Path), daemon, doubt), "path", f.Path)
		}
	}
	found := tree.Header.GetResource().GetIdentity()
	same := archive.IdentityMatch(id, found) && !archive.IdentityConflict(id, found)
	if same && (revision == "" || revision == tree.Revision) {
		return nil
	}
	if same && tree.Header.GetTorrent() != nil { // its revision also covers the place and the mtimes; the pieces decide
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "", fmt.Sprintf("the files at daemon %s were moved or touched since they were "+
			"verified, and are read again", daemon), job.DetailReread, "true")
	}
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "", fmt.Sprintf("the content at daemon %s has changed since it was verified", daemon))
}

// stillHolds finds every file and directory of an eviction in the copy, whatever else is there.
func stillHolds(daemon string, tree *Tree, evicted []folder.File) *pb.ErrorDetail {
	at := tree.byPath()
	for _, want := range evicted {
		name, how := path.Join(tree.top(), want.Path), ""
		switch t := at.get(name); {
		case t == nil:
			how = "is missing"
		case t.Kind == kindUncarried:
			how = "cannot be read"
		case !t.inFolder().Same(want) || t.Kind == kindRegular && !t.complete():
			how = "has other content"
		default:
			continue
		}
		what := "file"
		if want.Kind == folder.Directory {
			what = "directory"
		}
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "", fmt.Sprintf("the content at daemon %s has changed since it was verified: %s %s %s",
			daemon, what, quote(name), how), "path", name)
	}
	return nil
}

// directoriesDigest covers the paths alone. Evictions that earlier versions have started keep it.
func (t *Tree) directoriesDigest() string {
	h := sha256.New()
	for d := range t.directories {
		h.Write([]byte(d.Path + "\x00"))
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}
