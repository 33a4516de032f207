package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

// Origin is where trees and contents come from: a Scan, a Reader, or either on another machine. Nothing that it says is trusted.
type Origin interface {
	// Pages returns the pages of trees, in the order of the hashes.
	Pages(ctx context.Context, hashes []Hash) ([][]byte, error)
	// Send calls receive once for each file, in order. An error of receive ends it.
	Send(ctx context.Context, files []Wanted, receive func(Wanted, Content) error) error
}

// Wanted is a request for one content.
type Wanted struct {
	Path string
	Hash Hash
	Size int64
	// Room is what the receiver has left. It takes no content that has more data, so an origin need not send that.
	Room int64
	// Verify has the origin read the file before it sends it, because an earlier attempt brought other bytes.
	Verify bool

	stage bool // see workdir.staged
}

// Content is the response to it. It is valid until receive returns.
type Content interface {
	// DataBytes is about how much of the file is not holes.
	DataBytes() int64
	// CopyTo writes all but the holes. An error that is neither ErrChanged, ErrDamaged nor the writer's makes the file unreadable.
	CopyTo(io.WriterAt) error
}

const bufferBytes = 256 << 10 // small enough to stay in the processor's cache between reading and hashing

var buffers = sync.Pool{New: func() any { return new(beneath.UncachedBuffer(bufferBytes)) }}

// hashFile hashes the first size bytes of a file. It fails with ErrChanged if there are fewer.
func hashFile(ctx context.Context, f io.ReaderAt, size int64, wait func(context.Context, int) error) (h Hash, err error) {
	sum := sha256.New()
	err = readRange(ctx, f, 0, size, func(data []byte, _ int64) error {
		if sum.Write(data); wait == nil {
			return nil
		}
		return wait(ctx, len(data))
	})
	sum.Sum(h[:0])
	return h, err
}

func readRange(ctx context.Context, f io.ReaderAt, from, to int64, each func(data []byte, offset int64) error) error {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	for ; from < to; from += bufferBytes {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		data, err := (*buf)[:min(bufferBytes, to-from)], error(nil)
		if uncached, ok := f.(*beneath.Uncached); ok { // its ReadAt would copy everything once more
			data, err = uncached.Read(*buf, from, len(data))
		} else {
			_, err = f.ReadAt(data, from)
		}
		if err == io.EOF {
			return ErrChanged
		} else if err != nil {
			return err
		}
		if err := each(data, from); err != nil {
			return err
		}
	}
	return nil
}

// fileContent serves the first bytes of a file, so that a log which has grown since the scan still has the wanted content.
type fileContent struct {
	ctx    context.Context
	wanted Wanted
	file   *beneath.File
	stat   beneath.Stat
	err    error // why there is no file
}

func (c *fileContent) DataBytes() int64 { return min(c.wanted.Size, c.stat.Allocated) }

func (c *fileContent) CopyTo(w io.WriterAt) error {
	if c.err != nil {
		return c.err
	}
	if c.wanted.Verify {
		if h, err := hashFile(c.ctx, c.file, c.wanted.Size, nil); err != nil {
			return err
		} else if h != c.wanted.Hash {
			return ErrChanged
		}
	}
	// A file system may report fresh data as a hole. The second attempt therefore goes by the bytes.
	mayHaveHoles := c.stat.Allocated < c.stat.Size
	for start, end := int64(0), c.wanted.Size; start < c.wanted.Size; start, end = end, c.wanted.Size {
		var err error
		if mayHaveHoles && !c.wanted.Verify {
			if start, end, err = c.file.NextData(start, end); err != nil {
				return err
			}
		}
		err = readRange(c.ctx, c.file, start, end, func(data []byte, offset int64) error {
			if mayHaveHoles && !slices.ContainsFunc(data, func(b byte) bool { return b != 0 }) {
				return nil
			}
			_, err := w.WriteAt(data, offset)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// sendFiles implements Origin.Send for files that open finds.
func sendFiles(ctx context.Context, files []Wanted, open func(Wanted) (*beneath.File, error), receive func(Wanted, Content) error) error {
	for _, wanted := range files {
		c := fileContent{ctx: ctx, wanted: wanted}
		if c.file, c.err = open(wanted); c.err == nil {
			c.stat, c.err = c.file.Stat()
		}
		err := receive(wanted, &c)
		if c.file != nil {
			c.file.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendPages implements Origin.Pages.
func (f *forest) sendPages(hashes []Hash) ([][]byte, error) {
	pages := make([][]byte, len(hashes))
	for i, h := range hashes {
		page, err := f.page(h)
		if err != nil {
			return nil, err
		}
		pages[i] = []byte(page)
	}
	return pages, nil
}

const (
	pagesPerRequest = 64
	// maxEntries refuses trees that name each other so often that walking them would never end.
	maxEntries = 1 << 28
)

// pull fetches the pages of a tree that the forest lacks or has damaged, from the top down, and hands each to keep.
func (f *forest) pull(from Origin, tree Hash, keep func(Hash, []byte) error) error {
	seen := map[Hash]bool{{}: true}
	var missing []Hash
	var visit func(Hash) error
	visit = func(h Hash) error {
		if seen[h] {
			return nil
		}
		seen[h] = true
		page, err := f.page(h)
		if errors.Is(err, ErrDamaged) {
			missing = append(missing, h)
			return nil
		} else if err != nil {
			return err
		}
		return eachName(page, visit, nil)
	}
	if err := visit(tree); err != nil {
		return err
	}
	for len(missing) > 0 {
		hashes := missing[:min(len(missing), pagesPerRequest)]
		missing = missing[len(hashes):]
		pages, err := requestPages(f.ctx, from, hashes)
		if err != nil {
			return err
		}
		for i, h := range hashes {
			if err := errors.Join(eachName(string(pages[i]), visit, nil), keep(h, pages[i])); err != nil {
				return err
			}
		}
	}
	return nil
}

func requestPages(ctx context.Context, from Origin, hashes []Hash) ([][]byte, error) {
	pages, err := from.Pages(ctx, hashes)
	for i, h := range hashes {
		if err == nil && (i >= len(pages) || len(pages[i]) > MaxPageBytes || sha256.Sum256(pages[i]) != h) {
			err = fmt.Errorf("the origin sent other bytes for tree %s", h)
		}
	}
	return pages, err
}

// eachName visits the pages that a page names and, if file is set, its files that have a content.
func eachName(page string, child func(Hash) error, file func(*Entry) error) error {
	pages, err := listedPages(page)
	if err != nil || page == "" {
		return errMalformed
	}
	var e Entry
	for d := (decoder{rest: page[1:]}); page[0] == entriesPage && d.rest != "" && err == nil; {
		if err = d.entry(&e); e.tree() != (Hash{}) {
			pages = append(pages, e.Hash)
		} else if err == nil && e.hasContent() && file != nil {
			err = file(&e)
		}
	}
	for i := 0; i < len(pages) && err == nil; i++ {
		err = child(pages[i])
	}
	return err
}

// validate refuses a tree that no scan can have made. It passes over what the valid tree known has too.
func (f *forest) validate(known, tree Hash) error {
	entries := 0
	return f.changes("", known, tree, func(path string, _, e *Entry) error {
		if e == nil {
			return nil
		}
		err := e.validate()
		switch entries++; {
		case entries > maxEntries:
			return fmt.Errorf("the tree has more than %d entries", maxEntries)
		case path == beneath.ControlDir:
			err = errors.New("that name is reserved")
		case len(path) > pathrule.MaxPath:
			err = fmt.Errorf("its path has more than %d bytes", pathrule.MaxPath)
		}
		if err != nil {
			return fmt.Errorf("the tree has an invalid entry %.200q: %w", path, err)
		}
		return nil
	})
}
