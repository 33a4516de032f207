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
	id, name := tree.Header.GetResource().GetResourceId(), folder.Top(tree.Files.Entry(0).GetPath())
	return s.rewrite(ctx, oldID, selectRevision, func(c *record) (func(*store.Tx) error, error) {
		var recorded bool
		if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
			recorded, err = hasFiles(tx, oldID)
			return err
		}); err != nil {
			return nil, err
		}
		if recorded {
			f := follower{access: s.access(ctx), record: c, root: root, tree: tree}
			stored := renamedParts(f.parts(c), tree.Location.Dir, name)
			c.id, c.Findings, c.Place, c.pending.replaceAll = id, nil, nil, true
			if _, err := f.follow(stored); err != nil {
				return nil, err
			}
		}
		return func(tx *store.Tx) error {
			if recorded {
				if err := putCommitted(tx, c, false); err != nil {
					return err
				}
				s.changed(tx, id)
			}
			if err := s.renameReading(tx, oldID, id, tree.Location.Dir, name); err != nil {
				return err
			}
			return handOver(tx, oldID, id)
		}, nil
	})
}

// renamedParts are those of a folder under another name in a directory.
func renamedParts(old parts, dir, name string) parts {
	rename := func(old string) string {
		if old == "" {
			return ""
		}
		return path.Join(name, folder.Below(old))
	}
	return func(do func(part) error) error {
		return old(func(p part) error {
			p.from, p.until, p.unsaved = rename(p.from), rename(p.until), true
			for i := range p.files {
				f := &p.files[i]
				f.Path = rename(f.Path)
				f.Disk = path.Join(dir, f.Path)
			}
			return do(p)
		})
	}
}

func (s *Scrubber) renameReading(tx *store.Tx, oldID, id, dir, name string) error {
	r, err := selectReading(tx, oldID)
	if err != nil || r.version == 0 {
		return err
	}
	r.id, r.Tree, r.edits.dropAll = id, "", true
	if err := s.storeReading(tx, r); err != nil {
		return err
	}
	return copyReadFiles(tx, oldID, id, name, path.Join(dir, name))
}
