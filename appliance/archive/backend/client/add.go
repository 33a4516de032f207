package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/verify"
)

// entry is how a client holds a torrent.
type entry struct {
	RootID string `json:"root_id"`
	Dir    string `json:"relative_dir,omitempty"`
	// Unselected and the keys of Names are indices of the torrent.
	Unselected []int          `json:"unselected,omitempty"`
	Names      map[int]string `json:"names,omitempty"` // of files that were renamed in the client
	Settings
	// Tuning is by the kind of client: the daemon may have another when the entry is restored.
	Tuning  map[string]Tuning `json:"tuning,omitempty"`
	Managed bool              `json:"managed,omitempty"`
	Running bool              `json:"running,omitempty"`
	Forced  bool              `json:"forced,omitempty"`
}

// AddStopped implements backend.Backend. What Proven does not cover is read first. It returns when the client has ended its own
// check, if it makes one; if it disagrees with what was proven, the entry is taken out again.
func (b *Backend) AddStopped(ctx context.Context, a backend.Addition) (string, error) {
	if _, err := b.UnmapPath(a.Location); err != nil {
		return "", err
	}
	if a.Metainfo == nil {
		return "", backend.Fail("UNSUPPORTED_FORMAT", "a torrent client cannot hold %q, which has no torrent file", shown(a.Name))
	}
	m, err := torrent.Parse(a.Metainfo)
	if err != nil {
		return "", err
	}
	e := entry{RootID: a.Location.RootID, Dir: a.Location.Dir, Settings: Settings{a.Category, a.Labels, backend.LimitsOf(a.ShareLimits)}}
	if a.Selected != nil {
		selected, err := archive.ReadIndexSet("selected", a.Selected)
		if err != nil {
			return "", err
		}
		for i, f := range m.Files {
			if f.Kind != torrent.Padding && !selected.Contains(uint32(i)) {
				e.Unselected = append(e.Unselected, i)
			}
		}
	}
	about, err := b.ask(ctx)
	if err != nil {
		return "", err
	}
	if deletes, _ := about.Deletion.In(a.Category); deletes { // this may become the last copy
		e.Limits = backend.NoLimits()
	} else if e.Limits != nil && e.Limits.Action == backend.ActionRemoveWithFiles {
		e.Limits.Action = backend.ActionStop
	}
	id := disk.TorrentID(m.V1Hex(), m.V2Hex())
	unlock, err := b.changing.Lock(ctx, id)
	if err != nil {
		return "", err
	}
	defer unlock()
	v, err := b.plan(ctx, a.Metainfo, m, e)
	if err != nil {
		return "", err
	}
	if _, err := b.add(ctx, v, e.Settings, a.Proven); err != nil {
		return "", err
	}
	return id, nil
}

// add has the client hold a torrent as it is planned, stopped, and returns the view that it went by.
func (b *Backend) add(ctx context.Context, v *view, s Settings, proven *verify.Result) (*view, error) {
	m := v.Meta
	dir, err := b.UnmapPath(v.At)
	if err != nil {
		return nil, err
	}
	if err := b.endTakeOut(ctx, v); err != nil {
		return nil, err
	}
	t, found, err := b.holding(ctx, m)
	if err != nil {
		return nil, err
	}
	if found && b.local(t.Dir) != b.local(dir) {
		at, _ := b.MapPath(t.Dir)
		return nil, backend.Fail("RESOURCE_CONFLICT", "%s already has the torrent %q, at its path %s",
			v.about.Name, shown(m.Name), shown(t.Dir)).
			With("root_id", at.RootID).With("path", shown(at.Dir))
	}
	if found && (t.Activity == Running || !hasNote(v.Root, v.id, addingNote)) {
		return b.hadBefore(ctx, v, proven)
	}
	if err := b.provePath(ctx, v.about, dir); err != nil {
		return nil, err
	}
	v.halfAdded = found
	if err := v.look(ctx); err != nil {
		return nil, err
	}
	if err := b.learnProven(ctx, v, proven); err != nil {
		return nil, err
	}
	if err := b.prove(ctx, v); err != nil {
		return nil, err
	}
	a := v.addition(dir, s)
	if !found {
		if err := b.sparesOthers(ctx, v, a); err != nil {
			return nil, err
		}
	}
	again := hasNote(v.Root, v.id, addingNote)
	if err := putNote(v.Root, v.id, addingNote, v.raw); err != nil {
		return nil, err
	}
	if !found {
		err = b.o.Driver.Add(ctx, a)
	}
	if again && backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT { // it may not have listed it yet
		if t, late := b.appeared(ctx, m); late == nil && t.Activity != Running && b.local(t.Dir) == b.local(dir) {
			err = nil
		}
	}
	if err == nil {
		err = b.finish(ctx, v, a)
	}
	if err == nil {
		return v, b.added(ctx, v)
	}
	if ctx.Err() != nil || archive.Retryable(backend.CodeOf(err)) {
		return nil, err // the next call goes on from here
	}
	if v.t.Handle != "" {
		if err := b.takeOut(ctx, v); err != nil {
			return nil, err
		}
	}
	return nil, errors.Join(err, b.dropNotes(v.id, mtimesNote, addingNote))
}

// plan is the view of an entry that is to be.
func (b *Backend) plan(ctx context.Context, raw []byte, m *torrent.Metainfo, e entry) (*view, error) {
	a, err := b.ask(ctx)
	if err != nil {
		return nil, err
	}
	switch {
	case m.HasV2 && m.HasV1 && a.NoHybrid:
		return nil, backend.Fail("UNSUPPORTED_FORMAT", "%s %s cannot hold %q, a hybrid torrent", a.Name, a.Version, shown(m.Name))
	case !m.HasV1 && a.NoV2Only:
		return nil, backend.Fail("UNSUPPORTED_FORMAT", "%s cannot hold %q, a torrent of version 2", a.Name, shown(m.Name))
	case m.Unsorted && a.SortsKeys:
		return nil, backend.Fail("UNSUPPORTED_FORMAT", "%s %s would give %q another infohash, because the keys of its torrent file are out of order; "+
			"copy it to qBittorrent or to a directory", a.Name, a.Version, shown(m.Name))
	case slices.ContainsFunc(e.Labels, func(l string) bool { return strings.Contains(l, ",") }):
		return nil, backend.Fail("INVALID_ARGUMENT", "labels: %s cannot hold one with a comma", a.Name)
	}
	v, err := b.newView(a, raw, m, backend.Location{RootID: e.RootID, Dir: e.Dir})
	if err != nil {
		return nil, err
	}
	for i, f := range v.Files {
		if name, renamed := e.Names[i]; renamed {
			f.Name = name
		} else if a.NestsNames {
			f.Name = cmp.Or(m.Files[i].Nested, f.Name)
		}
		if _, out := slices.BinarySearch(e.Unselected, i); out {
			f.Selected = false
		}
		if err := checkName(v.At, f.Name); err != nil {
			return nil, err
		}
	}
	return v, nil
}

// hadBefore compares a torrent that the client has at the place with the plan, and changes nothing about it.
func (b *Backend) hadBefore(ctx context.Context, plan *view, proven *verify.Result) (*view, error) {
	v, err := b.current(ctx, plan.id)
	if err != nil {
		return nil, err
	}
	for i := range v.Files {
		if v.Files[i].Selected != plan.Files[i].Selected {
			return nil, backend.Fail("RESOURCE_CONFLICT", "%s already has the torrent %q, with a different selection",
				v.about.Name, shown(v.Meta.Name))
		}
	}
	if err := b.learnProven(ctx, v, proven); err != nil {
		return nil, err
	}
	return v, b.dropNotes(v.id, mtimesNote, addingNote)
}

// addition says how the client gets the content of a view that is proven.
func (v *view) addition(dir string, s Settings) Add {
	a := Add{Metainfo: v.raw, Dir: dir, Settings: s, Reading: Trusted, Flat: v.Meta.MultiFile && !v.about.NeedsPadding}
	own, suffixed, padded := true, false, true
	for k, i := range v.listed() {
		f, t := v.Files[i], &v.Meta.Files[i]
		if t.Kind == torrent.Padding {
			padded = padded && (f.There || !v.sharesPieceWithSelected(i))
			if !v.sharesPieceWithSelected(i) {
				a.Unwanted = append(a.Unwanted, k) // wanted, it would have its piece fetched
			}
			continue
		}
		if !f.Selected {
			a.Unwanted = append(a.Unwanted, k)
		}
		own, a.Flat = own && f.Name == t.Path, a.Flat && v.Meta.Name+"/"+f.Name == t.Path
		suffixed = suffixed || f.Selected && f.Alias != ""
	}
	switch {
	case v.Incomplete() != nil || !padded || !own && !a.Flat || v.Meta.NamesReplaced:
		a.Reading = Blind
	case len(a.Unwanted) > 0 || suffixed:
		a.Reading = Checked
	}
	return a
}

// finish brings a torrent that the client was given to where it should be. Every part of it may have been done before.
func (b *Backend) finish(ctx context.Context, v *view, a Add) (err error) {
	if v.t, err = b.appeared(ctx, v.Meta); err != nil {
		return err
	}
	handle := v.t.Handle
	if _, err := b.idle(ctx, handle); err != nil {
		return err
	}
	c, reselected, err := b.arrange(ctx, v, a)
	if err != nil {
		return err
	}
	var t Torrent
	switch {
	case len(reselected) > 0:
		t, err = b.awaitReselection(ctx, handle, v.Totals().Selected)
	case a.Reading == Trusted && len(c.Renames) == 0:
		t, err = b.verdict(ctx, handle, true)
	default:
		t, err = b.idle(ctx, handle)
	}
	if err != nil {
		return err
	}
	v.t = t
	if b.local(t.Dir) != b.local(a.Dir) || t.Managed || t.Activity == Running {
		return backend.Fail("UNSAFE_STATE", "%s did not add %q as requested: stopped, and at its path %s",
			v.about.Name, shown(v.Meta.Name), shown(a.Dir))
	}
	if v.Incomplete() == nil {
		if err := b.convince(ctx, v); err != nil {
			return err
		}
	}
	if err := b.awaitReturn(ctx, v, slices.Sorted(maps.Keys(reselected))); err != nil {
		return err
	}
	v.restoreMtimes(reselected)
	return nil
}

// arrange gives the client's torrent the selection and the names of the view, and returns what that took.
func (b *Backend) arrange(ctx context.Context, v *view, a Add) (Changes, reselection, error) {
	c, err := b.changes(ctx, v, a)
	if err != nil {
		return c, nil, err
	}
	reselected, err := v.recordReselection(c.Wanted)
	if err != nil {
		return c, nil, err
	}
	if err := b.o.Driver.Arrange(ctx, v.t.Handle, a, c); err != nil {
		return c, nil, err
	}
	err = b.poll(ctx, func(waited time.Duration) (bool, error) {
		left, err := b.changes(ctx, v, a)
		done := len(left.Wanted)+len(left.Unwanted)+len(left.Renames) == 0
		if err == nil && !done && waited > patience {
			err = backend.Fail("UNSAFE_STATE", "%s does not accept the file selection or file names of %q", v.about.Name, shown(v.Meta.Name))
		}
		return done, err
	})
	return c, reselected, err
}

// changes compares the client's list of files with the view, in both directions.
func (b *Backend) changes(ctx context.Context, v *view, a Add) (c Changes, err error) {
	list, err := b.clientsFiles(ctx, v)
	if err != nil {
		return c, err
	}
	for k, f := range list {
		switch _, unwanted := slices.BinarySearch(a.Unwanted, k); {
		case unwanted && f.Wanted:
			c.Unwanted = append(c.Unwanted, k)
		case !unwanted && !f.Wanted:
			c.Wanted = append(c.Wanted, k)
		}
	}
	for k, i := range v.listed() {
		from, to := pathrule.Spell(list[k].Path), v.Files[i].Name
		if from == to || v.Meta.Files[i].Kind == torrent.Padding {
			continue
		}
		for _, name := range []string{from, from + v.about.Suffix} { // the client would move it over the content
			if _, err := v.Root.Lstat(path.Join(v.At.Dir, name)); !beneath.IsNotFound(err) && !errors.Is(err, syscall.ENAMETOOLONG) {
				return c, backend.Fail("PATH_CONFLICT", "%s cannot rename %s to %s while another file has the old name; move that away",
					v.about.Name, shown(from), shown(to)).With("path", shown(name))
			}
		}
		c.Renames = append(c.Renames, Rename{list[k].Path, pathrule.Raw(to)})
	}
	return c, nil
}

// convince has the client check a stopped torrent that is proven here, unless it holds it complete.
func (b *Backend) convince(ctx context.Context, v *view) (err error) {
	if v.t.Complete { // also where Transmission remembers an error: starting clears that
		return nil
	}
	if v.t.Diverted {
		return backend.Fail("UNSAFE_STATE", "%s reports %q as incomplete, and a check might move it to the incomplete folder; turn that "+
			"off for this torrent",
			v.about.Name, shown(v.Meta.Name))
	}
	for i, t := range v.Meta.Files {
		if v.about.NeedsPadding && t.Kind == torrent.Padding && !v.Files[i].There && v.sharesPieceWithSelected(i) {
			return backend.Fail("RESOURCE_INCOMPLETE", "%s needs the padding %s as a file of %d zeros", v.about.Name, shown(t.Path), t.Bytes).With("path", shown(t.Path))
		}
	}
	if err := b.o.Driver.Recheck(ctx, v.t.Handle); err != nil {
		return err
	}
	t, err := b.verdict(ctx, v.t.Handle, false)
	if err != nil {
		return err
	}
	if v.t = t; t.Complete {
		return nil
	}
	return b.disagreement(ctx, v)
}

// disagreement names a file that is right and that the client does not have.
func (b *Backend) disagreement(ctx context.Context, v *view) error {
	b.mu.Lock()
	clear(b.proven) // its container may have other mounts by now
	b.mu.Unlock()
	list, err := b.clientsFiles(ctx, v)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list, func(f File) bool { return f.Wanted && f.Completed < f.Bytes })
	if i < 0 {
		return v.wantsMore()
	}
	f := v.Files[v.listed()[i]]
	return backend.Fail("RESOURCE_INCOMPLETE", "%s does not accept %s, which was verified; check that its user can read the file (mode %04o, owner %d:%d)",
		v.about.Name, shown(f.Name), f.Stat.Mode.Perm(), f.Stat.UID, f.Stat.GID).With("path", shown(f.Name))
}

// wantsMore is the error of a client that has all selected files, and yet not all that it wants.
func (v *view) wantsMore() error {
	for i, t := range v.Meta.Files {
		if t.Kind != torrent.Regular || t.Bytes > 0 || !v.Files[i].Selected {
			continue
		}
		if name := shown(v.Files[i].Name); !v.sharesPieceWithSelected(i) {
			return backend.Fail("RESOURCE_INCOMPLETE", "%s would download a piece of unselected files, because the empty file %s lies amid them; "+
				"unselect that file at the source", v.about.Name, name).With("path", name)
		}
	}
	return backend.Fail("RESOURCE_INCOMPLETE", "%s has every selected file of %q, but still reports it as incomplete; see its log",
		v.about.Name, shown(v.Meta.Name))
}

// added ends an addition. The torrent file is kept if the client does not give it back.
func (b *Backend) added(ctx context.Context, v *view) error {
	if err := b.dropNotes(v.id, keptNote, stoppedNote); err != nil {
		return err
	}
	if _, _, err := b.clientsMetainfo(ctx, v.t); err != nil {
		if err := putNote(v.Root, v.id, keptNote, v.raw); err != nil {
			return err
		}
	}
	return b.dropNotes(v.id, mtimesNote, addingNote)
}
