package scrub

import (
	"context"
	"path"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// Renamed moves the record and the reading of a folder to its new name, so that bit rot from before the rename is still found.
// Repeating it is harmless.
func (s *Scrubber) Renamed(ctx context.Context, oldID string, tree *backend.Tree) error {
	root, err := s.o.Roots.Root(tree.Location.RootID)
	if err != nil || tree.Files.Len() == 0 {
		return err
	}
	id, first := tree.Header.GetResource().GetResourceId(), tree.Files.Entry(0).GetPath()
	rename := func(old string) (name, disk string) {
		name = path.Join(folder.Top(first), folder.Below(old))
		return name, path.Join(tree.Location.Dir, name)
	}
	var c *record
	var r *reading
	if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if c, err = selectWhole(tx, oldID); err != nil {
			return err
		}
		if r, err = selectReading(tx, oldID); err != nil {
			return err
		}
		r.files, err = selectReadFiles(tx, oldID)
		return err
	}); err != nil {
		return err
	}
	for i := range c.files {
		c.files[i].Path, c.files[i].Disk = rename(c.files[i].Path)
	}
	for i := range r.files {
		r.files[i].path, r.files[i].disk = rename(r.files[i].path)
	}
	recorded := len(c.files) > 0
	c.id, c.Findings, c.Place, r.id, r.Tree = id, nil, nil, id, ""
	if _, err := c.follow(root, tree, func(int) (string, bool) { return "", false }); err != nil {
		return err
	}
	return s.o.Store.Update(ctx, "scrub.renamed", func(tx *store.Tx) error {
		if recorded {
			if err := putCommitted(tx, c, false); err != nil {
				return err
			}
			s.changed(tx, id)
		}
		if r.version > 0 {
			if err := s.storeReading(tx, r, true); err != nil {
				return err
			}
		}
		return handOver(tx, oldID, id)
	})
}
