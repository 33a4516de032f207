package client

import (
	"context"
	"maps"
	"path"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
)

// Select implements backend.Backend. The torrent stays in the client, so it keeps its settings and statistics.
func (b *Backend) Select(ctx context.Context, id string, files archive.IndexSet) error {
	unlock, err := b.changing.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	v, err := b.current(ctx, id)
	if err != nil {
		return err
	}
	var added []int
	for _, i := range v.listed() {
		if f := v.Files[i]; !f.Selected && files.Contains(uint32(i)) {
			f.Selected, added = true, append(added, i)
		}
	}
	if len(added) == 0 && !hasNote(v.Root, id, mtimesNote) { // The note outlives an interrupted call.
		return nil
	}
	forced := v.t.Forced
	if err := b.stopToSelect(ctx, v); err != nil {
		return err
	}
	if err := b.selectAndCheck(ctx, v, added); err != nil {
		return err
	}
	if err := b.dropNotes(id, mtimesNote); err != nil || !forced {
		return err
	}
	_, err = b.activate(ctx, id, true)
	return err
}

// stopToSelect stops the torrent, which would otherwise download the new files before the client has checked them.
func (b *Backend) stopToSelect(ctx context.Context, v *view) error {
	t, err := b.idle(ctx, v.t.Handle)
	if err != nil {
		return err
	}
	if t.Forced {
		t.Forced = false
		if deletes, err := b.deletesAtLimit(ctx, &t); err != nil {
			return err
		} else if deletes {
			return backend.Fail("UNSAFE_STATE", "%s may delete %q at its share limit once it is no longer forced to seed; remove the torrent's limits there",
				v.about.Name, shown(v.Meta.Name))
		}
	}
	return b.stop(ctx, t.Handle)
}

func (b *Backend) selectAndCheck(ctx context.Context, v *view, added []int) error {
	for _, i := range added {
		if t := &v.Meta.Files[i]; v.Files[i].RegularStat().Size != t.Bytes {
			return backend.Fail("RESOURCE_INCOMPLETE", "the file %s is not complete", shown(t.Path)).With("path", shown(t.Path))
		}
	}
	if hasNote(v.Root, v.id, mtimesNote) { // Only files that are proven get the mtimes back that an interrupted call has saved.
		if err := b.prove(ctx, v); err != nil {
			return err
		}
	}
	a := v.addition(v.t.Dir, Settings{})
	a.Reading = Checked
	if err := b.sparesOthers(ctx, v, a); err != nil {
		return err
	}
	if err := v.offerNames(added); err != nil {
		return err
	}
	_, reselected, err := b.arrange(ctx, v, a)
	if err != nil {
		return err
	}
	if v.t, err = b.awaitReselection(ctx, v.t.Handle, v.Totals().Selected); err != nil {
		return err
	}
	if err := b.convince(ctx, v); err != nil {
		return err
	}
	if err := b.awaitReturn(ctx, v, slices.Sorted(maps.Keys(reselected))); err != nil {
		return err
	}
	v.restoreMtimes(reselected)
	return v.dropOfferedNames(reselected)
}

// unselectedName is the only name under which qBittorrent looks for an unselected file of a torrent that it has loaded.
func (v *view) unselectedName(i int) string {
	dir, base := path.Split(v.Files[i].Name)
	if v.about.PutsAside {
		dir += v.about.UnwantedDir
	}
	if v.about.Renames && v.Files[i].Claimed < v.Meta.Files[i].Bytes {
		base += v.about.Suffix
	}
	return path.Join(v.At.Dir, dir, base)
}

// offerNames puts new files and their partial neighbours under that name. Otherwise the client would create an empty file there,
// and move it over the real one. A new file keeps its own name too where links are possible, since another torrent may seed it.
func (v *view) offerNames(added []int) error {
	if v.about.PartfileFormat == "" { // Transmission tries every name.
		return nil
	}
	files := slices.Clone(added)
	for _, e := range v.edges() {
		for _, p := range e.Parts {
			if !v.Files[p.File].Selected && v.about.PutsAside {
				files = append(files, p.File)
			}
		}
	}
	slices.Sort(files)
	for _, i := range slices.Compact(files) {
		from, to := v.DiskPath(v.Files[i]), v.unselectedName(i)
		if !v.Files[i].Usable() || from == to || v.linked(from, to) {
			continue
		}
		parent, err := v.Root.Lstat(path.Dir(from))
		if err != nil {
			return err
		}
		if _, err := v.Root.MkdirAll(path.Dir(to), parent.Mode.Perm()); err != nil {
			return err
		}
		if !v.Files[i].Selected || v.Root.Link(from, v.Root, to) != nil {
			if err := v.Root.RenameNoReplace(from, v.Root, to); err != nil {
				return err
			}
		}
		if _, err := v.Root.SyncDir(path.Dir(to)); err != nil {
			return err
		}
	}
	return nil
}

func (v *view) linked(a, b string) bool {
	x, errX := v.Root.Lstat(a)
	y, errY := v.Root.Lstat(b)
	return errX == nil && errY == nil && (x.SameFile(y) || x.Linked(y))
}

// dropOfferedNames removes the links of offerNames: the client's rename of one link to another leaves both.
func (v *view) dropOfferedNames(reselected reselection) error {
	listed := v.listed()
	for k := range reselected {
		own := v.Files[listed[k]].Name
		for _, alias := range v.aliases(own, false) {
			if name := path.Join(v.At.Dir, alias); alias != own && v.linked(name, path.Join(v.At.Dir, own)) {
				if err := v.Root.Unlink(name); err != nil && !beneath.IsNotFound(err) {
					return err
				}
			}
		}
	}
	return nil
}
