package backend

import "sort"

// IsFolder reports the tree of content without a torrent. Its files are sorted by path.
func (t *Tree) IsFolder() bool { return t.State != nil }

// PlaceOf is where a path is, or would be, among the files of a folder.
func (t *Tree) PlaceOf(path string) int {
	return sort.Search(t.Files.Len(), func(i int) bool { return t.Files.Entry(i).GetPath() >= path })
}

// Places returns a function that finds the files by their paths. In a folder, it is fastest in their order.
func (t *Tree) Places() func(path string) (place int, found bool) {
	if !t.IsFolder() {
		places := make(map[string]int, t.Files.Len())
		for i := range t.Files.Len() {
			places[t.Files.Entry(i).GetPath()] = i
		}
		return func(path string) (int, bool) {
			i, found := places[path]
			return i, found
		}
	}
	next := 0
	has := func(path string) bool { return next < t.Files.Len() && t.Files.Entry(next).GetPath() == path }
	return func(path string) (int, bool) {
		if !has(path) {
			next = t.PlaceOf(path)
			if !has(path) {
				return 0, false
			}
		}
		next++
		return next - 1, true
	}
}
