// Package arrival writes the files of a job directory as they come from another machine, and knows after any
// interruption what need not come again (archive 6.5).
//
// Only what was flushed is put on record, and only the record is trusted. Whatever else lies under a file's name, be it
// from a killed process or from another carrier, is kept if the source finds the same digest for it.
package arrival

import (
	"context"
	"crypto/sha256"
	"io"
	"path"
	"strings"
	"sync"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/kit/wake"
)

// File is one file that the manifest lists.
type File = layout.File

// Options describe a job directory that exists and is the job's own.
type Options struct {
	Root  *beneath.Root
	Dir   string // relative to the root
	Files []File
	// Record is what Keep was given last for these files; nil at first.
	Record []byte
	// Keep stores a record of at most MaxRecord bytes durably.
	Keep func(ctx context.Context, record []byte) error
	// Progress is told what is there, one call at a time. It must not block.
	Progress func(files int, logical, data int64)
}

// whole stands for the offset of a file that is complete.
const whole = -1

// Dir is a job directory that is being filled. It is safe for concurrent use, by one goroutine for each file.
type Dir struct {
	o       Options
	aux     string           // the name of layout.Aux on this disk
	flusher *beneath.Flusher // nil: each file is flushed
	due     chan struct{}

	mu            sync.Mutex
	have          []int64 // of each file: the offset up to which it is right, or whole
	exists        []bool
	dirty         map[int]int64 // written since the last flush: the offset before
	dirtyBytes    int64
	flushed       [2]map[int]int64 // dirty as the last flush and the one before found it
	outdated      bool             // the record is, though nothing may be dirty
	files         int
	logical, data int64
}

// Open compares the record with what is there.
func Open(ctx context.Context, o Options) (*Dir, error) {
	d := &Dir{o: o, due: make(chan struct{}, 1), have: make([]int64, len(o.Files)), exists: make([]bool, len(o.Files)), dirty: map[int]int64{}}
	names := map[string]bool{}
	// A process may have been killed while it made the job directory.
	_, err := o.Root.MkdirAll(path.Join(o.Dir, layout.Payload), 0o700)
	if err != nil {
		return nil, err
	}
	if d.aux, err = layout.MakeAux(o.Root, o.Dir); err != nil {
		return nil, err
	}
	for sub, onDisk := range map[string]string{layout.Payload: layout.Payload, layout.Aux: d.aux} {
		if err := o.Root.ReadDir(path.Join(o.Dir, onDisk), func(e beneath.Entry) error {
			names[sub+"/"+e.Name] = true
			return nil
		}); err != nil {
			return nil, err
		}
	}
	lost := false
	for i, kept := range decode(o.Record, len(o.Files)) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if names[o.Files[i].Name] {
			if err := d.survey(i, kept); err != nil {
				return nil, err
			}
		}
		lost = lost || d.have[i] != kept
	}
	// What comes anew must not pass for durable under the old record.
	if lost {
		if err := o.Keep(ctx, encode(d.have)); err != nil {
			return nil, err
		}
	}
	d.flusher = o.Root.Flusher(o.Dir)
	o.Progress(d.files, d.logical, d.data)
	return d, nil
}

// survey takes over what the record says of a file, if the file agrees, and removes one that cannot be gone on with.
func (d *Dir) survey(i int, kept int64) error {
	st, err := d.o.Root.Lstat(d.name(i))
	switch bytes := d.o.Files[i].Bytes; {
	case err != nil:
		return err
	case st.Mode.IsRegular() && kept == whole && st.Size == bytes:
		d.advance(i, whole)
	case !st.Mode.IsRegular() || st.Nlink != 1 || st.Size > bytes || st.Mode&0o600 != 0o600:
		return d.o.Root.Unlink(d.name(i)) // a second name may be the source's content itself
	case kept > 0 && kept <= st.Size:
		d.advance(i, kept)
	}
	d.exists[i] = true
	return nil
}

func (d *Dir) name(i int) string {
	if base, ok := strings.CutPrefix(d.o.Files[i].Name, layout.Aux+"/"); ok {
		return d.o.Dir + "/" + d.aux + "/" + base
	}
	return d.o.Dir + "/" + d.o.Files[i].Name
}

// advance moves a file's offset and the counters. The data of a file that is not whole is an estimate.
func (d *Dir) advance(i int, to int64) {
	f, from := d.o.Files[i], d.have[i]
	d.have[i] = to
	count := func(offset int64, sign int) {
		if offset == whole {
			d.files += sign
			offset = max(f.Bytes, f.Data)
		}
		d.logical += int64(sign) * min(offset, f.Bytes)
		d.data += int64(sign) * min(offset, f.Data)
	}
	count(from, -1)
	count(to, 1)
}

// Files are the files of the directory. Nobody may change them.
func (d *Dir) Files() []File { return d.o.Files }

// Want is what a file lacks: all from From on, or all from Until on if the source has the bytes between as they are here.
type Want struct{ From, Until int64 }

// Whole reports a file that lacks nothing.
func (d *Dir) Whole(i int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.have[i] == whole
}

// Want tells what a file lacks that is not whole.
func (d *Dir) Want(i int) (Want, error) {
	d.mu.Lock()
	have, exists := d.have[i], d.exists[i]
	d.mu.Unlock()
	if !exists {
		return Want{}, nil
	}
	st, err := d.o.Root.Lstat(d.name(i))
	return Want{From: have, Until: max(have, st.Size)}, err
}

// Digest reads the bytes of a file that are in doubt.
func (d *Dir) Digest(ctx context.Context, i int, w Want) ([sha256.Size]byte, error) {
	f, err := d.o.Root.Open(d.name(i))
	if err != nil {
		return [sha256.Size]byte{}, err
	}
	defer f.Close()
	return w.Digest(ctx, f)
}

// Digest is the SHA-256 of the bytes in doubt, or of as many as f has of them.
func (w Want) Digest(ctx context.Context, f io.ReaderAt) (sum [sha256.Size]byte, err error) {
	h, buf := sha256.New(), make([]byte, min(w.Until-w.From, 256<<10))
	for at := w.From; at < w.Until; {
		if ctx.Err() != nil {
			return sum, context.Cause(ctx)
		}
		n, err := f.ReadAt(buf[:min(int64(len(buf)), w.Until-at)], at)
		h.Write(buf[:n])
		if at += int64(n); err == io.EOF {
			break
		} else if err != nil {
			return sum, err
		}
	}
	h.Sum(sum[:0])
	return sum, nil
}

// Writer writes one file from its beginning to its end.
type Writer struct {
	d     *Dir
	f     *beneath.File
	index int
	size  int64
}

// Begin opens a file that is right up to the offset, which is From or Until of its Want, and drops the rest.
func (d *Dir) Begin(i int, offset int64) (_ *Writer, err error) {
	d.mu.Lock()
	exists := d.exists[i]
	d.mu.Unlock()
	w := &Writer{d: d, index: i, size: offset}
	if !exists {
		if w.f, err = d.o.Root.Create(d.name(i), 0o600); err != nil {
			return nil, err
		}
		d.mu.Lock()
		d.exists[i] = true
		d.mu.Unlock()
		return w, nil
	}
	if w.f, err = d.o.Root.OpenWrite(d.name(i)); err != nil {
		return nil, err
	}
	if err := w.f.Truncate(offset); err != nil {
		w.f.Close()
		return nil, err
	}
	d.wrote(i, offset, 0)
	return w, nil
}

// WriteAt writes at or after the end of the last write. What lies between stays a hole.
func (w *Writer) WriteAt(p []byte, offset int64) error {
	if _, err := w.f.WriteAt(p, offset); err != nil {
		return w.doubt(err)
	}
	w.size = offset + int64(len(p))
	w.d.wrote(w.index, w.size, len(p))
	return nil
}

// End makes the rest of the file a hole, and closes it as whole.
func (w *Writer) End() error {
	if bytes := w.d.o.Files[w.index].Bytes; w.size < bytes {
		if err := w.f.Truncate(bytes); err != nil {
			w.f.Close()
			return w.doubt(err)
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	w.d.wrote(w.index, whole, 0)
	return nil
}

// Close closes a file that is not whole.
func (w *Writer) Close() error { return w.doubt(w.f.Close()) }

// doubt takes back what the file has gained since the last flush, if there is an error. A network file system tells of a full
// disk late and once: it may be earlier bytes that are lost, and the next flush succeeds.
func (w *Writer) doubt(err error) error {
	if err == nil {
		return nil
	}
	w.d.mu.Lock()
	defer w.d.mu.Unlock()
	if before, ok := w.d.dirty[w.index]; ok {
		w.d.advance(w.index, before)
		w.d.o.Progress(w.d.files, w.d.logical, w.d.data)
	}
	return err
}

func (d *Dir) wrote(i int, offset int64, bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.dirty[i]; !ok {
		d.dirty[i] = d.have[i]
	}
	d.advance(i, offset)
	if d.dirtyBytes += int64(bytes); d.dirtyBytes >= flushBytes {
		wake.Hint(d.due)
	}
	d.o.Progress(d.files, d.logical, d.data)
}
