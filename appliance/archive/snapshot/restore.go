package snapshot

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

// RestoresDir has a directory for each restore into a source, with the files that it has replaced. Nothing expires from it.
const RestoresDir = beneath.ControlDir + "/restores"

// The names in a restore's directory.
const (
	replacedDir = "replaced"
	undoneDir   = "undone" // the restored files, after the restore was undone
	planFile    = "plan.json"
)

// RestoreOptions say what to bring back.
type RestoreOptions struct {
	Tree  Hash  // of a snapshot, an eviction or a record of deleted files
	Attrs Attrs // of the directory itself; they apply unless Paths is set
	// Paths limits the restore to some files and directories.
	Paths []string
	// Delete also takes away the files there that the tree lacks, unless they are ignored.
	Delete bool
	Ignore func(path string, isDir bool) bool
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
	unread []Problem
}

// PlanRestore compares the directory with a tree of the origin. It reads the files, since one that has rotted looks unchanged.
func (s *Source) PlanRestore(ctx context.Context, from Origin, o RestoreOptions) (*Restore, error) {
	return planRestore(ctx, s.root, loadStamps(s.state, sourceStamps), from, o)
}

func planRestore(ctx context.Context, root *beneath.Root, stamps *stamps, from Origin, o RestoreOptions) (*Restore, error) {
	selected, err := parsePaths(o.Paths)
	if err != nil {
		return nil, err
	}
	sc := newScanner(ctx, root, stamps, ScanOptions{Ignore: o.Ignore, Scrub: true})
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
	present, err := sc.run()
	if err != nil {
		return nil, err
	}
	r := &Restore{root: root, stamps: stamps, from: from, pages: f.made, unread: present.Unread}
	if r.Was.Tree, err = f.overlay(present.Corrupt, present.Tree); err != nil {
		return nil, err
	}
	if r.Was.Attrs, r.Is.Attrs = present.Attrs, present.Attrs; selected[""] {
		r.Is.Attrs = o.Attrs
	}
	r.Is.Tree, err = f.restoredTree(r.Was.Tree, wanted, selected, o.Delete)
	return r, err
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

// restoredTree is what a directory has after a restore.
func (f *forest) restoredTree(present, wanted Hash, selected pathSet, remove bool) (is Hash, err error) {
	if is = wanted; !remove {
		if is, err = f.overlay(wanted, present); err != nil {
			return Hash{}, err
		}
	}
	if is, err = f.graft("", present, is, selected); err != nil {
		return Hash{}, err
	}
	logs, err := f.staleLogs(present, is)
	if err != nil {
		return Hash{}, err
	}
	return f.graft("", is, wanted, logs)
}

// staleLogs returns the files beside each replaced one that SQLite would apply to it.
func (f *forest) staleLogs(present, is Hash) (pathSet, error) {
	candidates, stale := map[string][]string{}, pathSet{}
	err := f.walk(present, func(path string, e *Entry) error {
		for _, suffix := range companionSuffixes {
			if database, found := strings.CutSuffix(path, suffix); found && e.Kind == File {
				candidates[database] = append(candidates[database], path)
			}
		}
		return nil
	})
	if err != nil || len(candidates) == 0 {
		return stale, err
	}
	return stale, f.changes("", present, is, func(path string, a, b *Entry) error {
		if b.hasContent() && (a == nil || *a != *b) {
			for _, log := range candidates[path] {
				stale.add(log)
			}
		}
		return nil
	})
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
	defer r.stamps.save(false)
	maps.Copy(c.forest.made, r.pages)
	if err := c.savePlan(dir, r.plan); err != nil {
		return nil, err
	}
	return r.apply(c)
}

func (r *Restore) apply(c *checkout) (_ []Problem, err error) {
	if c.failed, err = c.fetch(c.forest, r.from, c.was, c.is); err != nil {
		return nil, err
	}
	for _, p := range r.unread {
		c.failed.add(p)
	}
	return c.restore()
}

func restoreDir(id string) (string, error) {
	if strings.Contains(id, "/") || pathrule.Check(id) != nil {
		return "", fmt.Errorf("id: %q is not a name for a directory", id)
	}
	return join(RestoresDir, id), nil
}

func newRestoreCheckout(ctx context.Context, root *beneath.Root, stamps *stamps, dir string, p plan, keepIn string) *checkout {
	w := &workdir{ctx: ctx, root: root, stamps: stamps, exact: true, incoming: join(dir, "incoming/"+rand.Text()[:8]), areas: []string{dir}}
	return &checkout{workdir: w, forest: newForest(ctx, root, join(dir, "trees")), was: p.Was.Tree, is: p.Is.Tree, attrs: p.Is.Attrs,
		retired: join(dir, keepIn), foreign: join(dir, keepIn), failed: problems{}}
}

func (c *checkout) savePlan(dir string, p plan) error {
	if st, err := c.lstat(join(dir, planFile)); st != nil || err != nil {
		return cmp.Or(err, fmt.Errorf("id: %s exists already", dir))
	}
	pages := pageStore{w: c.workdir, forest: c.forest}
	text, err := json.Marshal(p)
	if err := errors.Join(err, pages.keep(p.Was.Tree), pages.keep(p.Is.Tree), c.writeFile(join(dir, planFile), text)); err != nil {
		return err
	}
	if _, _, err := c.hashFromDisk(c.root.ReadBack(), join(dir, planFile)); err != nil {
		return err
	}
	return pages.readBack()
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
	c := newRestoreCheckout(ctx, s.root, loadStamps(s.state, sourceStamps), dir, plan{Was: p.Is, Is: p.Was}, undoneDir)
	defer c.close()
	defer c.stamps.save(false)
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

// Extract restores into an empty directory, and leaves nothing else there.
func Extract(ctx context.Context, from Origin, o RestoreOptions, into *beneath.Root) ([]Problem, error) {
	if err := into.ReadDir("", func(beneath.Entry) error { return fmt.Errorf("%s is not empty", into.Dir()) }); err != nil {
		return nil, err
	}
	r, err := planRestore(ctx, into, &stamps{}, from, o)
	if err != nil {
		return nil, err
	}
	c := newRestoreCheckout(ctx, into, r.stamps, beneath.ControlDir, r.plan, replacedDir)
	defer c.close()
	c.forest.made = r.pages
	failed, err := r.apply(c)
	if err != nil {
		return nil, err
	}
	if st, err := c.lstat(""); st == nil || c.makeWritable("", st) != nil {
		return failed, err
	}
	if isEmpty, err := c.removeEmptyDirs(beneath.ControlDir); isEmpty && err == nil {
		_ = c.rmdir(beneath.ControlDir)
	}
	return failed, c.failed.note("", c.dressAt("", &Entry{Kind: Dir, Attrs: c.attrs}))
}
