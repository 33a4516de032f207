package scrub

import (
	"iter"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// regularFiles yields the files of a tree that a reading is about, with their places in it.
func regularFiles(tree *backend.Tree) iter.Seq2[int, *pb.FileEntry] {
	return func(yield func(int, *pb.FileEntry) bool) {
		for i := range tree.Files.Len() {
			if e := tree.Files.Entry(i); isRead(e) && !yield(i, e) {
				return
			}
		}
	}
}

func isRead(e *pb.FileEntry) bool {
	return e.GetKind() == pb.FileKind_FILE_KIND_REGULAR && e.GetLogicalBytes() > 0
}

// regularFilesByPath is regularFiles in the order of their paths.
func regularFilesByPath(tree *backend.Tree) iter.Seq2[int, *pb.FileEntry] {
	if tree.IsFolder() {
		return regularFiles(tree)
	}
	type placed struct {
		path  string
		place int
	}
	var list []placed
	for i, e := range regularFiles(tree) {
		list = append(list, placed{e.GetPath(), i})
	}
	slices.SortFunc(list, func(a, b placed) int { return strings.Compare(a.path, b.path) })
	return func(yield func(int, *pb.FileEntry) bool) {
		for _, p := range list {
			if !yield(p.place, tree.Files.Entry(p.place)) {
				return
			}
		}
	}
}
