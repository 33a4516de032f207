package snapshot

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/beneath"
)

// Importer gives a destination that has no records a history of the files that lie in it. It holds the backup's lock until Close.
type Importer struct {
	s          *session
	firstNames map[Hash]string // of pages
}

// Import begins that.
func (b *Backup) Import(ctx context.Context) (*Importer, error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	s.forest.tolerate = nil
	return &Importer{s, map[Hash]string{}}, nil
}

// Close releases the lock.
func (im *Importer) Close() { im.s.end() }

// HasRecords reports a destination into which nothing can be imported any more.
func (im *Importer) HasRecords() bool { return len(im.s.records) > 0 }

// Scan reads a directory of the destination past the cache, and returns its entry and what could not be read.
func (im *Importer) Scan(dir string, o ScanOptions) (*Entry, []Problem, error) {
	st, err := im.s.root.Lstat(dir)
	if err != nil {
		return nil, nil, err
	}
	sc, top := newScanner(im.s.ctx, im.s.root, im.s.stamps, o), &Entry{Kind: Dir, Attrs: attrsOf(st)}
	sc.forest, sc.readBack = im.s.forest, im.s.root.ReadBackOwn(beneath.ManyFiles)
	_, err = sc.directory(dir, top)
	return top, sc.unread.sorted(), err
}

// Changes visits the paths whose entries differ between two trees, a directory before its entries. They are valid until visit returns.
func (im *Importer) Changes(was, is Hash, visit func(path string, was, is *Entry) error) error {
	return im.s.forest.changes("", was, is, visit)
}

// Edits has, by path, functions that get a copy of an entry and return the one to take its place; nil stands for none. Those below a
// directory run first, and make it without attributes if it is missing.
type Edits map[string]func(*Entry) *Entry

// Edit stores an edited tree. It reads only the pages that change, so a long history of a large directory stays cheap.
func (im *Importer) Edit(tree Hash, edits Edits) (Hash, error) {
	tree, err := im.edit(tree, edits)
	if err != nil {
		return Hash{}, err
	}
	return tree, im.s.pages.keep(tree)
}

func (im *Importer) edit(tree Hash, edits Edits) (Hash, error) {
	below := map[string]Edits{}
	for path, edit := range edits {
		name, rest, isDeeper := strings.Cut(path, "/")
		if below[name] == nil {
			below[name] = Edits{}
		}
		if isDeeper {
			below[name][rest] = edit
		}
	}
	pages, err := im.pagesOf(tree)
	if err != nil {
		return Hash{}, err
	}
	names, out := slices.Sorted(maps.Keys(below)), treeWriter{forest: im.s.forest}
	for i, page := range pages {
		n := len(names)
		if i+1 < len(pages) {
			n, _ = slices.BinarySearch(names, im.firstNames[pages[i+1]])
		}
		if n == 0 && out.entries == 0 {
			out.pages = append(out.pages, page)
			continue
		}
		entries := map[string]*Entry{}
		err := im.s.forest.compare("", Hash{}, page, func(name string, _, e *Entry) error {
			entries[name] = new(*e)
			return nil
		})
		for j := 0; j < n && err == nil; j++ {
			entries[names[j]], err = im.editEntry(entries[names[j]], edits[names[j]], below[names[j]])
		}
		if err != nil {
			return Hash{}, err
		}
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			if entries[name] != nil {
				e := *entries[name]
				e.Name = name
				out.add(&e)
			}
		}
		names = names[n:]
	}
	return out.finish(), nil
}

func (im *Importer) editEntry(e *Entry, edit func(*Entry) *Entry, below Edits) (*Entry, error) {
	if len(below) > 0 {
		switch tree, err := im.edit(e.tree(), below); {
		case err != nil:
			return nil, err
		case e.isDir():
			e.Hash = tree
		case tree != Hash{}:
			e = &Entry{Kind: Dir, Hash: tree}
		}
	}
	if edit != nil {
		e = edit(e)
	}
	return e, nil
}

// pagesOf returns the pages with the entries of a tree, and notes their first names if there are several.
func (im *Importer) pagesOf(tree Hash) ([]Hash, error) {
	c := im.s.forest.cursor(tree)
	if tree != (Hash{}) {
		if err := c.nextPage(); err != nil {
			return nil, err
		}
	}
	if len(c.pages) == 0 {
		return []Hash{tree}, nil
	}
	for _, page := range c.pages {
		if _, known := im.firstNames[page]; !known {
			first, err := im.s.forest.cursor(page).peek()
			if first == nil {
				return nil, cmp.Or(err, errMalformed)
			}
			im.firstNames[page] = strings.Clone(first.Name)
		}
	}
	return c.pages, nil
}

// Commit numbers the records from 1, and makes all appear with one rename. Their trees must come from Edit.
func (im *Importer) Commit(records []*Snapshot) error {
	const staged = recordsDir + ".new"
	s, parent := im.s, &Snapshot{}
	if err := s.root.RemoveAll(s.ctx, staged); err != nil {
		return err
	}
	written := map[string]Hash{}
	for i, r := range records {
		r.Format, r.Number, r.Parent = format, uint64(i+1), parent.Number
		known, suffix := Hash{}, deletedSuffix
		if !r.Deleted {
			known, suffix, parent = parent.Tree, snapshotSuffix, r
		}
		text, err := json.MarshalIndent(r, "", " ")
		path := join(staged, recordPrefix(r.Number, text)+suffix)
		if err := cmp.Or(err, r.Attrs.validate(), s.forest.validate(known, r.Tree), s.writeFile(path, text)); err != nil {
			return err
		}
		written[path] = sha256.Sum256(text)
	}
	if err := s.makeDurable(nil); err != nil {
		return err
	}
	reading := s.root.ReadBackOwn(len(written))
	for path, want := range written {
		if h, _, err := s.hashFromDisk(reading, path); h != want {
			return cmp.Or(err, fmt.Errorf("%w: %s has other bytes than were written", ErrDamaged, path))
		}
	}
	if err := s.rmdir(recordsDir); ignoreAbsent(err) != nil {
		return err
	}
	if err := s.root.RenameDir(staged, recordsDir); err != nil {
		return err
	}
	return s.flush()
}
