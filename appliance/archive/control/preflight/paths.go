package preflight

import (
	"slices"
	"sort"
	"strings"
)

// paths finds the entries of a tree by their paths. The files of a folder are sorted, and so need no map.
type paths struct {
	sorted []File
	last   int // the place of the last search; the next is mostly there or just after
	mapped map[string]*File
}

func byPath(a, b File) int { return strings.Compare(a.Path, b.Path) }

func (t *Tree) byPath() *paths {
	p := &paths{mapped: make(map[string]*File, len(t.Others))}
	if t.plain() && slices.IsSortedFunc(t.Files, byPath) {
		p.sorted = t.Files
	}
	for f := range t.entries {
		if p.sorted == nil || f.other() {
			p.mapped[f.Path] = f
		}
	}
	return p
}

// get returns nil for a path that the tree lacks. p may be nil.
func (p *paths) get(path string) *File {
	if p == nil {
		return nil
	}
	for i := p.last; i < min(p.last+2, len(p.sorted)); i++ {
		if p.sorted[i].Path == path {
			p.last = i
			return &p.sorted[i]
		}
	}
	if f := p.mapped[path]; f != nil {
		return f
	}
	i, found := sort.Find(len(p.sorted), func(i int) int { return strings.Compare(path, p.sorted[i].Path) })
	if !found {
		return nil
	}
	p.last = i
	return &p.sorted[i]
}
