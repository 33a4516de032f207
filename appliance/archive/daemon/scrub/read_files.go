package scrub

import "signalbox/store"

// readPage is how many files of a reading are loaded at once.
const readPage = 2000

// readFiles calls do for each file of a reading, in the order of their paths.
type readFiles func(do func(readFile) error) error

// fileEdits are the changes to the files of a reading that putReadFiles stores.
type fileEdits struct {
	dropAll bool
	drop    []string
	put     []readFile
}

func (e *fileEdits) empty() bool { return !e.dropAll && len(e.drop) == 0 && len(e.put) == 0 }

// readCursor goes through the stored files of a reading.
type readCursor struct {
	access
	id    string
	page  []readFile
	after string
	ended bool
}

// peek returns the next file, and nil at the end.
func (c *readCursor) peek() (*readFile, error) {
	if len(c.page) == 0 && !c.ended {
		if err := c.view(func(tx store.Reader) (err error) {
			c.page, err = selectReadFiles(tx, c.id, c.after, readPage)
			return err
		}); err != nil {
			return nil, err
		}
		c.ended = len(c.page) < readPage
	}
	if len(c.page) == 0 {
		return nil, nil
	}
	return &c.page[0], nil
}

func (c *readCursor) pop() readFile {
	f := c.page[0]
	c.page, c.after = c.page[1:], f.path
	return f
}

// readFiles are the stored ones.
func (a access) readFiles(id string) readFiles {
	return func(do func(readFile) error) error {
		c := readCursor{access: a, id: id}
		for {
			if next, err := c.peek(); next == nil {
				return err
			}
			if err := do(c.pop()); err != nil {
				return err
			}
		}
	}
}

// merge replaces the files of a reading with others, which come in the order of their paths. Only what differs becomes an edit.
type merge struct {
	*reading
	stored  readCursor
	current *readFile // the stored file of the path that was advanced to, until it is kept
}

func (a access) merge(r *reading) *merge {
	return &merge{reading: r, stored: readCursor{access: a, id: r.id}}
}

// advance returns the stored file of a path. Those before it that were not kept are dropped.
func (m *merge) advance(path string) (was readFile, recorded bool, err error) {
	if err := m.dropWhile(func(stored string) bool { return stored < path }); err != nil {
		return was, false, err
	}
	next, err := m.stored.peek()
	if next == nil || next.path != path {
		return was, false, err
	}
	m.current = new(m.stored.pop())
	return *m.current, true, nil
}

// keep gives the file of the path that was advanced to.
func (m *merge) keep(f readFile) {
	if m.current == nil || *m.current != f {
		m.edits.put = append(m.edits.put, f)
	}
	m.current = nil
}

// end drops the rest.
func (m *merge) end() error { return m.dropWhile(func(string) bool { return true }) }

func (m *merge) dropWhile(passed func(path string) bool) error {
	if m.current != nil {
		m.edits.drop = append(m.edits.drop, m.current.path)
		m.current = nil
	}
	for {
		next, err := m.stored.peek()
		if next == nil || !passed(next.path) {
			return err
		}
		m.edits.drop = append(m.edits.drop, m.stored.pop().path)
	}
}
