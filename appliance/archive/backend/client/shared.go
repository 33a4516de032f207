package client

import (
	"context"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/verify"
)

// Several torrents may seed the same files.

// Bounds of a search that is not thorough: the torrents of the same name or size elsewhere whose files the client is asked for, and
// the tops, directories and links of all others that are looked at.
const (
	maxLookalikes = 50
	maxLooks      = 2000
)

// toSearch lists the torrents for a search, and says how many paths it may look at.
func (b *Backend) toSearch(ctx context.Context, thorough bool) (all []Torrent, looks int, err error) {
	if thorough {
		all, err = b.all(ctx)
		return all, -1, err
	}
	all, err = b.tracked(ctx)
	return all, maxLooks, err
}

// sharedWith lists the other torrents that would lose a file if those of this one that count were taken away: they name it, or
// reach it through symbolic links, which is how one seeds the same files for another tracker.
func (b *Backend) sharedWith(ctx context.Context, v *view, thorough bool, counts func(file int) bool) (ids []string, err error) {
	all, looks, err := b.toSearch(ctx, thorough)
	if err != nil {
		return nil, err
	}
	own := map[string]beneath.Stat{}
	for i := range v.Files {
		if st := v.Files[i].RegularStat(); st.Nlink > 0 && counts(i) {
			own[v.DiskPath(v.Files[i])] = st
		}
	}
	r := b.newReach(marksOf(v.Root, own), looks)
	dir, tops, lookalikes := path.Join(v.Root.Dir(), v.At.Dir), v.Tops(), 0
	for _, t := range all {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if t.Handle == v.t.Handle {
			continue
		}
		top := b.local(t.Top)
		rest, below := disk.Below(top, dir)
		first, _, _ := strings.Cut(rest, "/")
		_, ours := slices.BinarySearch(tops, first)
		switch {
		case top == "":
			continue
		case below && ours || within(dir, top):
		case lookalikes < maxLookalikes && (t.Name == v.t.Name || t.Bytes == v.t.Bytes):
			lookalikes++
		case !r.leadsFromTorrent(v.about, &t, !thorough && len(all) > few):
			continue
		}
		if _, stale := b.o.Driver.(Tracker); stale && !thorough { // its directory may be out of date
			now, err := b.o.Driver.Get(ctx, t.Handle)
			if err != nil {
				return nil, err
			}
			if len(now) == 0 {
				continue
			}
			t = now[0]
		}
		files, err := b.o.Driver.Files(ctx, t.Handle)
		if err != nil && !isNotFound(err) {
			return nil, err
		}
		if slices.ContainsFunc(files, func(f File) bool { return r.isFileOf(v.about, &t, f) }) {
			ids = append(ids, t.id())
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// Seeding implements backend.Seeder. A torrent that only lacks such a file does not count.
func (b *Backend) Seeding(ctx context.Context, rootID string, names []string, except string) (ids []string, err error) {
	root, err := disk.FindRoot(b.o.Roots, rootID)
	if err != nil {
		return nil, err
	}
	own := map[string]beneath.Stat{}
	for _, name := range names {
		if st, err := root.Dir.Lstat(name); err == nil && st.Mode.IsRegular() {
			own[name] = st
		}
	}
	if len(own) == 0 {
		return nil, nil
	}
	a, err := b.told(ctx)
	if err != nil {
		return nil, err
	}
	all, err := b.all(ctx)
	if err != nil {
		return nil, err
	}
	r := b.newReach(marksOf(root.Dir, own), -1)
	for _, t := range all {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if t.id() == except || !r.leadsFromTorrent(a, &t, false) {
			continue
		}
		files, err := b.o.Driver.Files(ctx, t.Handle)
		if err != nil && !isNotFound(err) {
			return nil, err
		}
		if slices.ContainsFunc(files, func(f File) bool { return f.Wanted && f.Completed > 0 && r.isFileOf(a, &t, f) }) {
			ids = append(ids, t.id())
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// sparesOthers refuses an addition for which the client would rename or move a file of another torrent: one that this torrent
// has not selected, and so that nobody has proven.
func (b *Backend) sparesOthers(ctx context.Context, v *view, a Add) error {
	if !v.about.PutsAside && (!v.about.Renames || a.Reading == Blind) {
		return nil
	}
	exposed := make([]bool, len(v.Files))
	for i, f := range v.Files {
		exposed[i] = !f.Selected && f.Alias == "" && f.RegularStat().Size > 0
	}
	others := func() ([]string, error) {
		if !slices.Contains(exposed, true) {
			return nil, nil
		}
		return b.sharedWith(ctx, v, true, func(i int) bool { return exposed[i] })
	}
	ids, err := others()
	if len(ids) > 0 && !v.about.PutsAside { // a check leaves alone what it finds complete
		var r *verify.Result
		if r, err = verify.Run(ctx, verify.Content{Torrent: v.Meta, Selected: func(i int) bool { return v.Files[i].Usable() }}, v, b.o.Verify); err != nil {
			return err
		}
		for i := range exposed {
			exposed[i] = exposed[i] && r.Files[i].State != verify.Complete
		}
		ids, err = others()
	}
	if err != nil || len(ids) == 0 {
		return err
	}
	return backend.Fail("PATH_CONFLICT", "%s would rename or put aside files that %q has not selected, and that its %s uses; choose another directory",
		v.about.Name, shown(v.Meta.Name), ids[0]).With("resource_id", ids[0])
}
