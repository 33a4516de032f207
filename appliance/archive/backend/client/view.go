package client

import (
	"context"
	"errors"
	"path"
	"slices"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/partfile"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
)

// view is one torrent at one time: what its file, the client and the disk say.
type view struct {
	content.State
	id         string
	about      *About
	t          Torrent // zero while the client does not have it
	raw        []byte
	listDigest uint64 // of the client's file list
	// halfAdded: the client may have put files aside that are still to be selected again.
	halfAdded bool

	partfileName string
	stored       int // pieces in it
}

// newView is that of a torrent at a place, with its own names and everything selected. The disk has not been looked at.
func (b *Backend) newView(a *About, raw []byte, m *torrent.Metainfo, at backend.Location) (*view, error) {
	root, err := disk.FindRoot(b.o.Roots, at.RootID)
	if err != nil {
		return nil, err
	}
	v := &view{id: disk.TorrentID(m.V1Hex(), m.V2Hex()), about: a, raw: raw, State: content.State{Meta: m, At: at, Root: root.Dir, Files: content.FilesOf(m)}}
	for _, f := range v.Files {
		f.InClient = &content.InClient{Name: f.Path}
	}
	return v, root.Dir.Verify()
}

// current is the view of a resource now.
func (b *Backend) current(ctx context.Context, id string) (*view, error) {
	t, err := b.find(ctx, id)
	if err != nil {
		return nil, err
	}
	v, err := b.describe(ctx, t)
	if err != nil {
		return nil, err
	}
	// Content on a read-only or full disk can be copied from all the same; what arrives is verified there.
	if err := b.provePath(ctx, v.about, t.Dir); err != nil && !errors.As(err, new(unwritable)) {
		return nil, err
	}
	return v, v.look(ctx)
}

// describe is a view of what the client says alone.
func (b *Backend) describe(ctx context.Context, t Torrent) (*view, error) {
	a, err := b.told(ctx)
	if err != nil {
		return nil, err
	}
	at, err := b.MapPath(t.Dir)
	if err != nil {
		return nil, err
	}
	raw, m, err := b.metainfo(ctx, t)
	if err != nil {
		return nil, err
	}
	v, err := b.newView(a, raw, m, at)
	if err != nil {
		return nil, err
	}
	v.t, v.id = t, t.id()
	list, err := b.clientsFiles(ctx, v)
	if err != nil {
		return nil, err
	}
	v.listDigest = digestFiles(list)
	for k, i := range v.listed() {
		f := v.Files[i]
		if m.Files[i].Kind != torrent.Padding {
			f.Selected, f.Claimed = list[k].Wanted, max(list[k].Completed, 0)
		}
		// Transmission seeds the other files of a torrent beside an unselected one whose name is too long to exist.
		name := pathrule.Spell(list[k].Path)
		if err := checkName(at, name); err == nil {
			f.Name = name
		} else if f.Selected {
			return nil, err
		}
	}
	return v, nil
}

func checkName(at backend.Location, name string) error {
	if err := pathrule.CheckSpelled(name); err != nil {
		return err
	}
	return pathrule.CheckSpelled(path.Join(at.Dir, name))
}

// listed gives for each place in the client's list of files the index in the torrent. Names cannot tell: they may be changed.
func (v *view) listed() (indices []int) {
	for i, f := range v.Meta.Files {
		if f.Kind != torrent.Padding || v.about.NeedsPadding {
			indices = append(indices, i)
		}
	}
	return indices
}

// clientsFiles is the client's list, which fits listed.
func (b *Backend) clientsFiles(ctx context.Context, v *view) ([]File, error) {
	list, err := b.o.Driver.Files(ctx, v.t.Handle)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(list, v.listed(), func(f File, i int) bool { return f.Bytes == v.Meta.Files[i].Bytes }) {
		return nil, backend.Fail("UNSUPPORTED_FORMAT", "%s lists files of %q that differ from its torrent file", v.about.Name, shown(v.Meta.Name))
	}
	return list, nil
}

// aliases are the other names that the client may have given to a file on disk.
func (v *view) aliases(name string, selected bool) []string {
	names := []string{name + v.about.Suffix}
	if dir, base := path.Split(name); (!selected || v.halfAdded) && v.about.UnwantedDir != "" {
		aside := path.Join(dir, v.about.UnwantedDir, base)
		names = append(names, aside, aside+v.about.Suffix)
	}
	return names
}

// look fills in what is on disk.
func (v *view) look(ctx context.Context) error {
	names := make(map[string]bool, len(v.Files))
	for _, f := range v.Files {
		names[f.Name] = true
	}
	for _, f := range v.Files {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := v.Look(f)
		for _, alias := range v.aliases(f.Name, f.Selected) {
			if beneath.IsNotFound(err) && !names[alias] && checkName(v.At, alias) == nil {
				f.Alias = alias
				err = v.Look(f)
			}
		}
		if !f.There {
			f.Alias = ""
		}
		if err != nil && !beneath.IsNotFound(err) {
			return err
		}
	}
	v.lookForPartfile()
	return nil
}

func (v *view) lookForPartfile() {
	v.Partfile, v.partfileName = beneath.Stat{}, ""
	for _, name := range partfile.Names(v.Meta) {
		if st, err := v.Root.Lstat(path.Join(v.At.Dir, name)); err == nil && st.Mode.IsRegular() {
			v.Partfile, v.partfileName = st, path.Join(v.At.Dir, name)
			break
		}
	}
}
