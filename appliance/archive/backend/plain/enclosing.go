package plain

import "strings"

// enclosing collects, for each directory at the top of a root, the paths of the resources that lie below it.
type enclosing map[place]map[string]bool

func (e enclosing) add(r *resource) {
	if r.root < 0 {
		return
	}
	name, _, _ := strings.Cut(r.top(), "/")
	p := place{r.root, name}
	if e[p] == nil {
		e[p] = map[string]bool{}
	}
	e[p][r.top()] = true
}

// leftOut returns what the tree of a directory leaves to other resources; nil if it has none below it, or is a resource already.
func (e enclosing) leftOut(top place) map[string]bool {
	if e[top][top.dir] {
		return nil
	}
	return e[top]
}

// holdsOthers reports a tree that consists of the files beside other resources: torrents, and trees that a job has put there.
func (r *resource) holdsOthers() bool { return r.leftOut != nil }
