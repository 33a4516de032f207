package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"signalbox/appliance/archive/files/beneath"
)

// ErrDamaged is in the chain when a tree or a record is missing, or is not what was written.
var ErrDamaged = errors.New("the backup is damaged")

// forest reads and makes trees during one operation.
type forest struct {
	ctx  context.Context
	root *beneath.Root   // has the stored pages; nil: there are none
	dir  string          // of the stored pages
	made map[Hash]string // pages that are only in memory

	// A run goes through its trees several times, so pages stay in memory once they are read, up to a limit.
	cached      map[Hash]string
	cachedBytes int

	// origin, if set, is asked for each other page when it is needed.
	origin Origin

	// tolerate, if set, gets the error of a damaged page, which then reads as empty.
	tolerate func(error)
}

func newForest(ctx context.Context, root *beneath.Root, dir string) *forest {
	return &forest{ctx: ctx, root: root, dir: dir, made: map[Hash]string{}, cached: map[Hash]string{}}
}

// with returns a forest of the same pages that tolerates damage in another way; nil: not at all.
func (f forest) with(tolerate func(error)) *forest {
	f.tolerate = tolerate
	return &f
}

func (f *forest) pagePath(h Hash) string {
	name := h.String()
	return f.dir + "/" + name[:1] + "/" + name
}

func (f *forest) page(h Hash) (string, error) {
	if f.ctx.Err() != nil {
		return "", context.Cause(f.ctx)
	}
	if page, ok := f.made[h]; ok {
		return page, nil
	}
	if f.origin == nil {
		return f.storedPage(h)
	}
	pages, err := requestPages(f.ctx, f.origin, []Hash{h})
	if err != nil {
		return "", err
	}
	f.made[h] = string(pages[0])
	return f.made[h], nil
}

func (f *forest) storedPage(h Hash) (string, error) {
	if f.root == nil {
		return "", fmt.Errorf("%w: there is no tree %s", ErrDamaged, h)
	}
	if page, ok := f.cached[h]; ok {
		return page, nil
	}
	page, err := f.readPage(h)
	if err == nil && f.cachedBytes < maxCachedBytes {
		f.cached[h], f.cachedBytes = page, f.cachedBytes+len(page)
	}
	return page, err
}

const maxCachedBytes = 4 << 20

func (f *forest) readPage(h Hash) (string, error) {
	page, err := f.root.ReadFile(f.pagePath(h), MaxPageBytes)
	switch code := beneath.CodeOf(err); {
	case code == beneath.NotFound || code == beneath.ReadError || code == beneath.FilesystemLimit:
		return "", fmt.Errorf("%w: %w", ErrDamaged, err)
	case err == nil && sha256.Sum256(page) != h:
		return "", fmt.Errorf("%w: %s has other bytes than were written", ErrDamaged, f.pagePath(h))
	}
	return string(page), err
}

// cursor goes through the entries of one tree in the order of their names.
type cursor struct {
	forest  *forest
	pages   []Hash // that are not begun
	opened  bool   // the first page was read, so no index can follow
	decoder decoder
	entry   Entry
	ready   bool // entry has been read and not consumed
}

func (f *forest) cursor(tree Hash) *cursor {
	c := &cursor{forest: f}
	if tree != (Hash{}) {
		c.pages = []Hash{tree}
	}
	return c
}

func (c *cursor) betweenPages() bool { return !c.ready && c.decoder.rest == "" && len(c.pages) > 0 }

func (c *cursor) nextPage() error {
	page, err := c.forest.page(c.pages[0])
	first := !c.opened
	c.pages, c.opened = c.pages[1:], true
	switch body, hasEntries := strings.CutPrefix(page, string(entriesPage)); {
	case errors.Is(err, ErrDamaged) && c.forest.tolerate != nil:
		c.forest.tolerate(err)
		return nil
	case err != nil:
		return err
	case hasEntries:
		c.decoder = decoder{rest: body}
		return nil
	}
	if c.pages, err = listedPages(page); !first || c.pages == nil {
		return errMalformed
	}
	return err
}

// peek returns the next entry, which is valid until the next call; nil at the end.
func (c *cursor) peek() (*Entry, error) {
	for c.betweenPages() {
		if err := c.nextPage(); err != nil {
			return nil, err
		}
	}
	if !c.ready {
		if c.decoder.rest == "" {
			return nil, nil
		}
		previous := c.entry.Name
		if err := c.decoder.entry(&c.entry); err != nil || c.entry.Name <= previous {
			return nil, errMalformed
		}
		c.ready = true
	}
	return &c.entry, nil
}

// step consumes the first name of either cursor. The entry of the one that lacks it is nil; both are at the end.
func step(left, right *cursor) (a, b *Entry, err error) {
	if a, err = left.peek(); err != nil {
		return nil, nil, err
	}
	if b, err = right.peek(); err != nil {
		return nil, nil, err
	}
	if a != nil && b != nil {
		if a.Name < b.Name {
			b = nil
		} else if b.Name < a.Name {
			a = nil
		}
	}
	left.ready, right.ready = left.ready && a == nil, right.ready && b == nil
	return a, b, nil
}

func nameOf(a, b *Entry) string {
	if a != nil {
		return a.Name
	}
	return b.Name
}

// compare visits the names whose entries differ in two trees of the directory dir. It does not descend, and reads no page that both have.
func (f *forest) compare(dir string, was, is Hash, visit func(path string, was, is *Entry) error) error {
	left, right := f.cursor(was), f.cursor(is)
	for {
		if left.betweenPages() && right.betweenPages() {
			var err error
			if left.pages[0] == right.pages[0] {
				left.pages, right.pages = left.pages[1:], right.pages[1:]
			} else if err = left.nextPage(); err == nil {
				err = right.nextPage()
			}
			if err != nil {
				return err
			}
			continue
		}
		a, b, err := step(left, right)
		if err != nil || a == nil && b == nil {
			return err
		}
		if a == nil || b == nil || *a != *b {
			if err := visit(join(dir, nameOf(a, b)), a, b); err != nil {
				return err
			}
		}
	}
}

// changes is compare at every depth. A directory comes before its entries.
func (f *forest) changes(dir string, was, is Hash, visit func(path string, was, is *Entry) error) error {
	return f.compare(dir, was, is, func(path string, a, b *Entry) error {
		if err := visit(path, a, b); err != nil || a.tree() == b.tree() {
			return err
		}
		return f.changes(path, a.tree(), b.tree(), visit)
	})
}

// walk visits every entry at every depth.
func (f *forest) walk(tree Hash, visit func(path string, e *Entry) error) error {
	return f.changes("", Hash{}, tree, func(path string, _, e *Entry) error { return visit(path, e) })
}

// lookup returns nil if the tree has no such path.
func (f *forest) lookup(tree Hash, path string) (e *Entry, err error) {
	for name := range strings.SplitSeq(path, "/") {
		c := f.cursor(tree)
		for e, err = c.peek(); e != nil && e.Name < name; e, err = c.peek() {
			c.ready = false
		}
		if e == nil || e.Name != name {
			return nil, err
		}
		tree = e.tree()
	}
	return e, nil
}

// treeWriter makes a tree of entries that come in the order of their names.
type treeWriter struct {
	forest  *forest
	known   map[Hash]bool // pages that the forest has already
	page    []byte
	entries int
	pages   []Hash
}

func (w *treeWriter) add(e *Entry) {
	if w.entries == 0 {
		w.page = append(w.page[:0], entriesPage)
	}
	w.page = appendEntry(w.page, e)
	if w.entries++; endsPage(e.Name, w.entries, len(w.page)) {
		w.endPage()
	}
}

func (w *treeWriter) endPage() {
	w.pages, w.entries = append(w.pages, w.put(w.page)), 0
}

func (w *treeWriter) put(page []byte) Hash {
	h := Hash(sha256.Sum256(page))
	if !w.known[h] {
		w.forest.made[h] = string(page)
	}
	return h
}

func (w *treeWriter) finish() Hash {
	if w.entries > 0 {
		w.endPage()
	}
	switch len(w.pages) {
	case 0:
		return Hash{}
	case 1:
		return w.pages[0]
	}
	index := []byte{indexPage}
	for _, h := range w.pages {
		index = append(index, h[:]...)
	}
	return w.put(index)
}
