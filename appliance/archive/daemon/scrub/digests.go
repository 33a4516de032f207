package scrub

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// After a chmod or a move to another disk, the backend hashes a plain tree again and takes whatever bytes it finds for a new
// version. Comparing its digests with the record finds corruption before a job can copy it (archive 11.6).

// comparison names the two sides of such a comparison, so that it is made only once.
type comparison struct {
	tree    string
	version int64
}

// compareDigest reports whether the backend's digest of a recorded file says something new. An equal digest may come from the
// cache, so it does not clear what a scrub has found.
func (c *record) compareDigest(root *beneath.Root, f, now *file) bool {
	before := f.Other
	f.Other = ""
	switch verdict := f.judge(now, folder.Clues{InUse: func() bool { return c.writtenSilently(root, f) }}); {
	case verdict == folder.Busy:
		f.SHA256 = now.SHA256
		delete(c.Findings, f.Path)
		return true
	case verdict == folder.Corrupt && c.plain():
		f.Other = now.SHA256
	}
	found := c.Findings[f.Path]
	switch {
	case f.Other == "" && found.Listed:
		delete(c.Findings, f.Path)
	case f.Other != "" && !archive.IsRot(found.Kind):
		c.note(f, pb.FindingKind_FINDING_KIND_ROTTEN)
		found = c.Findings[f.Path]
		found.Listed, found.Writable = true, writable(root, f)
		c.Findings[f.Path] = found
	}
	return f.Other != before
}

// compareListed compares a listed plain tree with its record, if their fingerprints differ. It reads no content.
func (s *Scrubber) compareListed(ctx context.Context, m *pb.ResourceSummary) error {
	id, listed := m.GetResource().GetResourceId(), m.GetResource().GetIdentity().GetTreeFingerprint()
	if listed == "" {
		return nil
	}
	s.mu.Lock()
	last := s.compared[id]
	s.mu.Unlock()
	var due bool
	if err := s.o.Store.View(ctx, func(tx store.Reader) error {
		c, err := selectRecord(tx, id)
		due = c != nil && (c.Tree != listed || c.rotten()) && last != comparison{listed, c.version}
		return err
	}); err != nil || !due {
		return err
	}
	return s.reviseRecord(ctx, id, func(c *record) (news bool, err error) {
		tree, err := s.o.Content.ContentTree(ctx, id, backend.TreeOptions{CachedOnly: true})
		if err != nil {
			return false, nil // it has changed again, and is compared when it is next listed
		}
		root, err := s.o.Roots.Root(tree.Location.RootID)
		if err != nil {
			return false, nil
		}
		if err := s.noteDeparted(ctx, c, tree); err != nil {
			return false, err
		}
		find := tree.Places()
		renames := swaps{stored: s.access(ctx).parts(c), tree: tree}
		var failed error
		err = s.access(ctx).edit(c, func(f *file) {
			var now file
			if i, found := find(f.Path); found {
				if e := tree.Files.Entry(i); isRead(e) {
					now = file{Size: int64(e.GetLogicalBytes()), Mtime: e.GetMtime().AsTime().UnixNano(), SHA256: e.GetSha256()}
				}
			}
			swapped, err := renames.explain(f, &now)
			failed = cmp.Or(failed, err)
			if swapped {
				now = file{} // an edit, which the next job or scrub records
			}
			news = c.compareDigest(root, f, &now) || news
		})
		if err := cmp.Or(err, failed); err != nil {
			return false, err
		}
		if news {
			c.wanted = inHours // a scrub finds the hard links, and clears what an earlier one has found
			return true, nil
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.compared[id] = comparison{tree.Header.GetResource().GetIdentity().GetTreeFingerprint(), c.version}
		return false, nil
	})
}

// StagedFolder records the digests of a plain tree that a job is about to send, and fails if it would send a corrupt file.
func (s *Scrubber) StagedFolder(ctx context.Context, tree *backend.Tree, sent func(index uint32) bool) error {
	root, err := s.o.Roots.Root(tree.Location.RootID)
	if err != nil {
		return err
	}
	var findings map[string]finding
	err = s.reviseRecord(ctx, tree.Header.GetResource().GetResourceId(), func(c *record) (bool, error) {
		fingerprint, found := c.Tree, maps.Clone(c.Findings)
		f := follower{access: s.access(ctx), record: c, root: root, tree: tree}
		if _, err := f.follow(f.parts(c)); err != nil {
			return false, err
		}
		// The edits are why the job runs, so they are not reported.
		maps.DeleteFunc(c.Findings, func(path string, f finding) bool { return !archive.IsRot(f.Kind) && f.Kind != found[path].Kind })
		findings, c.Gone = c.Findings, false
		isFirst := tree.IsFolder() && !c.Sent
		c.Sent = tree.IsFolder()
		if !c.pending.changes() {
			return isFirst || c.Tree != fingerprint, nil
		}
		c.Place = nil
		return true, nil
	})
	if err != nil {
		return err
	}
	if err := refuseCorrupt(tree, findings, sent); err != nil {
		return err
	}
	return s.settleEdits(ctx, tree)
}

func refuseCorrupt(tree *backend.Tree, findings map[string]finding, sent func(index uint32) bool) error {
	if len(findings) == 0 {
		return nil
	}
	for _, e := range regularFiles(tree) {
		if sent(e.GetIndex()) && archive.IsRot(findings[e.GetPath()].Kind) {
			return backend.Fail("INTEGRITY_FAILURE", "%s has other bytes under the same size and mtime, so nothing was sent; repair or accept it",
				e.GetPath()).With("path", e.GetPath())
		}
	}
	return nil
}

// reviseRecord stores what change makes of a record, unless a refresh is exchanging its files.
func (s *Scrubber) reviseRecord(ctx context.Context, id string, change func(*record) (changed bool, err error)) error {
	return s.rewrite(ctx, id, revisable, func(c *record) (func(*store.Tx) error, error) {
		if changed, err := change(c); err != nil || !changed {
			return nil, err
		}
		return func(tx *store.Tx) error {
			if err := putCommitted(tx, c, false); err != nil {
				return err
			}
			s.changed(tx, id)
			tx.Hint(func() { s.reconsider(func() {}) })
			return want(tx, id, c.wanted)
		}, nil
	})
}

// revisable returns a text that differs after each write of a record; "" while a refresh is exchanging its files.
func revisable(tx store.Reader, id string) (string, error) {
	busy, err := daemon.Refreshing(tx)
	if err != nil || slices.Contains(busy, id) {
		return "", err
	}
	return selectRevision(tx, id)
}
