package preflight

import (
	"fmt"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// isLink reports a tree that is a symbolic link at the top of its root.
func (t *Tree) isLink() bool {
	return t.plain() && len(t.Files) == 1 && t.Files[0].Kind == kindSymlink && t.Files[0].Path == t.top()
}

// onlyDirectories reports a source that has nothing else to copy, not even entries that cannot be carried.
func (f *Facts) onlyDirectories() bool {
	t := f.SourceTree
	return t.plain() && len(t.Files) == 0 && len(t.Others) > 0 && !slices.ContainsFunc(t.Others, func(e File) bool { return e.Kind != kindDirectory })
}

// copiesOnlyDirectories reports a transfer that requests no file, and needs none. It brings no such tree to one with
// files: a source that is empty may have lost its disk.
func (f *Facts) copiesOnlyDirectories() bool {
	there := f.standing()
	return f.onlyDirectories() && f.Operation == transfer && !f.EvictAfter && f.Mend == "" && !f.directories.Empty() &&
		f.Source.Has(archive.CapBare) && f.Target.Has(archive.CapBare) && (there == nil || len(there.Files) == 0)
}

// undoesEmptying reports the undo of a refresh that has left a folder without files.
func (f *Facts) undoesEmptying() bool {
	return len(f.Undoes) > 0 && f.SourceTree.plain() && len(f.SourceTree.Files) == 0
}

// needsNoFiles reports a job that has work to do although it requests no file.
func (f *Facts) needsNoFiles() bool { return f.copiesOnlyDirectories() || f.undoesEmptying() }

// whyNoFiles names an entry that the daemon cannot carry, because its user sees files where the tree has none.
func (t *Tree) whyNoFiles() (why, next string) {
	for e := range t.entries {
		switch {
		case e.isBusy():
			return fmt.Sprintf(": %s keeps changing", quote(e.Path)), stopWriter
		case e.Kind == kindUncarried && why == "":
			why = fmt.Sprintf(": %s (%s)", quote(e.Path), e.extra().Note)
		}
	}
	return why, ""
}

// checkBare refuses what cannot be done with a link or with a tree without files.
func checkBare(f *Facts) *pb.ErrorDetail {
	name := quote(f.SourceTree.top())
	switch {
	case len(f.SourceTree.Files) == 0 && !f.needsNoFiles():
		why, next := f.SourceTree.whyNoFiles()
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, next,
			fmt.Sprintf("%s at daemon %s holds no files that can be copied%s", name, f.Source.Name, why), "daemon", f.Source.Name)
	case !f.SourceTree.isLink():
	case f.Operation == evict || f.EvictAfter:
		return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "",
			fmt.Sprintf("%s at daemon %s is a symbolic link, which is never evicted", name, f.Source.Name), "daemon", f.Source.Name)
	case !f.Target.Has(archive.CapBare):
		return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "choose a daemon without a torrent client",
			fmt.Sprintf("%s is a symbolic link, which daemon %s cannot take", name, f.Target.Name), "daemon", f.Target.Name, "capability", archive.CapBare)
	}
	return nil
}
