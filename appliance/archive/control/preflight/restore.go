package preflight

import (
	"strings"

	"signalbox/appliance/archive"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/pathrule"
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
	var beside []uint32
	outer := ""
	for d := range f.SourceTree.directories {
		switch {
		case f.Choice.covers(d.Path):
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
	if f.Source.Has(archive.CapAttributes) && f.Target.Has(archive.CapAttributes) {
		f.outerDirectory = outer
	}
}

// isOuter reports a directory that keeps its attributes: whoever restores one old file does not mean to open its directory again.
func (f *Facts) isOuter(s *File) bool { return strings.HasPrefix(f.outerDirectory+"/", s.Path+"/") }

// unknownAttributes warns of a restore whose source does not know all that the folder was.
func (f *Facts) unknownAttributes() (out term.Sentences) {
	switch before := f.SourceTree.Header.GetAttributesUnknownBefore(); {
	case !f.AsOf:
	case !f.Source.Has(archive.CapAttributes):
		out.Addf("versions_without_attributes", "daemon %s is too old to restore hard links, deleted empty directories, and the earlier modes, "+
			"owners and times of directories; upgrade it", f.Source.Name)
	case before != nil:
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
