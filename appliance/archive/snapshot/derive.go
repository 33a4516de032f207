package snapshot

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot/table"
)

// merge makes a tree of the entries that pick returns for each name of two trees of the directory dir. nil leaves the name out.
func (f *forest) merge(dir string, first, second Hash, pick func(path string, a, b *Entry) (*Entry, error)) (Hash, error) {
	left, right := f.cursor(first), f.cursor(second)
	out := treeWriter{forest: f, known: map[Hash]bool{first: true, second: true}}
	for _, c := range []*cursor{left, right} {
		if c.betweenPages() {
			if err := c.nextPage(); err != nil {
				return Hash{}, err
			}
		}
		for _, h := range c.pages {
			out.known[h] = true
		}
	}
	for {
		a, b, err := step(left, right)
		if err != nil {
			return Hash{}, err
		}
		if a == nil && b == nil {
			return out.finish(), nil
		}
		e, err := pick(join(dir, nameOf(a, b)), a, b)
		if err != nil {
			return Hash{}, err
		}
		if e != nil {
			out.add(e)
		}
	}
}

// withTree returns a copy of a directory's entry that has another tree.
func withTree(dir *Entry, tree Hash) *Entry {
	e := *dir
	e.Hash = tree
	return &e
}

// pathSet has true for each of some paths, and false for the directories above them.
type pathSet map[string]bool

func (s pathSet) add(path string) {
	s[path] = true
	for path != "" {
		if path, _ = split(path); !s[path] {
			s[path] = false
		}
	}
}

// covers reports a path of the set, or one below it.
func (s pathSet) covers(path string) bool {
	for len(s) > 0 && !s[path] && path != "" {
		path, _ = split(path)
	}
	return s[path]
}

// parsePaths checks paths that a user has named. None means everything.
func parsePaths(paths []string) (pathSet, error) {
	set := pathSet{}
	if len(paths) == 0 {
		set.add("")
	}
	for _, path := range paths {
		if path != "" {
			if err := pathrule.CheckSpelled(path); err != nil {
				return nil, fmt.Errorf("paths: %w", err)
			}
		}
		set.add(path)
	}
	return set, nil
}

// graft returns base with what donor has at the paths. Where donor has nothing, neither has the result.
func (f *forest) graft(dir string, base, donor Hash, paths pathSet) (Hash, error) {
	if selected, above := paths[dir]; selected {
		return donor, nil
	} else if !above {
		return base, nil
	}
	return f.merge(dir, base, donor, func(path string, a, b *Entry) (*Entry, error) {
		if selected, above := paths[path]; selected {
			return b, nil
		} else if !above {
			return a, nil
		}
		tree, err := f.graft(path, a.tree(), b.tree(), paths)
		switch {
		case a.isDir():
			return withTree(a, tree), err
		case tree != Hash{}:
			return withTree(b, tree), err
		}
		return a, err
	})
}

// overlay returns top with the entries of bottom whose paths it leaves free.
func (f *forest) overlay(top, bottom Hash) (Hash, error) {
	if top == (Hash{}) {
		return bottom, nil
	}
	if bottom == (Hash{}) || bottom == top {
		return top, nil
	}
	return f.merge("", top, bottom, func(_ string, a, b *Entry) (*Entry, error) {
		if a == nil {
			return b, nil
		}
		if !a.isDir() {
			return a, nil
		}
		tree, err := f.overlay(a.Hash, b.tree())
		return withTree(a, tree), err
	})
}

// stack overlays trees, the last on top. It does so by halves, since a snapshot may have thousands of evictions.
func (f *forest) stack(trees []Hash) (Hash, error) {
	if len(trees) == 1 {
		return trees[0], nil
	}
	bottom, err := f.stack(trees[:len(trees)/2])
	if err != nil {
		return Hash{}, err
	}
	top, err := f.stack(trees[len(trees)/2:])
	if err != nil {
		return Hash{}, err
	}
	return f.overlay(top, bottom)
}

// carry returns a tree with what its parent has at the paths that are outside.
func (f *forest) carry(dir string, tree, parent Hash, outside func(path string, isDir bool) bool) (Hash, error) {
	if tree == parent {
		return tree, nil
	}
	return f.merge(dir, tree, parent, func(path string, a, b *Entry) (*Entry, error) {
		e := cmp.Or(a, b)
		if outside(path, e.isDir()) {
			return b, nil
		} else if !e.isDir() {
			return a, nil
		}
		below, err := f.carry(path, a.tree(), b.tree(), outside)
		if a == nil && below == (Hash{}) {
			return nil, err
		}
		return withTree(e, below), err
	})
}

// deletedFiles returns the trees of what next no longer names under its path: the files that have left the source, unless they were
// renamed or evicted, and those of each eviction that was forgotten. It leaves out the paths of some trees that have later versions.
func (f *forest) deletedFiles(parent, next *Snapshot, later []Hash) (trees []Hash, err error) {
	var stays table.Table[struct{}]
	noteArrival := func(_ string, a, b *Entry) error {
		if b.hasContent() && (a == nil || a.Hash != b.Hash) {
			stays.Add(keyOf(b.Hash), struct{}{})
		}
		return nil
	}
	err = f.changes("", parent.Tree, next.Tree, noteArrival)
	kept := map[Hash]bool{}
	for _, evicted := range next.evictedTrees() {
		kept[evicted] = true
		err = cmp.Or(err, f.changes("", Hash{}, evicted, noteArrival))
	}
	left, failure := f.subtract(parent.Tree, next.Tree, func(a, b *Entry) bool {
		return b != nil && b.Kind == a.Kind || stays.Get(keyOf(a.Hash)) != nil
	})
	for i := 0; i < len(later) && failure == nil; i++ {
		left, failure = f.subtract(left, later[i], func(a, b *Entry) bool { return b != nil && b.Kind == a.Kind })
	}
	trees, err = append(trees, left), cmp.Or(err, failure)
	for _, evicted := range parent.evictedTrees() {
		if !kept[evicted] {
			left, failure := f.subtract(evicted, next.Tree, func(a, b *Entry) bool { return b != nil && b.Hash == a.Hash && b.Target == a.Target })
			trees, err = append(trees, left), cmp.Or(err, failure)
		}
	}
	return slices.DeleteFunc(trees, func(tree Hash) bool { return tree == Hash{} }), err
}

// subtract returns the files and links of a tree that do not stay, with the directories above them. b is the entry of other at the path.
func (f *forest) subtract(tree, other Hash, stays func(a, b *Entry) bool) (Hash, error) {
	if tree == other || tree == (Hash{}) {
		return Hash{}, nil
	}
	return f.merge("", tree, other, func(_ string, a, b *Entry) (*Entry, error) {
		if a.isDir() {
			below, err := f.subtract(a.Hash, b.tree(), stays)
			if below == (Hash{}) {
				return nil, err
			}
			return withTree(a, below), err
		}
		if a == nil || stays(a, b) {
			return nil, nil
		}
		return a, nil
	})
}
