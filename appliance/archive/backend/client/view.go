package client

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/partfile"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
)

// view is one torrent at one time: what its file, the client and the disk say.
type view struct {
	id         string
	about      *About
	t          Torrent // zero while the client does not have it
	raw        []byte
	m          *torrent.Metainfo
	at         backend.Location
	root       *beneath.Root
	files      []file // as in m
	listDigest uint64 // of the client's file list
	// halfAdded: the client may have put files aside that are still to be selected again.
	halfAdded bool

	partfile     beneath.Stat // zero: none
	partfileName string
	stored       int // pieces in it
}

// file is one entry of a view.
type file struct {
	name     string // the client's, spelled
	alias    string // the name on disk, if it is another one while the file is incomplete
	selected bool
	claimed  int64 // complete bytes by the client's word

	there  bool // stat is that of a regular file, or of the right link
	sparse bool
	stat   beneath.Stat

	// An edge is a piece that selected and unselected files share. The others are inner ones.
	edgeBytes, goodEdgeBytes int64
	goodInnerBytes           int64
	read                     bool // goodInnerBytes is known
	digest                   [32]byte
}

// newView is that of a torrent at a place, with its own names and everything selected. The disk has not been looked at.
func (b *Backend) newView(a *About, raw []byte, m *torrent.Metainfo, at backend.Location) (*view, error) {
	root, err := disk.FindRoot(b.o.Roots, at.RootID)
	if err != nil {
		return nil, err
	}
	v := &view{id: disk.TorrentID(m.V1Hex(), m.V2Hex()), about: a, raw: raw, m: m, at: at, root: root.Dir, files: make([]file, len(m.Files))}
	for i, f := range m.Files {
		v.files[i] = file{name: f.Path, selected: f.Kind != torrent.Padding}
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
		f := &v.files[i]
		if m.Files[i].Kind != torrent.Padding {
			f.selected, f.claimed = list[k].Wanted, max(list[k].Completed, 0)
		}
		// Transmission seeds the other files of a torrent beside an unselected one whose name is too long to exist.
		name := pathrule.Spell(list[k].Path)
		if err := checkName(at, name); err == nil {
			f.name = name
		} else if f.selected {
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
	for i, f := range v.m.Files {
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
	if !slices.EqualFunc(list, v.listed(), func(f File, i int) bool { return f.Bytes == v.m.Files[i].Bytes }) {
		return nil, backend.Fail("UNSUPPORTED_FORMAT", "%s lists files of %q that differ from its torrent file", v.about.Name, shown(v.m.Name))
	}
	return list, nil
}

// diskPath is the file's name below the content root.
func (v *view) diskPath(i int) string { return path.Join(v.at.Dir, v.files[i].onDisk()) }

func (f *file) onDisk() string { return cmp.Or(f.alias, f.name) }

// aliases are the other names that the client may have given to a file on disk.
func (v *view) aliases(f *file) []string {
	names := []string{f.name + v.about.Suffix}
	if dir, base := path.Split(f.name); (!f.selected || v.halfAdded) && v.about.UnwantedDir != "" {
		aside := path.Join(dir, v.about.UnwantedDir, base)
		names = append(names, aside, aside+v.about.Suffix)
	}
	return names
}

// look fills in what is on disk.
func (v *view) look(ctx context.Context) error {
	names := make(map[string]bool, len(v.files))
	for i := range v.files {
		names[v.files[i].name] = true
	}
	for i := range v.files {
		if err := ctx.Err(); err != nil {
			return err
		}
		f := &v.files[i]
		err := v.lookAt(i)
		for _, alias := range v.aliases(f) {
			if beneath.IsNotFound(err) && !names[alias] && checkName(v.at, alias) == nil {
				f.alias = alias
				err = v.lookAt(i)
			}
		}
		if !f.there {
			f.alias = ""
		}
		if err != nil && !beneath.IsNotFound(err) {
			return err
		}
	}
	v.lookForPartfile()
	return nil
}

func (v *view) lookForPartfile() {
	v.partfile, v.partfileName = beneath.Stat{}, ""
	for _, name := range partfile.Names(v.m) {
		if st, err := v.root.Lstat(path.Join(v.at.Dir, name)); err == nil && st.Mode.IsRegular() {
			v.partfile, v.partfileName = st, path.Join(v.at.Dir, name)
			break
		}
	}
}

func (v *view) lookAt(i int) error {
	f, t := &v.files[i], &v.m.Files[i]
	stat, err := v.root.Lstat(v.diskPath(i))
	if err != nil {
		return err
	}
	f.there = stat.Mode.IsRegular()
	if t.Kind == torrent.Symlink {
		f.there = false
		if stat.Mode&fs.ModeSymlink != 0 {
			text, _ := v.root.Readlink(v.diskPath(i))
			f.there = text == torrent.LinkText(t.Path, t.Target)
		}
	}
	if f.there {
		f.stat = stat
	}
	return nil
}

// usable reports whether the file's bytes may be the torrent's.
func (v *view) usable(i int) bool {
	return v.m.Files[i].Kind == torrent.Regular && v.files[i].there && v.files[i].stat.Size <= v.m.Files[i].Bytes
}

// completed counts the file's complete bytes: as they were read, else as the client says and the disk allows.
func (v *view) completed(i int) int64 {
	f := &v.files[i]
	switch {
	case !v.usable(i):
		return 0
	case f.read:
		return f.goodInnerBytes + f.goodEdgeBytes
	}
	return min(min(f.claimed, v.m.Files[i].Bytes-f.edgeBytes)+f.goodEdgeBytes, f.stat.Size)
}

// incomplete returns the first selected file that is not complete, -1 if there is none. An empty file need not be there:
// Transmission never makes one.
func (v *view) incomplete() int {
	for i, t := range v.m.Files {
		if f := &v.files[i]; t.Kind == torrent.Regular && f.selected && (v.completed(i) < t.Bytes || f.there && !v.usable(i)) {
			return i
		}
	}
	return -1
}

func (v *view) presence(i int) archivepb.DiskPresence {
	switch f := &v.files[i]; {
	case !f.there:
		return archivepb.DiskPresence_DISK_PRESENCE_ABSENT
	case f.alias != "":
		return archivepb.DiskPresence_DISK_PRESENCE_INCOMPLETE_NAME
	}
	return archivepb.DiskPresence_DISK_PRESENCE_FINAL_NAME
}

func (v *view) kind(i int) archivepb.FileKind {
	switch v.m.Files[i].Kind {
	case torrent.Padding:
		return archivepb.FileKind_FILE_KIND_PADDING
	case torrent.Symlink:
		return archivepb.FileKind_FILE_KIND_SYMLINK
	}
	return archivepb.FileKind_FILE_KIND_REGULAR
}

// regular is the file's description if it is a regular one: a link has neither size nor time that matter.
func (f *file) regular() beneath.Stat {
	if f.there && f.stat.Mode.IsRegular() {
		return f.stat
	}
	return beneath.Stat{}
}

func (v *view) revision() string {
	r := backend.NewRevision(v.m.Identity(), v.at, uint64(v.partfile.Size), v.partfile.MtimeNS)
	for i, t := range v.m.Files {
		f := &v.files[i]
		name := t.Path
		if f.name != name {
			name += "\x00" + f.name // a plan depends on where the file lies
		}
		r.File(backend.RevisionFile{Index: uint32(i), Path: name, Kind: v.kind(i), Logical: uint64(t.Bytes), Completed: uint64(v.completed(i)),
			Selected: f.selected, Present: v.presence(i), DiskBytes: uint64(f.regular().Size), MtimeNS: f.regular().MtimeNS})
	}
	return r.Sum()
}

// totals leave padding out, which has its own sum; file_count counts every entry.
func (v *view) totals() *archivepb.ContentTotals {
	sum := &archivepb.ContentTotals{FileCount: uint64(len(v.files))}
	for i, t := range v.m.Files {
		if t.Kind == torrent.Padding {
			sum.Padding += uint64(t.Bytes)
			continue
		}
		sum.Logical += uint64(t.Bytes)
		sum.Allocated += uint64(v.files[i].regular().Allocated)
		if v.files[i].selected {
			sum.Selected += uint64(t.Bytes)
			sum.CompletedSelected += uint64(v.completed(i))
		}
	}
	return sum
}
