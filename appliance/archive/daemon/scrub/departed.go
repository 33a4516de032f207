package scrub

import (
	"context"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/date"
	"signalbox/store"
)

// A record is kept under the name of its folder, but what it protects are the files. Those that leave their paths are remembered,
// and a folder in which they turn up inherits their digests and is scrubbed, however its owner has renamed, moved or split them.

// noteDeparted remembers the recorded files that a folder no longer has; for a nil tree, all of them.
func (s *Scrubber) noteDeparted(ctx context.Context, c *record, tree *backend.Tree) error {
	// What matters is a copy, which may be the only one. A source that was never read is its owner's to rearrange.
	if r, err := view(ctx, s, selectReading, c.id); err != nil || r.Root == "" || !c.plain() {
		return err
	}
	left := slices.DeleteFunc(slices.Clone(c.files), func(f file) bool { return f.Size == 0 || f.SHA256 == "" || isLitter(f.Path) })
	if tree != nil {
		find := tree.Places()
		left = slices.DeleteFunc(left, func(f file) bool {
			i, listed := find(f.Path)
			return listed && (tree.State(i).MtimeNS == f.Mtime || tree.Files.Entry(i).GetSha256() == f.SHA256)
		})
	}
	if len(left) == 0 {
		return nil
	}
	return s.o.Store.Update(ctx, "scrub.departed", func(tx *store.Tx) error {
		if err := deleteDeparted(tx, date.Cutoff(s.o.Clock, keepMissing)); err != nil {
			return err
		}
		added, err := insertDeparted(tx, c.id, left)
		if added > 0 {
			tx.Hint(func() { s.departures.Add(1) })
		}
		return err
	})
}

// arrivals returns the departed files that a folder has under paths which its record lacks, with the digests that they should have.
func (c *record) arrivals(tx store.Reader, tree *backend.Tree) (arrived []file, err error) {
	paths, digests := map[string]bool{}, map[string]bool{}
	for _, f := range c.files {
		paths[f.Path], digests[f.SHA256] = true, true
	}
	for i, e := range regularFiles(tree) {
		if paths[e.GetPath()] {
			continue
		}
		f, _, _ := describe(nil, tree, i, e)
		digest, err := selectDeparted(tx, &f, tree.State(i).Inode)
		if err != nil {
			return nil, err
		}
		// Other bytes that the record has under another path were accepted.
		if digest != "" && (digest == f.SHA256 || !digests[f.SHA256]) {
			f.SHA256 = digest
			arrived = append(arrived, f)
		}
	}
	return arrived, nil
}

// comparison names what a listed folder was compared with, so that this is done only once.
type comparison struct {
	tree                string
	version, departures int64
}

// compareListed holds a folder that is listed with other files than its record's against that record and the departed files. It reads
// no content. After a chmod or a move, the backend hashes again and takes whatever bytes it finds for a new version; this finds
// corruption before a job can copy it (archive 11.6).
func (s *Scrubber) compareListed(ctx context.Context, m *pb.ResourceSummary) error {
	id, listed := m.GetResource().GetResourceId(), m.GetResource().GetIdentity().GetTreeFingerprint()
	if !archive.IsFolderID(id) || listed == "" {
		return nil
	}
	var now comparison
	var due bool
	err := s.o.Store.View(ctx, func(tx store.Reader) error {
		c, err := selectRecord(tx, id)
		now, due = comparison{listed, c.version, s.departures.Load()}, c.Gone || c.Tree != listed || c.rotten() > 0
		if err == nil && (!c.exists || c.Gone) {
			due, err = anyDeparted(tx, date.Cutoff(s.o.Clock, keepMissing))
		}
		return err
	})
	s.mu.Lock()
	due = due && s.compared[id] != now
	s.mu.Unlock()
	if err != nil || !due {
		return err
	}
	var compared bool
	err = s.amend(ctx, id, func(c *record) (bool, error) {
		tree, err := s.o.Content.ContentTree(ctx, id, backend.TreeOptions{CachedOnly: true})
		if err != nil {
			return false, nil // it has changed again, and is compared when it is next listed
		}
		root, err := s.o.Roots.Root(tree.Location.RootID)
		if compared = err == nil; !compared {
			return false, nil
		}
		return s.compareTree(ctx, c, root, tree)
	})
	if err == nil && compared {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.compared[id] = now
	}
	return err
}

func (s *Scrubber) compareTree(ctx context.Context, c *record, root *beneath.Root, tree *backend.Tree) (altered bool, err error) {
	if err := s.noteDeparted(ctx, c, tree); err != nil {
		return false, err
	}
	arrived, err := store.Get(ctx, s.o.Store, func(tx store.Reader) ([]file, error) { return c.arrivals(tx, tree) })
	if err != nil {
		return false, err
	}
	if altered = len(arrived) > 0; altered {
		c.files, c.Place = append(c.files, arrived...), nil
		if c.Tree == "" || c.Gone { // it is scrubbed from now on
			c.Gone, c.wanted = false, max(c.wanted, inHours)
			_, err = c.follow(root, tree, nil)
			return true, err
		}
	}
	// Following the tree would hide its other changes from the scrub that is to report them.
	find, isSwapped := tree.Places(), swaps(c.files, tree)
	for k, was := range c.files {
		var now file
		if i, found := find(was.Path); found {
			now, _, _ = describe(nil, tree, i, tree.Files.Entry(i))
		}
		if isSwapped(&was, &now) {
			now = file{} // an edit, which the next job or scrub records
		}
		if c.compareDigest(root, &c.files[k], &now); c.files[k] != was {
			altered, c.wanted = true, max(c.wanted, inHours) // a scrub finds the hard links, and clears what an earlier one has found
		}
	}
	return altered, nil
}
