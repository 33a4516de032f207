package snapshot

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"syscall"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

const (
	// A batch is flushed and read back as one. An interruption costs no more than reading it again.
	batchFiles = 2048
	batchBytes = 1 << 30

	readsAtOnce = 128

	// blockBytes is more than any file system adds to a file.
	blockBytes = 1 << 20
)

type sender func(ctx context.Context, files []Wanted, receive func(Wanted, Content) error) error

// originError is a failure on the other side of a copy, which says nothing about our disk.
type originError struct{ error }

func (e originError) Unwrap() error { return e.error }

// sink takes the bytes of one file.
type sink struct {
	file      *beneath.File
	size, end int64
	err       error
}

func (s *sink) WriteAt(data []byte, offset int64) (n int, err error) {
	if offset < s.end || offset > s.size-int64(len(data)) {
		return 0, errors.New("the origin sent bytes out of order, or beyond the file's end")
	}
	s.end = offset + int64(len(data))
	n, s.err = s.file.WriteAt(data, offset)
	return n, s.err
}

// write makes a new private file. It leaves nothing if it fails.
func (w *workdir) write(path string, file Wanted, c Content) error {
	var f *beneath.File
	err := w.change(path, func(dir *beneath.Root, name string) (err error) {
		f, err = dir.Create(name, 0o600)
		return err
	})
	if err != nil {
		return err
	}
	out := sink{file: f, size: file.Size}
	if err = c.CopyTo(&out); err != nil && out.err == nil {
		err = originError{err}
	} else if err == nil && out.end < file.Size {
		err = f.Truncate(file.Size)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = w.unlink(path)
	}
	return err
}

// room is how many bytes contents may take. A reserve stays for the trees, directories and records of a run, so that a full disk still
// gets a snapshot of what fits.
func (w *workdir) room() (int64, error) {
	total, free, err := w.root.Space()
	if total == 0 { // some network file systems report no size
		return math.MaxInt64, err
	}
	reserve := min(max(total/200, 4<<20), 256<<20)
	return int64(min(free, math.MaxInt64)) - w.keepFree - int64(reserve), err
}

// receive stores contents as spare files, each flushed and read back, and notes those that fail.
func (w *workdir) receive(send sender, files []Wanted, failed problems) error {
	if len(files) == 0 {
		return nil
	}
	w.batches++
	dir := join(w.incoming, strconv.Itoa(w.batches))
	if err := errors.Join(w.makePrivateDir(w.incoming), w.mkdirAll(dir)); err != nil {
		return err
	}
	room, err := w.room()
	if err != nil {
		return err
	}
	for i := range files {
		files[i].Room = room
	}
	var written []arrival
	next := 0
	err = send(w.ctx, files, func(_ Wanted, c Content) error {
		if next++; next > len(files) {
			return errors.New("the origin sent more files than were requested")
		}
		file := files[next-1]
		needs := min(max(1, c.DataBytes()), file.Size)
		if needs > room { // the estimate errs towards less
			if room, err = w.room(); err != nil {
				return err
			}
		}
		if needs > room {
			return failed.note(file.Path, &beneath.Error{Code: beneath.NoSpace, Op: beneath.OpCreate, Path: file.Path, Err: syscall.ENOSPC})
		}
		at := join(dir, strconv.Itoa(next))
		if file.stage {
			at = cmp.Or(w.stagedPath(file.Path), at)
		}
		err := w.write(at, file, c)
		if err == nil {
			written, room = append(written, arrival{file, at}), room-needs-blockBytes
		} else if _, theirs := errors.AsType[originError](err); theirs && w.ctx.Err() == nil {
			failed.add(unreadProblem(file.Path, err))
			return nil
		}
		return failed.note(file.Path, err)
	})
	if err == nil && next < len(files) {
		err = errors.New("the origin sent fewer files than were requested")
	}
	if err != nil {
		return err
	}
	reading := w.root.ReadBackOwn(len(written))
	for part := range slices.Chunk(written, readsAtOnce) {
		if err := w.accept(reading, part, failed); err != nil {
			return err
		}
	}
	return nil
}

// stagedPath makes the directories above it. It is "" if there can be no such path.
func (w *workdir) stagedPath(path string) string {
	at := join(w.staged, path)
	parent, _ := split(at)
	if len(at) >= pathrule.MaxPath || w.open[0].path != parent && w.mkdirAll(parent) != nil {
		return ""
	}
	return at
}

// arrival is a file that is written and not yet read back.
type arrival struct {
	Wanted
	at string
}

// accept reads new files back. One with other bytes is no content of any snapshot, and is removed.
func (w *workdir) accept(reading *beneath.ReadBack, files []arrival, failed problems) error {
	var open []*beneath.Uncached
	for _, file := range files {
		f, err := reading.OpenNew(file.at)
		if err != nil {
			return err
		}
		defer f.Close()
		open = append(open, f)
	}
	for i, file := range files {
		h, err := hashFile(w.ctx, open[i], open[i].Opened.Size, nil)
		if err == nil && h != file.Hash {
			err = errors.Join(failed.note(file.Path, ErrChanged), w.unlink(file.at))
		} else if err == nil {
			w.stamps.Put(stampOf(file.at, open[i].Opened), stamped{Hash: h})
			w.record(file.at, h)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// makePrivateDir makes a directory that passes no ACL on to the files in it.
func (w *workdir) makePrivateDir(path string) error {
	if err := w.mkdirAll(path); err != nil {
		return err
	}
	dir, name, err := w.at(path)
	if err == nil {
		_, err = dir.SetXattrs(name, nil)
	}
	return err
}

// stage has the next fetch of a tree lay its files out under their paths. The file system must take each name as it is.
func (w *workdir) stage(tree Hash) {
	w.batches++
	w.staged, w.stagedTree = join(w.incoming, strconv.Itoa(w.batches)), tree
}

// fetch gets the contents of a tree that lie nowhere yet, and returns the files that it could not get.
func (w *workdir) fetch(f *forest, from Origin, tree Hash) (problems, error) {
	return w.fetchTwice(f, from, Hash{}, tree, func(_ string, e *Entry, batch map[key]bool, failed problems) (bool, error) {
		if failed == nil && batch[keyOf(e.Hash)] {
			return false, nil
		}
		held, err := w.holds(e)
		if !held {
			batch[keyOf(e.Hash)] = true
		}
		return !held, err
	})
}

// need decides whether a file is requested. It can note in batch what is on its way. failed is set in the second attempt.
type need func(path string, e *Entry, batch map[key]bool, failed problems) (bool, error)

// fetchTwice tries again because another path may have the same content, and another reading the right bytes.
func (w *workdir) fetchTwice(f *forest, from Origin, was, is Hash, needs need) (problems, error) {
	failed, err := w.fetchOnce(f, from, was, is, needs, nil)
	if err == nil && len(failed) > 0 {
		return w.fetchOnce(f, from, was, is, needs, failed)
	}
	return failed, err
}

func (w *workdir) fetchOnce(f *forest, from Origin, was, is Hash, needs need, failedBefore problems) (problems, error) {
	var batch []Wanted
	var bytes int64
	failed, noted, stage := problems{}, map[key]bool{}, failedBefore == nil && w.staged != "" && is == w.stagedTree
	err := f.changes("", was, is, func(path string, old, e *Entry) error {
		if !e.hasContent() || old != nil && old.Hash == e.Hash {
			return nil
		}
		if needed, err := needs(path, e, noted, failedBefore); !needed || err != nil {
			return err
		}
		batch = append(batch, Wanted{Path: path, Hash: e.Hash, Size: e.Size, Verify: failedBefore != nil,
			stage: stage && e.LinkGroup == 0})
		if bytes += min(e.Size, batchBytes); len(batch) < batchFiles && bytes < batchBytes {
			return nil
		}
		full := batch
		batch, bytes = batch[:0], 0
		clear(noted)
		return w.receive(from.Send, full, failed)
	})
	if err != nil {
		return nil, err
	}
	return failed, w.receive(from.Send, batch, failed)
}

// pageStore writes the pages of trees beside a forest's others.
type pageStore struct {
	w       *workdir
	forest  *forest
	written []Hash
}

func (s *pageStore) put(h Hash, page []byte) error {
	s.written = append(s.written, h)
	return s.w.writeFile(s.forest.pagePath(h), page)
}

// keep stores the pages of a tree that are only in memory.
func (s *pageStore) keep(tree Hash) error {
	page, made := s.forest.made[tree]
	if !made {
		return nil
	}
	if _, err := s.forest.storedPage(tree); errors.Is(err, ErrDamaged) {
		if err := s.put(tree, []byte(page)); err != nil {
			return err
		}
	} else if err != nil {
		return err
	}
	delete(s.forest.made, tree)
	return eachName(page, s.keep, nil)
}

// readBack makes the new pages durable, and checks them on the disk.
func (s *pageStore) readBack() error {
	reading := s.w.root.ReadBackOwn(len(s.written))
	for _, want := range s.written {
		if err := s.w.confirm(reading, s.forest.pagePath(want), want); err != nil {
			return err
		}
	}
	s.written = nil
	return nil
}
