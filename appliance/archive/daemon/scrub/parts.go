package scrub

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"signalbox/store"
)

// partFiles is how many files of a folder make a new part. A part is cut again once it has twice as many.
const partFiles = 1000

// errReplaced ends the work on a record that somebody else has written meanwhile.
var errReplaced = errors.New("the copy was committed again")

// part has the files of a record from one path up to another. Those of a folder are sorted. A torrent has one part, in its own order.
type part struct {
	from, until string // "" is the start, or the end
	files       []file
	unsaved     bool // it differs from what is stored
}

// parts calls do for each part of a record, in order and at least once.
type parts func(do func(part) error) error

// pending are the changes to a record's parts that putFiles stores.
type pending struct {
	replaceAll bool
	emptied    []string
	parts      []encodedPart
}

type encodedPart struct{ from, files string }

func (p *pending) changes() bool {
	return p.replaceAll || len(p.emptied) > 0 || len(p.parts) > 0
}

// access reads and rewrites files a part at a time.
type access struct {
	view func(func(store.Reader) error) error
}

// access takes a transaction for each part.
func (s *Scrubber) access(ctx context.Context) access {
	return access{
		view: func(read func(store.Reader) error) error { return s.o.Store.View(ctx, read) },
	}
}

// accessIn works inside one transaction.
func accessIn(tx store.Reader) access {
	return access{
		view: func(read func(store.Reader) error) error { return read(tx) },
	}
}

// parts are the stored ones. They fail with errReplaced once the record has another version.
func (a access) parts(c *record) parts {
	id, version := c.id, c.version
	view := func(read func(store.Reader) error) error {
		return a.view(func(tx store.Reader) error {
			if err := checkVersion(tx, id, version); err != nil {
				return err
			}
			return read(tx)
		})
	}
	return func(do func(part) error) error {
		var bounds []string
		if err := view(func(tx store.Reader) (err error) {
			bounds, err = selectLaterParts(tx, id)
			return err
		}); err != nil {
			return err
		}
		from := ""
		for _, until := range append(bounds, "") {
			p := part{from: from, until: until}
			if err := view(func(tx store.Reader) (err error) {
				p.files, err = selectPart(tx, id, from)
				return err
			}); err != nil {
				return err
			}
			if err := do(p); err != nil {
				return err
			}
			from = until
		}
		return nil
	}
}

// eachFile calls do for the stored files, in order.
func (a access) eachFile(c *record, do func(*file) error) error {
	return a.parts(c)(func(p part) error {
		for i := range p.files {
			if err := do(&p.files[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

// filter returns the stored files that are wanted.
func (a access) filter(c *record, wanted func(*file) bool) (files []file, err error) {
	err = a.eachFile(c, func(f *file) error {
		if wanted(f) {
			files = append(files, *f)
		}
		return nil
	})
	return files, err
}

func everyFile(*file) bool { return true }

// edit lets change alter each file but for its path.
func (a access) edit(c *record, change func(*file)) error {
	return a.parts(c)(func(was part) error {
		now := was
		now.files = slices.Clone(was.files)
		for i := range now.files {
			change(&now.files[i])
		}
		return a.replace(c, was, now)
	})
}

// replace has a part stored with the record, unless it is the one that it was made from.
func (a access) replace(c *record, was, now part) error {
	p := &c.pending
	if !was.unsaved && now.from == was.from && slices.Equal(now.files, was.files) {
		return nil
	}
	if len(now.files) == 0 {
		p.emptied = append(p.emptied, now.from)
		return nil
	}
	text, err := json.Marshal(now.files)
	if err != nil {
		return err
	}
	p.parts = append(p.parts, encodedPart{now.from, string(text)})
	return nil
}

// rewrite has change work on a record, an empty one if there is none, and runs the put that it returns, unless that is nil. change
// may look at the disk, so it runs outside the transaction, and again if somebody else has written meanwhile. revision differs after
// each write of the record; "" leaves it alone.
func (s *Scrubber) rewrite(ctx context.Context, id string, revision func(store.Reader, string) (string, error),
	change func(*record) (put func(*store.Tx) error, err error)) error {
	once := func() error {
		var c *record
		var before string
		if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
			if before, err = revision(tx, id); err != nil {
				return err
			}
			c, err = selectOrEmpty(tx, id)
			return err
		}); err != nil || before == "" {
			return err
		}
		put, err := change(c)
		if err != nil || put == nil {
			return err
		}
		return s.o.Store.Update(ctx, "scrub.record", func(tx *store.Tx) error {
			now, err := revision(tx, id)
			if err != nil {
				return err
			}
			if now != before {
				return errReplaced
			}
			return put(tx)
		})
	}
	for {
		if err := once(); !errors.Is(err, errReplaced) {
			return err
		}
	}
}
