package plain

import (
	"fmt"
	"testing"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/beneath"
)

func TestACutListOfLinksShowsWithoutItsSymbolicLinks(t *testing.T) {
	var finder linkFinder
	finder.symbolic = []treeName{{&resource{id: "latest", name: "latest"}, &diskFile{path: "latest"}}}
	link := func(inode int, folders ...*resource) {
		for _, r := range folders {
			finder.hard = append(finder.hard, treeName{r, &diskFile{path: fmt.Sprint(r.name, "/", inode), stat: beneath.Stat{Ino: uint64(inode)}}})
		}
	}
	a, b := &resource{id: "a", name: "a"}, &resource{id: "b", name: "b"}
	for i := range archive.MaxRootLinks + 5 {
		link(i, a, b)
	}
	link(2*archive.MaxRootLinks, &resource{id: "y", name: "y"}, &resource{id: "z", name: "z"})
	found := finder.links()
	if hard := len(found.byRoot[0]) - len(finder.symbolic); hard != archive.MaxRootLinks+1 {
		t.Errorf("%d hard links are listed", hard)
	}
	if found.revisions["z"] == "" {
		t.Error("a folder beyond the cut seems to have no links")
	}
}
