package snapshot

import (
	"cmp"
	"context"

	"signalbox/appliance/archive/files/beneath"
)

// Importer gives a backup a history of files that lie in its root. It holds the backup's lock until Close.
type Importer struct{ s *session }

// Import begins that.
func (b *Backup) Import(ctx context.Context) (*Importer, error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	s.forest.tolerate = nil
	return &Importer{s}, nil
}

// Close releases the lock.
func (im *Importer) Close() { im.s.end() }

// Scan reads a directory of the root past the cache, and returns its entry and what could not be read.
func (im *Importer) Scan(dir string, o ScanOptions) (*Entry, []Problem, error) {
	st, err := im.s.root.Lstat(dir)
	if err != nil {
		return nil, nil, err
	}
	sc, top := newScanner(im.s.ctx, im.s.root, im.s.stamps, o), &Entry{Kind: Directory, Attrs: attrsOf(st)}
	sc.forest, sc.readBack = im.s.forest, im.s.root.ReadBackOwn(beneath.ManyFiles)
	_, err = sc.directory(dir, top)
	return top, sc.unread.sorted(), err
}

// Changes visits the paths whose entries differ between two trees, a directory before its entries. They are valid until visit returns.
func (im *Importer) Changes(was, is Hash, visit func(path string, was, is *Entry) error) error {
	return im.s.forest.changes("", was, is, visit)
}

// Edit stores a tree in which each of some sorted names has the entry that edit returns for a copy of its own; nil stands for none.
func (im *Importer) Edit(tree Hash, names []string, edit func(name string, e *Entry) (*Entry, error)) (Hash, error) {
	wanted := treeWriter{forest: im.s.forest}
	for _, name := range names {
		wanted.add(&Entry{Name: name, Kind: Symlink})
	}
	tree, err := im.s.forest.merge("", tree, wanted.finish(), func(name string, e, isWanted *Entry) (_ *Entry, err error) {
		if isWanted == nil {
			return e, nil
		} else if e != nil {
			e = new(*e)
		}
		if e, err = edit(name, e); e != nil {
			e = new(*e)
			e.Name = name
		}
		return e, err
	})
	return tree, cmp.Or(err, im.s.pages.keep(tree))
}

// Commit adds records as they are, but for their numbers, and claims some paths.
// The first records of a backup appear with one rename, and are numbered from 1.
func (im *Importer) Commit(records []*Snapshot, paths []string) error {
	s, final, claims := im.s, im.s.recordsDir, pathSet{}
	for _, path := range paths {
		claims.add(path)
	}
	if len(s.records) == 0 {
		s.recordsDir += ".new"
		if err := s.root.RemoveAll(s.ctx, s.recordsDir); err != nil {
			return err
		}
	}
	if err := cmp.Or(s.claim(claims, true), s.makeDurable(nil)); err != nil {
		return err
	}
	parent := cmp.Or(s.newest, &Snapshot{})
	for _, r := range records {
		if !r.Deleted {
			if err := s.forest.validate(parent.Tree, r.Tree); err != nil {
				return err
			}
			parent = r
		}
		if err := cmp.Or(r.Attrs.validate(), s.writeRecord(r)); err != nil {
			return err
		}
	}
	if s.recordsDir == final {
		return nil
	}
	if err := s.rmdir(final); ignoreAbsent(err) != nil {
		return err
	}
	return cmp.Or(s.root.RenameDir(s.recordsDir, final), s.flush())
}
