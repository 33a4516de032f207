package plain

import "strings"

// enclosing collects, for each directory at the top of a root, the resources that lie below it.
type enclosing map[place]*enclosed

type enclosed struct {
	paths      map[string]bool // below the root
	hasTorrent bool
}

func (e enclosing) add(r *resource) {
	if r.root < 0 {
		return
	}
	name, _, _ := strings.Cut(r.top(), "/")
	p := place{r.root, name}
	if e[p] == nil {
		e[p] = &enclosed{paths: map[string]bool{}}
	}
	e[p].paths[r.top()] = true
	e[p].hasTorrent = e[p].hasTorrent || r.torrent != nil
}

// leftOut returns what the tree of a directory with torrents below it leaves to other resources; nil if it has none below it, or
// is a resource already.
func (e enclosing) leftOut(top place) map[string]bool {
	if below := e[top]; below != nil && below.hasTorrent && !below.paths[top.dir] {
		return below.paths
	}
	return nil
}

// holdsTorrents reports a tree that consists of the files beside torrents.
func (r *resource) holdsTorrents() bool { return r.leftOut != nil }
