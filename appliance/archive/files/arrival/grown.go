package arrival

import (
	"context"
	"encoding/hex"

	"signalbox/appliance/archive/files/beneath"
)

// What follows is for carriers that cannot ask the source for a digest, and for those that do not write the files themselves.

// Settle leaves of each file only what is known to be right, so that the rest can be appended. A whole file that is not on record
// is known by its digest.
func (d *Dir) Settle(ctx context.Context) error {
	for i, f := range d.o.Files {
		if d.Whole(i) {
			continue
		}
		want, err := d.Want(i)
		if err != nil {
			return err
		}
		if want.From == want.Until {
			continue
		}
		keep := want.From
		if want.From == 0 && want.Until == f.Bytes {
			sum, err := d.Digest(ctx, i, want)
			if err != nil {
				return err
			}
			if hex.EncodeToString(sum[:]) == f.SHA256 {
				keep = f.Bytes
			}
		}
		w, err := d.Begin(i, keep)
		if err != nil {
			return err
		}
		end := w.Close
		if keep == f.Bytes {
			end = w.End
		}
		if err := end(); err != nil {
			return err
		}
	}
	return nil
}

// Place has a file made in one piece, as a link or a clone is, unless something of it is there. put gets the root and the name in
// it, flushes the file, and leaves nothing when it fails.
func (d *Dir) Place(i int, put func(root *beneath.Root, name string) error) error {
	d.mu.Lock()
	exists := d.exists[i]
	d.mu.Unlock()
	if exists {
		return nil
	}
	if err := put(d.o.Root, d.name(i)); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.exists[i], d.outdated = true, true // and not dirty: a link must not be opened for writing
	d.advance(i, whole)
	d.o.Progress(d.files, d.logical, d.data)
	return nil
}

// Path is the directory for another program that fills it, by appending to what is right.
func (d *Dir) Path() string { return d.o.Root.Path(d.o.Dir) }

// AuxPath is where that program must put the artifacts.
func (d *Dir) AuxPath() string { return d.o.Root.Path(d.o.Dir + "/" + d.aux) }

// Grown takes over what such a program has added to a file, and reports whether there was anything.
func (d *Dir) Grown(i int) (bool, error) {
	if d.Whole(i) {
		return false, nil
	}
	st, err := d.o.Root.Lstat(d.name(i))
	if beneath.IsNotFound(err) {
		return false, nil
	}
	if err != nil || !st.Mode.IsRegular() || st.Size > d.o.Files[i].Bytes {
		return false, err // the check of the payload names it
	}
	d.mu.Lock()
	had := d.have[i]
	d.exists[i] = true
	d.mu.Unlock()
	offset := st.Size
	if offset == d.o.Files[i].Bytes {
		offset = whole
	} else if offset <= had {
		return false, nil
	}
	d.wrote(i, offset, int(min(st.Size-had, flushBytes)))
	return true, nil
}

// Doubt takes back what Grown has lately taken over of a file that the program has failed to write: its size may count bytes that
// were lost. A network file system tells of that once, so the last flushes may have succeeded only because the program was told.
func (d *Dir) Doubt(i int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, gained := range []map[int]int64{d.dirty, d.flushed[0], d.flushed[1]} { // the oldest last
		if before, ok := gained[i]; ok {
			d.advance(i, before)
		}
	}
	d.outdated = true
	d.o.Progress(d.files, d.logical, d.data)
}
