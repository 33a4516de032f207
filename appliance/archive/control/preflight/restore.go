package preflight

import (
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/pathrule"
)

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
