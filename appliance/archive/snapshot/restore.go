package snapshot

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/capture"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/snapshot/stamp"
)

// RestoresDir has a directory for each restore into a source, with the files that it has replaced. Nothing expires from it.
const RestoresDir = beneath.ControlDir + "/restores"

// The names in a restore's directory.
const (
	replacedDir     = "replaced"
	undoneDir       = "undone" // the restored files, after the restore was undone
	restoreTrees    = "trees"
	restoreIncoming = "incoming"
	planFile        = "plan.json"
)

// RestoreOptions say what to bring back.
type RestoreOptions struct {
	Tree  Hash  // of a snapshot, an eviction or a record of deleted files
	Attrs Attrs // of the directory itself; they apply unless they are zero or Paths is set
	// Paths limits the restore to some files and directories.
	Paths []string
	// Delete also takes away the files there that the tree lacks.
	Delete bool
	// AddOnly replaces nothing.
	AddOnly bool
	Ignore  func(path string, isDir bool) bool // reports a present path that stays as it is, with all below it
}

// plan is a restore as two states of a directory. Undoing it is the same work with the two exchanged.
type plan struct {
	Was, Is State
}

// Restore is a restore that has been planned. Nothing is changed before Apply.
type Restore struct {
	plan
	root   *beneath.Root
	stamps *stamps
	from   Origin
	pages  map[Hash]string
	unread problems
}

// PlanRestore compares the directory with a tree of the origin. It reads the files, since one that has rotted looks unchanged.
func (s *Source) PlanRestore(ctx context.Context, from Origin, o RestoreOptions) (*Restore, error) {
	sc := newScanner(ctx, s.root, stamp.Load[Hash](s.state, sourceStamps), ScanOptions{Scrub: &Part{}})
	sc.skipDev, sc.skipIno = s.state.Identity()
	return planRestore(sc, from, o)
}

func planRestore(sc *scanner, from Origin, o RestoreOptions) (*Restore, error) {
	selected, err := parsePaths(o.Paths)
	if err != nil {
		return nil, err
	}
	f := sc.forest
	wanted, err := f.pullSelected(from, o.Tree, selected)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(o.Attrs.validate(), f.validate(Hash{}, wanted), f.requirePaths(wanted, selected)); err != nil {
		return nil, err
	}
	sc.only = maps.Clone(selected)
	for _, path := range o.Paths {
		for _, suffix := range companionSuffixes {
			sc.only.add(path + suffix)
		}
	}
	left := pathSet{}
	sc.Ignore = func(path string, isDir bool) bool {
		if o.Ignore != nil && o.Ignore(path, isDir) {
			left.add(path)
		}
		return left[path]
	}
	present, err := sc.run()
	if err != nil {
		return nil, err
	}
	r := &Restore{root: sc.root, stamps: sc.stamps, from: from, pages: f.made, unread: problems{}}
	if r.Was.Attrs, r.Is.Attrs = present.Attrs, present.Attrs; selected[""] && o.Attrs != (Attrs{}) {
		r.Is.Attrs = o.Attrs
	}
	if r.Was.Tree, err = f.overlay(present.Corrupt, present.Tree); err != nil {
		return nil, err
	}
	if wanted, err = r.planUnread(f, wanted, present.Unread, left); err != nil {
		return nil, err
	}
	if o.AddOnly {
		if wanted, err = f.overlay(r.Was.Tree, wanted); err != nil {
			return nil, err
		}
	}
	return r, r.planTree(f, wanted, selected, o.Delete)
}

// planUnread adds to left what could not be read, but for files that are wanted: those are replaced. It returns what is wanted beside left.
func (r *Restore) planUnread(f *forest, wanted Hash, unread []Problem, left pathSet) (Hash, error) {
	replaced := pathSet{}
	for _, p := range unread {
		e, err := f.lookup(wanted, p.Path)
		if err != nil {
			return Hash{}, err
		}
		if st, err := r.root.Lstat(p.Path); err == nil && st.Mode.IsRegular() && e.hasContent() {
			replaced.add(p.Path)
		} else {
			r.unread.add(p)
			left.add(p.Path)
		}
	}
	files, err := f.graft("", Hash{}, wanted, replaced)
	if err == nil {
		files, err = f.withUnknownContents(files)
	}
	if err == nil {
		r.Was.Tree, err = f.overlay(r.Was.Tree, files)
	}
	if err != nil {
		return Hash{}, err
	}
	return f.graft("", wanted, Hash{}, left)
}

// withUnknownContents gives the files of a tree a hash that nothing has, so that an undo does not take their successors away.
func (f *forest) withUnknownContents(tree Hash) (Hash, error) {
	return f.merge("", tree, Hash{}, func(_ string, e, _ *Entry) (*Entry, error) {
		if !e.isDir() {
			e.Hash = Hash{1}
			return e, nil
		}
		below, err := f.withUnknownContents(e.Hash)
		return withTree(e, below), err
	})
}

// pullSelected fetches only the part of a tree at some paths into memory, and returns that part.
func (f *forest) pullSelected(from Origin, tree Hash, selected pathSet) (Hash, error) {
	f.origin = from
	part, err := f.graft("", Hash{}, tree, selected)
	if f.origin = nil; err != nil {
		return Hash{}, err
	}
	return part, f.pull(from, part, func(h Hash, page []byte) error {
		f.made[h] = string(page)
		return nil
	})
}

// planTree works out what the directory has after the restore.
func (r *Restore) planTree(f *forest, wanted Hash, selected pathSet, remove bool) (err error) {
	is := wanted
	if !remove {
		if is, err = f.overlay(wanted, r.Was.Tree); err != nil {
			return err
		}
	}
	if is, err = f.graft("", r.Was.Tree, is, selected); err != nil {
		return err
	}
	logs := pathSet{} // SQLite would apply them to the restored database
	err = f.walk(r.Was.Tree, func(path string, _ *Entry) error {
		database, isLog := folder.DatabaseOf(path)
		if !isLog {
			return nil
		}
		restored, err := f.lookup(wanted, database)
		if _, absent := r.root.Lstat(database); restored.hasContent() && (absent != nil || capture.IsDatabase(r.root, database)) {
			logs.add(path)
		}
		return err
	})
	if err == nil {
		r.Is.Tree, err = f.graft("", is, wanted, logs)
	}
	return err
}

// Changes visits what Apply would do.
func (r *Restore) Changes(ctx context.Context, visit func(Change) error) error {
	return (&forest{ctx: ctx, made: r.pages}).diff(r.Was.Tree, r.Is.Tree, visit)
}

// Apply does the restore, and returns what it could not do. It verifies each content before it replaces anything, and keeps what it
// replaces in RestoresDir under the ID, also what was changed after the plan was made.
func (r *Restore) Apply(ctx context.Context, id string) ([]Problem, error) {
	dir, err := restoreDir(id)
	if err != nil {
		return nil, err
	}
	c := newRestoreCheckout(ctx, r.root, r.stamps, dir, r.plan, replacedDir)
	defer c.close()
	defer r.stamps.Save(false)
	return r.apply(c, dir)
}

// apply fetches a file for each path, also where contents are equal, so that a lack of room shows before anything is replaced.
func (r *Restore) apply(c *checkout, dir string) (_ []Problem, err error) {
	if r.pages == nil {
		return nil, errors.New("the restore was applied already")
	}
	c.forest.made, r.pages = r.pages, nil
	if err := c.savePlan(dir, r.plan); err != nil {
		return nil, err
	}
	clear(c.forest.made)
	if !c.root.NumbersNames() {
		c.stage(c.is)
	}
	groups := map[groupKey]bool{}
	c.failed, err = c.fetchTwice(c.forest, r.from, c.was, c.is, func(path string, e *Entry, _ map[key]bool, failed problems) (bool, error) {
		if _, hasFailed := failed[path]; failed != nil {
			return hasFailed || !c.lists(e.Hash), nil
		}
		isFurtherName := groups[groupOf(e)]
		if e.LinkGroup != 0 {
			groups[groupOf(e)] = true
		}
		return !isFurtherName, nil
	})
	if err != nil {
		return nil, err
	}
	maps.Copy(c.failed, r.unread)
	return c.restore()
}

func restoreDir(id string) (string, error) {
	if id == "" || checkName(id) != nil {
		return "", fmt.Errorf("id: %q is not a name for a directory", id)
	}
	return join(RestoresDir, id), nil
}

func newRestoreCheckout(ctx context.Context, root *beneath.Root, stamps *stamps, dir string, p plan, keepIn string) *checkout {
	w := &workdir{ctx: ctx, root: root, stamps: stamps, exact: true, incoming: join(dir, join(restoreIncoming, rand.Text()[:8])), areas: []string{dir},
		inventory: inventory{pinned: join(dir, keepIn)}}
	return &checkout{workdir: w, forest: newForest(ctx, root, join(dir, restoreTrees)), was: p.Was.Tree, is: p.Is.Tree, attrs: p.Is.Attrs,
		retired: join(dir, keepIn), foreign: join(dir, keepIn), failed: problems{}}
}

func (c *checkout) savePlan(dir string, p plan) error {
	if st, err := c.lstat(join(dir, planFile)); st != nil || err != nil {
		return cmp.Or(err, fmt.Errorf("id: %s exists already", dir))
	}
	pages := pageStore{w: c.workdir, forest: c.forest}
	text, err := json.Marshal(p)
	if err := errors.Join(err, pages.keep(p.Was.Tree), pages.keep(p.Is.Tree), pages.readBack(), c.flush()); err != nil {
		return err
	}
	return c.publish(join(dir, planFile), text)
}

// restore runs the checkout, and tidies up.
func (c *checkout) restore() ([]Problem, error) {
	if err := c.run(); err != nil {
		return nil, err
	}
	parent, _ := split(c.incoming)
	if _, err := c.removeEmptyDirs(parent); err != nil {
		return nil, err
	}
	return c.failed.sorted(), nil
}

// Undo puts back what a restore has replaced, also one that was interrupted. It keeps what it takes away beside that.
func (s *Source) Undo(ctx context.Context, id string) ([]Problem, error) {
	dir, err := restoreDir(id)
	if err != nil {
		return nil, err
	}
	text, err := s.root.ReadFile(join(dir, planFile), maxRecordBytes)
	if err != nil {
		return nil, err
	}
	var p plan
	if err := json.Unmarshal(text, &p); err != nil {
		return nil, fmt.Errorf("%s: %w", join(dir, planFile), err)
	}
	c := newRestoreCheckout(ctx, s.root, stamp.Load[Hash](s.state, sourceStamps), dir, plan{Was: p.Is, Is: p.Was}, undoneDir)
	defer c.close()
	defer c.stamps.Save(false)
	c.staged = join(dir, replacedDir) // each path gets the very file back that it had
	if err := c.forest.validate(c.was, c.is); err != nil {
		return nil, err
	}
	// A file is taken away only if what it had replaced is still there.
	err = c.forest.changes("", c.was, c.is, func(path string, _, e *Entry) error {
		if !e.hasContent() {
			return nil
		}
		_, _, err := c.locate(e.Hash, e.Size)
		return c.failed.note(path, err)
	})
	if err != nil {
		return nil, err
	}
	return c.restore()
}

// Extract restores into an empty directory, and leaves nothing else there. With AddOnly, it also completes an earlier extraction.
func Extract(ctx context.Context, from Origin, o RestoreOptions, into *beneath.Root) ([]Problem, error) {
	if err := into.ReadDir("", func(beneath.Entry) error { return fmt.Errorf("%s is not empty", into.Dir()) }); err != nil && !o.AddOnly {
		return nil, err
	}
	_ = into.Unlink(join(beneath.ControlDir, planFile)) // an interrupted one has left it
	r, err := planRestore(newScanner(ctx, into, &stamps{}, ScanOptions{}), from, o)
	if err != nil {
		return nil, err
	}
	c := newRestoreCheckout(ctx, into, r.stamps, beneath.ControlDir, r.plan, replacedDir)
	defer c.close()
	failed, err := r.apply(c, beneath.ControlDir)
	if err != nil {
		return nil, err
	}
	if st, err := c.lstat(""); st == nil || c.makeWritable("", st) != nil {
		return failed, err
	}
	for _, name := range []string{restoreTrees, restoreIncoming, planFile} {
		if err := into.RemoveAll(ctx, join(beneath.ControlDir, name)); err != nil {
			return nil, err
		}
	}
	_ = c.rmdir(beneath.ControlDir) // it stays if another program has written into our way meanwhile
	return failed, c.failed.note("", c.dressAt("", &Entry{Kind: Directory, Attrs: c.attrs}))
}
