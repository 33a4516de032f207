package preflight

import (
	"context"
	"path"
	"slices"

	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// lastCopies are the files that a job replaces or removes although the copy may be their last. Both lists are sorted by path.
type lastCopies struct {
	evicted []folder.File
	// doubtful are those of which the server cannot tell whether they were evicted.
	doubtful []folder.File
}

// retiredFiles are the files of the copy whose content a job replaces or removes. source is that of the job.
func (f *Facts) retiredFiles(source *paths) (files []folder.File) {
	for i := range f.compared.tree.Files {
		t := &f.compared.tree.Files[i]
		if !f.compared.retired.Contains(t.Index) {
			continue
		}
		if s := source.get(t.Path); s == nil || !sameContent(s, t) {
			files = append(files, t.inFolder())
		}
	}
	folder.Sort(files)
	return files
}

// findLastCopies recognises evicted files by their content, so that no rename or move hides them.
func (p *collector) findLastCopies(ctx context.Context, f *Facts) error {
	if f.Operation != transfer || !f.byDigest() || f.Mend != "" || f.compared == nil || f.compared.retired.Empty() {
		return nil
	}
	source, top := f.SourceTree.byPath(), f.compared.tree.top()
	retired := f.retiredFiles(source)
	var homes map[folder.File][]known.Home
	var doubtful map[folder.File]bool
	if err := p.store.View(ctx, func(tx store.Reader) (err error) {
		if homes, err = known.EvictedHomes(tx, retired); err != nil {
			return err
		}
		doubtful, err = known.DoubtfulAmong(tx, retired)
		return err
	}); err != nil {
		return err
	}
	atHome, err := p.stillAtHome(ctx, f, retired, homes)
	if err != nil {
		return err
	}
	for _, file := range retired {
		removed := source.get(path.Join(top, file.Path)) == nil
		elsewhere := file.Distinctive() && !atHome[file.Content()]
		evicted := slices.ContainsFunc(homes[file.Content()], func(h known.Home) bool {
			// A restored file may be edited again, but deleting it after a look does not mean to delete its copies.
			return (removed || !h.Restored) && (elsewhere || h.Is(top, file))
		})
		switch {
		case evicted:
			f.lastCopies.evicted = append(f.lastCopies.evicted, file)
		case file.Distinctive() && (doubtful[file.Content()] || f.unaccounted(file)):
			f.lastCopies.doubtful = append(f.lastCopies.doubtful, file)
		}
	}
	return nil
}

// unaccounted reports a file of the copy whose eviction the history would not show.
func (f *Facts) unaccounted(file folder.File) bool {
	return f.mirror != nil && f.mirror.MayBeEvicted(file) || f.guarded() && !f.mirror.Follows(file)
}

// stillAtHome finds the content that one of the job's daemons keeps under the name that it was evicted with. A retired file with
// that content is a mere duplicate, such as a picture in an album.
func (p *collector) stillAtHome(ctx context.Context, f *Facts, retired []folder.File, homes map[folder.File][]known.Home) (map[folder.File]bool, error) {
	found, top := map[folder.File]bool{}, f.compared.tree.top()
	wanted := map[string][]folder.File{} // by the name of the folder
	for _, file := range retired {
		for _, h := range homes[file.Content()] {
			original := file
			original.Path = h.Path
			switch {
			case h.Name != top:
				wanted[h.Name] = append(wanted[h.Name], original)
			case has(f.compared.at, top, original) && !folder.Contains(retired, original):
				found[file.Content()] = true
			}
		}
	}
	if len(wanted) == 0 {
		return found, nil
	}
	for _, peer := range []*Peer{&f.Target, &f.Source} {
		listed, _, err := p.seen(ctx, peer, nil, inventory.Filter{})
		if err != nil {
			return nil, err
		}
		for _, r := range listed {
			name := inventory.NameOf(r.Summary)
			if len(wanted[name]) == 0 {
				continue
			}
			tree, _, err := p.tree(ctx, peer, r.Summary.GetResource().GetResourceId())
			if err != nil {
				return nil, err
			}
			if !tree.plain() { // One that cannot be read proves nothing.
				continue
			}
			at := tree.byPath()
			for _, original := range wanted[name] {
				found[original.Content()] = found[original.Content()] || has(at, name, original)
			}
		}
	}
	return found, nil
}

// has reports whether the folder of a name has a file intact.
func has(at *paths, name string, file folder.File) bool {
	there := at.get(path.Join(name, file.Path))
	return there != nil && there.Kind == kindRegular && there.complete() && there.inFolder().Same(file)
}

// retiredEvicted are the evicted files that a policy's refresh takes from a copy, which it does only with a user's approval.
func (f *Facts) retiredEvicted() []folder.File {
	if !f.guarded() {
		return nil
	}
	return f.lastCopies.evicted
}

// rememberLastCopies stores which versions of a job must not expire, and which evicted files policies are to stop expecting.
func (p *Preflight) rememberLastCopies(ctx context.Context, f *Facts, jobNo int64) error {
	for evicted, files := range map[bool][]folder.File{true: f.lastCopies.evicted, false: f.lastCopies.doubtful} {
		for i, part := range known.EvictedParts(files) {
			if err := p.store.Update(ctx, "guarded versions", func(tx *store.Tx) error {
				if err := known.StoreGuarded(tx, jobNo, evicted, i, part); err != nil || !evicted || !f.guarded() {
					return err
				}
				return known.StoreSuperseded(tx, jobNo, i, f.SourceTree.top(), part)
			}); err != nil {
				return err
			}
		}
	}
	return nil
}
