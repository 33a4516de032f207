package arrival

import (
	"path/filepath"

	"signalbox/appliance/archive/files/beneath"
)

// Path is the directory for another program that fills it, by appending to what is right.
func (d *Dir) Path() string { return filepath.Join(d.o.Root.Dir(), d.o.Dir) }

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
