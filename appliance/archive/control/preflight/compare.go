package preflight

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/term"
)

// comparison holds a plain tree against the one that stands at its destination.
type comparison struct {
	tree    *Tree
	at      *paths           // its entries
	present archive.IndexSet // of the source
	// again says why files of the source are made anew although the copy has their bytes.
	again   map[uint32]string
	gone    []*File          // of the copy, in a refresh
	retired archive.IndexSet // of the copy: what is gone or changed

	// Of a repair: the files whose inodes may be overwritten, the room for the backups of those with hard links, and the links' fate.
	inPlace      archive.IndexSet
	backupBytes  uint64
	linkWarnings term.Sentences
}

// standing is the plain tree at the destination of a plain tree; nil: there is none.
func (f *Facts) standing() *Tree {
	t := f.OccupantTree
	if f.TargetTree != nil && f.atDestination(f.TargetResource) {
		t = f.TargetTree
	}
	if !f.SourceTree.plain() || !t.plain() {
		return nil
	}
	return t
}

// sameContent reports whether t, which may be nil, is proven to be what s is.
func sameContent(s, t *File) bool {
	switch {
	case t == nil || s.Kind != t.Kind || s.Kind == kindPadding || s.Kind == kindUncarried:
		return false
	case s.Kind == kindRegular && !t.complete():
		return false
	case s.Kind == kindRegular && (s.SHA256 == [32]byte{} || t.SHA256 == [32]byte{}):
		return s.Logical == 0 && t.Logical == 0
	}
	return s.inFolder().Same(t.inFolder())
}

func compare(f *Facts, there *Tree) *comparison {
	c := &comparison{tree: there, at: there.byPath(), again: map[uint32]string{}}
	var same []*File
	for s := range f.requestedFiles {
		if sameContent(s, c.at.get(s.Path)) {
			same = append(same, s)
		}
	}
	if f.Refresh {
		same = c.reusable(f, same)
	}
	var present []uint32
	for _, s := range c.fit(f, same) {
		present = append(present, s.Index)
	}
	c.present = archive.Indices(present...)
	if f.Refresh {
		c.retire(f)
	}
	return c
}

// reusable keeps those of the equal files that a refresh leaves as they are. It changes no file in place.
func (c *comparison) reusable(f *Facts, same []*File) []*File {
	// An inode of the copy serves one of the source, and the other way round: the first pair wins.
	serves, servedBy := map[uint64]uint64{}, map[uint64]uint64{}
	return slices.DeleteFunc(same, func(s *File) bool {
		t := c.at.get(s.Path)
		from, to := s.inode(), t.inode()
		switch {
		case cmp.Or(serves[to], from) != from, cmp.Or(servedBy[from], to) != to && f.profile().GetSupportsHardlink():
			c.again[s.Index] = "its hard links have changed"
		case f.attributesDiffer(s, t):
			c.again[s.Index] = "its mode, owner, time or extended attributes have changed"
		case s.LinkGroup == 0 && t.LinkGroup == 0: // no other name can ask for either inode
			return false
		default:
			serves[to], servedBy[from] = from, to
			return false
		}
		return true
	})
}

const (
	// rangeBytes is the most that one range of indices takes as JSON.
	rangeBytes = 33
	// definitionRoom is left for the rest of a definition.
	definitionRoom = 8 << 10
)

// fit keeps as many runs of equal files as a definition has room for, the largest ones. The others are carried again.
func (c *comparison) fit(f *Facts, same []*File) []*File {
	type stretch struct {
		from, to int
		bytes    uint64
	}
	var runs []stretch
	for i, s := range same {
		if i == 0 || s.Index != same[i-1].Index+1 || f.Refresh && c.at.get(s.Path).Index != c.at.get(same[i-1].Path).Index+1 {
			runs = append(runs, stretch{from: i})
		}
		last := &runs[len(runs)-1]
		last.to, last.bytes = i+1, last.bytes+s.Logical
	}
	most := max(f.rangeBudget()-len(f.Requested.Message().GetRanges()), 0)
	if f.Refresh {
		most /= 3 // between two runs lie retired files, and perhaps retired directories
	}
	if len(runs) <= most || f.OfPolicy && f.narrowed { // a policy takes several jobs instead
		return same
	}
	slices.SortStableFunc(runs, func(a, b stretch) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, r := range runs[most:] {
		for _, s := range same[r.from:r.to] {
			c.again[s.Index] = "unchanged, but copied again: the changes are too scattered for one job to list"
		}
	}
	return slices.DeleteFunc(same, func(s *File) bool { return c.again[s.Index] != "" })
}

// retire finds what a refresh takes out of the copy. What the source has and the job does not take stays, as does all below
// a directory that the source cannot read.
func (c *comparison) retire(f *Facts) {
	source := f.SourceTree.byPath()
	var leaving []*File
	holds := map[string]bool{} // directories in which something stays
	for t := range c.tree.entries {
		if c.outlived(f, t, source) {
			leaving = append(leaving, t)
		} else {
			markAbove(holds, t.Path)
		}
	}
	var retired []uint32
	for _, t := range leaving {
		if holds[t.Path] {
			continue
		}
		retired = append(retired, t.Index)
		if source.get(t.Path) == nil {
			c.gone = append(c.gone, t)
		}
	}
	c.retired = archive.Indices(retired...)
}

// outlived reports whether an entry of the copy is changed or gone at the source.
func (c *comparison) outlived(f *Facts, t *File, source *paths) bool {
	if t.Kind == kindUncarried {
		return false
	}
	if s := source.get(t.Path); s != nil {
		return f.takes(s) && !c.has(s)
	}
	// SQLite would apply a WAL that stays to whichever database comes, and a database that stays needs its own.
	if database := databaseOf(t, source); database != nil {
		return f.takes(database)
	}
	for dir := parentOf(t.Path); dir != ""; dir = parentOf(dir) {
		if s := source.get(dir); s != nil && s.Kind != kindDirectory {
			return f.takes(s)
		}
	}
	return f.Choice.covers(t.Path)
}

// has reports whether the job uses what the copy has under the name of an entry of the source.
func (c *comparison) has(s *File) bool {
	return c.present.Contains(s.Index) || s.Kind == kindDirectory && sameContent(s, c.at.get(s.Path))
}

// change tells what a refresh does for an entry that it takes.
func (c *comparison) change(f *Facts, s *File) Change {
	switch t := c.at.get(s.Path); {
	case t == nil:
		return Added
	case !c.has(s):
		return Changed
	case f.Mend == "" && f.attributesDiffer(s, t):
		return Attributes
	}
	return ""
}

// lacksDirectory reports whether the job has a directory to make in the tree at its destination.
func (f *Facts) lacksDirectory() bool {
	for d := range f.SourceTree.directories {
		if f.compared != nil && f.takes(d) && !f.compared.has(d) {
			return true
		}
	}
	return false
}

// staying returns a function that finds what the copy keeps under a name, as its file system reads names.
func (c *comparison) staying(profile *pb.FilesystemProfile) func(path string) *File {
	if !pathrule.Folds(profile) {
		return func(path string) *File {
			if t := c.at.get(path); t != nil && !c.retired.Contains(t.Index) {
				return t
			}
			return nil
		}
	}
	folded := map[string]*File{}
	for t := range c.tree.entries {
		if !c.retired.Contains(t.Index) {
			folded[pathrule.Fold(t.Path, profile)] = t
		}
	}
	return func(path string) *File { return folded[pathrule.Fold(path, profile)] }
}

// checkCompared refuses what stands under a name of the job and is neither used nor retired.
func checkCompared(f *Facts) *pb.ErrorDetail {
	c := f.compared
	staying := c.staying(f.profile())
	adopts := f.Refresh || c.tree == f.TargetTree || f.Policies.GetConflictPolicy() == pb.ConflictPolicy_CONFLICT_POLICY_ADOPT_IDENTICAL
	for s := range f.taken {
		t := staying(s.Path)
		if t == nil || t.Path == s.Path && sameContent(s, t) && (adopts || s.Kind == kindDirectory) {
			continue
		}
		next := "refresh the copy" + term.Refresh + ", choose another destination, or move that file away"
		if f.Refresh || t.Kind == kindUncarried {
			next = "move it away there"
		}
		if t.isBusy() {
			next = stopWriter
		}
		if s.Kind == kindRegular && t.Kind == kindRegular && s.Logical == t.Logical && !sameContent(s, t) {
			next = "their bytes differ; " + next
		}
		return nameTaken(f, s, t, next)
	}
	return nil
}

// nameTaken is the refusal of a name under which the target has something else.
func nameTaken(f *Facts, s, t *File, next string) *pb.ErrorDetail {
	code := pb.ErrorCode_ERROR_CODE_PATH_CONFLICT
	if t.Kind == kindSymlink && s.Kind != kindSymlink && t.Path == f.SourceTree.top() { // archive 9 row 29
		code, next = pb.ErrorCode_ERROR_CODE_PATH_UNSAFE, "choose another destination, or move that link away"
	}
	return failure(code, next,
		fmt.Sprintf("daemon %s has another file under the name %s: %s there, %s at the source", f.Target.Name, quote(t.Path), t.describe(), s.describe()),
		"path", s.Path, "expected", fmt.Sprint(s.Logical), "found", fmt.Sprint(max(t.Disk, t.Logical)),
		"expected_mtime", dateText(s.Mtime), "found_mtime", dateText(t.Mtime))
}

// checkRefresh makes sure that there is a copy, and that nothing rests on it as it is.
func checkRefresh(f *Facts) *pb.ErrorDetail {
	place := fmt.Sprintf("%s in root %s", quote(f.destinationPath(f.SourceTree.top())), f.Destination.GetContentRootId())
	switch {
	case !f.SourceTree.plain():
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "copy it: only the files that are missing are transferred",
			"the content is a torrent, whose files never change, so it cannot be refreshed")
	case f.compared == nil && f.OccupantTree == nil:
		return failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "copy it first, or name the place of the copy as the destination",
			fmt.Sprintf("daemon %s has no copy to refresh under the name %s", f.Target.Name, place), "daemon", f.Target.Name)
	case f.compared == nil || len(f.compared.tree.Header.GetSharedWith()) > 0:
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "remove that torrent there, or copy to another destination",
			fmt.Sprintf("a torrent of daemon %s uses the files of %s", f.Target.Name, place), "daemon", f.Target.Name)
	case f.compared.tree.top() != f.SourceTree.top():
		return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, "give both the same name",
			fmt.Sprintf("daemon %s has %s where %s would be", f.Target.Name, quote(f.compared.tree.top()), place), "daemon", f.Target.Name)
	}
	return cmp.Or(checkRetired(f), checkCompared(f))
}

// checkRetired makes sure that the trash can take the old versions.
func checkRetired(f *Facts) *pb.ErrorDetail {
	for t := range f.compared.tree.entries {
		if f.compared.retired.Contains(t.Index) {
			if d := checkTrashName(&f.Target, f.Destination.GetRelativeDir(), t); d != nil {
				return d
			}
		}
	}
	return nil
}
