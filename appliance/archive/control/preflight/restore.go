package preflight

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// takeRestoredDirectories gives the restore of a part of a folder all directories of that part, also the empty ones.
func (f *Facts) takeRestoredDirectories() {
	if !f.AsOf || f.Choice.everything() || f.Choice.ByIndex || !f.withFolders() {
		return
	}
	above := map[string]bool{}
	for s := range f.SourceTree.entries {
		if f.Choice.covers(s.Path) {
			markAbove(above, s.Path)
		}
	}
	passed := f.carryAlong()
	var beside []uint32
	outer := ""
	for d := range f.SourceTree.directories {
		switch {
		case f.Choice.covers(d.Path):
		case !above[d.Path] && passed[d.Path]:
		case !above[d.Path]:
			beside = append(beside, d.Index)
		case len(d.Path) > len(outer):
			outer = d.Path
		}
	}
	ignored := f.ignoredDirectories.Union(archive.Indices(beside...))
	if len(ignored.Message().GetRanges()) <= f.rangeBudget()/rangeShares {
		f.allDirectories, f.ignoredDirectories = true, ignored
	}
	f.outerDirectory = outer
}

// choseDirectory reports whether the choice has a directory of the source.
func (f *Facts) choseDirectory() bool {
	for d := range f.SourceTree.directories {
		if f.Choice.covers(d.Path) {
			return true
		}
	}
	return false
}

// carryAlong serves the restore of empty directories. Daemons take no job without a file, so it requests one that the destination has
// just as it was, in directories that the job would not change. It returns those directories.
func (f *Facts) carryAlong() map[string]bool {
	there := f.standing()
	if !f.Requested.Empty() || !f.Refresh || there == nil {
		return nil
	}
	at, outer, unchanged := there.byPath(), map[string]bool{}, map[string]bool{}
	for d := range f.SourceTree.directories {
		if f.Choice.covers(d.Path) {
			markAbove(outer, d.Path)
		}
		t := at.get(d.Path)
		unchanged[d.Path] = sameContent(d, t) && !f.attributesDiffer(d, t)
	}
	for s := range f.SourceTree.entries {
		t := at.get(s.Path)
		fits := s.Kind == kindRegular && sameContent(s, t) && !f.attributesDiffer(s, t) && s.LinkGroup == 0 && t.LinkGroup == 0 && !f.ignores(s)
		for dir := parentOf(s.Path); fits && dir != ""; dir = parentOf(dir) {
			fits = outer[dir] || unchanged[dir]
		}
		if fits {
			passed := map[string]bool{}
			markAbove(passed, s.Path)
			f.Requested = archive.Indices(s.Index)
			return passed
		}
	}
	return nil
}

// isOuter reports a directory that keeps its attributes: whoever restores one old file does not mean to open its directory again.
func (f *Facts) isOuter(s *File) bool { return strings.HasPrefix(f.outerDirectory+"/", s.Path+"/") }

// unknownAttributes warns of a restore whose source does not know all that the folder was.
func (f *Facts) unknownAttributes() (out term.Sentences) {
	if before := f.SourceTree.Header.GetAttributesUnknownBefore(); f.AsOf && before != nil {
		out.Addf("attributes_unknown", "until %s, daemon %s did not record directories or changes of modes, owners and times: they may be "+
			"those of a later day, deleted directories get mode 0700, and empty ones may be missing or extra",
			dateText(before.AsTime().UnixMicro()), f.Source.Name)
	}
	return out
}

// restoresWithoutModes reports a restore from a disk whose modes and owners are only its mount options.
func (f *Facts) restoresWithoutModes() bool {
	p := f.sourceRoot().GetPublishing()
	return f.AsOf && p != nil && !p.GetKeepsModes()
}

func (f *Facts) restoresWithoutHardLinks() bool {
	return f.restoresWithoutModes() && !f.sourceRoot().GetProfile().GetSupportsHardlink()
}

// unfitForSource finds the entries at the destination of a restore whose absence from the source's disk proves nothing.
func (f *Facts) unfitForSource(there *Tree) map[string]bool {
	root := f.sourceRoot()
	if !f.AsOf || f.KeepOthers || root.GetProfile() == nil {
		return nil
	}
	spellings := map[string]int{}
	for t := range there.entries {
		spellings[pathrule.Fold(t.Path, root.GetProfile())]++
	}
	unfit := map[string]bool{}
	for t := range there.entries {
		fits := known.CanStore(root, t.Path, t.Logical, t.Kind == kindSymlink)
		for name := t.Path; fits && name != ""; name = parentOf(name) {
			fits = spellings[pathrule.Fold(name, root.GetProfile())] < 2
		}
		if !fits {
			unfit[t.Path] = true
		}
	}
	return unfit
}

// addSpared notes what a restore would have deleted but for unfitForSource.
func (t *tally) addSpared(f *Facts) {
	c := f.compared
	if c == nil || len(c.unfit) == 0 {
		return
	}
	source := f.SourceTree.byPath()
	for e := range c.tree.entries {
		if c.unfit[e.Path] && source.get(e.Path) == nil && f.Choice.covers(e.Path) && !c.retired.Contains(e.Index) {
			t.add(e, "source_cannot_store", "what daemon %s cannot store is not deleted", f.Source.Name)
		}
	}
}

// copyToRestore has a restore stage copies where its files could arrive as hard links, since an edit would then change the backup too.
// Elsewhere it stages links, for which a full disk has room.
func (f *Facts) copyToRestore() {
	if !f.AsOf || f.ChoseStage || !f.Route.shared() || !mayShareFilesystem(f.outboxRoot(), f.receiveRoot(), f.deltaBytes(f.outboxRoot())) {
		return
	}
	f.Policies.StageMethods = slices.DeleteFunc(f.Policies.StageMethods, func(m pb.MaterializeMethod) bool {
		return m == pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK
	})
}

// mayShareFilesystem allows for a size that varies, as on ZFS. Free space varies more, so it only tells a full disk from an emptier
// one of the same size.
func mayShareFilesystem(outbox, receive *pb.StorageEntry, need uint64) bool {
	larger, smaller := max(outbox.GetTotalBytes(), receive.GetTotalBytes()), min(outbox.GetTotalBytes(), receive.GetTotalBytes())
	onlyOneIsFull := outbox.GetFreeBytes() < need && receive.GetFreeBytes() > outbox.GetFreeBytes()+larger/20
	return smaller == 0 || larger-smaller <= larger/100 && !onlyOneIsFull
}

// spareTheCopy replaces the advice to free space on the disk that may have the last copy.
func (f *Facts) spareTheCopy(d *pb.ErrorDetail) *pb.ErrorDetail {
	if d == nil || !f.AsOf {
		return d
	}
	n := f.sourceNeeds()[0]
	return failure(d.GetCode(), "restore a part at a time, or move that root to another disk; delete nothing from the copy",
		fmt.Sprintf("daemon %s needs %s in its outbox root %s to send the files, and has %s", n.Daemon, human.Size(n.Bytes), n.RootID,
			human.Size(n.FreeBytes)), "root_id", n.RootID, "daemon", n.Daemon)
}

// restoreWarnings repeat those of the request.
func (f *Facts) restoreWarnings() (out term.Sentences) {
	for i, text := range f.cautions {
		out = append(out, term.Plain(text).As(fmt.Sprint("restore_", i)))
	}
	return out
}
