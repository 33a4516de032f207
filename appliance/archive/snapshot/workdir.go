package snapshot

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

// workdir is a directory that shows a tree as plain files, during one operation: a backup's destination, or what is being restored.
// It finds contents by their hashes wherever they lie, so no state of an interrupted operation has to be recorded.
type workdir struct {
	ctx    context.Context
	root   *beneath.Root
	stamps *stamps
	inventory
	neighbours

	incoming string // this operation's directory for contents that have arrived and have no place yet
	batches  int    // in it
	// staged has the files that were fetched for stagedTree under their paths, so that a new directory is one rename.
	staged     string
	stagedTree Hash
	areas      []string // the directories of contents that are not shown
	keepFree   int64
	// exact is set for a restore. A plain copy gets no privileges from its source, and stays readable for its daemon.
	exact bool

	open     [4]openDir // the one used last comes first
	dirty    map[string]bool
	readBack *beneath.ReadBack
	wait     func(context.Context, int) error // of a scrub
}

type openDir struct {
	path string
	root *beneath.Root
}

func (w *workdir) close() {
	for _, d := range w.open {
		if d.root != nil {
			d.root.Close()
		}
	}
	clear(w.open[:])
}

// at returns the directory of a path and the name in it. The directory stays open while three others are used.
func (w *workdir) at(path string) (*beneath.Root, string, error) {
	dir, name := split(path)
	i := slices.IndexFunc(w.open[:], func(d openDir) bool { return d.root != nil && d.path == dir })
	if i < 0 {
		root, err := w.root.Sub(dir)
		if err != nil {
			return nil, "", err
		}
		if i = len(w.open) - 1; w.open[i].root != nil {
			w.open[i].root.Close()
		}
		w.open[i] = openDir{dir, root}
	}
	d := w.open[i]
	copy(w.open[1:], w.open[:i])
	w.open[0] = d
	return d.root, name, nil
}

// lstat reports a path that does not exist as nil.
func (w *workdir) lstat(path string) (*beneath.Stat, error) {
	dir, name, err := w.at(path)
	var st beneath.Stat
	if err == nil {
		st, err = dir.Lstat(name)
	}
	if err == nil {
		return &st, nil
	}
	if code := beneath.CodeOf(err); code == beneath.NotFound || code == beneath.PathUnsafe { // a file or a link stands above it
		return nil, nil
	}
	return nil, err
}

// change adds or removes a name, which the next flush makes durable.
func (w *workdir) change(path string, do func(dir *beneath.Root, name string) error) error {
	dir, name, err := w.at(path)
	if err != nil {
		return err
	}
	if w.dirty == nil {
		w.dirty = map[string]bool{}
	}
	parent, _ := split(path)
	w.dirty[parent] = true
	return do(dir, name)
}

func (w *workdir) unlink(path string) error { return w.change(path, (*beneath.Root).Unlink) }

func (w *workdir) rmdir(path string) error {
	err := w.change(path, (*beneath.Root).Rmdir)
	if err == nil {
		w.close()
	}
	return err
}

// mkdirAll makes private directories.
func (w *workdir) mkdirAll(path string) error {
	mkdir := func(dir *beneath.Root, name string) error { return dir.Mkdir(name, 0o700) }
	if st, err := w.lstat(path); err != nil || st != nil && st.Mode.IsDir() {
		return err
	}
	if parent, _ := split(path); parent != "" {
		if err := w.mkdirAll(parent); err != nil {
			return err
		}
	}
	return w.change(path, mkdir)
}

// rename never replaces anything.
func (w *workdir) rename(from, to string) error {
	return w.change(from, func(fromDir *beneath.Root, fromName string) error {
		return w.change(to, func(toDir *beneath.Root, toName string) error {
			return fromDir.RenameNoReplace(fromName, toDir, toName)
		})
	})
}

// move renames a file whose content is known, and returns it as it is afterwards.
func (w *workdir) move(from, to string, st *beneath.Stat, known stamped) (*beneath.Stat, error) {
	err := w.rename(from, to)
	if beneath.IsCrossDevice(err) {
		err, known.Attrs = w.moveBetweenMounts(from, to, st, known.Hash), 0
	}
	if err != nil {
		return nil, err
	}
	return w.restamp(from, to, st, known)
}

// moveBetweenMounts unlinks the file only when its copy is read back.
func (w *workdir) moveBetweenMounts(from, to string, st *beneath.Stat, h Hash) error {
	wanted := []Wanted{{Path: from, Hash: h, Size: st.Size}}
	open := func(Wanted) (*beneath.File, error) { return w.root.Open(from) }
	err := sendFiles(w.ctx, wanted, open, func(file Wanted, c Content) error { return w.write(to, file, c) })
	if err != nil {
		return err
	}
	if found, _, err := w.hashFromDisk(w.root.ReadBack(), to); err != nil || found != h {
		return errors.Join(err, ErrChanged, w.unlink(to))
	}
	return w.unlink(from)
}

// restamp carries what is known of a file over a change that we have made to its name or attributes.
func (w *workdir) restamp(from, to string, before *beneath.Stat, known stamped) (*beneath.Stat, error) {
	after, err := w.lstat(to)
	if err != nil {
		return nil, err
	}
	if after == nil {
		return nil, ErrChanged
	}
	stamp := stampOf(to, *after)
	if before != nil && stampOf(from, *before) != stamp {
		w.stamps.Withdraw(stampOf(from, *before))
	}
	w.stamps.Put(stamp, known)
	return after, nil
}

// moveInto moves something into an area under its path. Where that is taken, or the file system refuses it, it gets another name.
func (w *workdir) moveInto(area, path string, move func(to string) error) (to string, err error) {
	if to = join(area, path); len(to) < pathrule.MaxPath {
		parent, _ := split(to)
		if err = w.mkdirAll(parent); err == nil {
			err = move(to)
		}
		if err == nil {
			return to, nil
		}
		if p, _ := problemOf(path, err); p.Cause != NotStored {
			return "", err
		}
	}
	if err := w.mkdirAll(area); err != nil {
		return "", err
	}
	to = join(area, "unnamed-"+rand.Text())
	return to, move(to)
}

// moveContent moves a file into an area under a path, and keeps track of its content.
func (w *workdir) moveContent(from string, st *beneath.Stat, h Hash, area, path string) error {
	to, err := w.moveInto(area, path, func(to string) error {
		_, err := w.move(from, to, st, stamped{Hash: h})
		return err
	})
	if err == nil {
		w.recordMove(from, to, h)
	}
	return err
}

// flush makes the changes of names durable.
func (w *workdir) flush() error {
	dirty := w.dirty
	w.dirty = nil
	if flusher := w.root.FlusherFor("", len(dirty)); flusher != nil {
		defer flusher.Close()
		if mounts, err := w.root.Mounts(); err == nil && len(mounts) == 0 {
			return flusher.Flush()
		}
	}
	for dir := range dirty {
		if _, err := w.root.SyncDir(dir); err != nil && !beneath.IsNotFound(err) && beneath.CodeOf(err) != beneath.PathUnsafe {
			return err
		}
	}
	return nil
}

// writeFile writes a small file of our own under a name that may exist, and does not sync it.
func (w *workdir) writeFile(path string, data []byte) error {
	parent, _ := split(path)
	if err := w.mkdirAll(parent); err != nil {
		return err
	}
	return w.change(path, func(dir *beneath.Root, name string) error {
		f, err := dir.Create(name, 0o600)
		if beneath.CodeOf(err) == beneath.PathConflict && dir.Unlink(name) == nil {
			f, err = dir.Create(name, 0o600)
		}
		if err != nil {
			return err
		}
		_, err = f.WriteAt(data, 0)
		return errors.Join(err, f.Close())
	})
}
