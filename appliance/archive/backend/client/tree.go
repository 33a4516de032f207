package client

import (
	"context"
	"encoding/hex"
	"maps"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
)

// ContentTree implements backend.Backend. It reads no content but the pieces that selected and unselected files share.
func (b *Backend) ContentTree(ctx context.Context, id string, o backend.TreeOptions) (*backend.Tree, error) {
	v, err := b.current(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := b.known(ctx, v, o); err != nil {
		return nil, err
	}
	h := &archivepb.ContentTree{
		Resource:          &archivepb.ResourceRef{ResourceId: id, Identity: v.m.Identity()},
		ContentRevision:   v.revision(),
		Torrent:           v.m.Facts(),
		Totals:            v.totals(),
		BackendState:      v.t.state(v.incomplete() < 0),
		MetainfoAvailable: true,
	}
	if v.partfileName != "" {
		h.Partfile = &archivepb.PartfileFacts{Present: true, Bytes: uint64(v.partfile.Size), PieceBytes: uint64(v.m.PieceBytes),
			PieceCount: uint32(v.m.Pieces), PiecesStored: uint32(v.stored)}
	}
	if o.Thorough || !o.NoSharers {
		if h.SharedWith, err = b.sharedWith(ctx, v, o.Thorough, func(int) bool { return true }); err != nil {
			return nil, err
		}
	}
	if h.DeletedAtLimit, err = b.deletesAtLimit(ctx, &v.t); err != nil {
		return nil, err
	}
	own := map[string]bool{}
	var touched int64
	for i := range v.files {
		f := &v.files[i]
		if !f.there {
			continue
		}
		own[f.onDisk()] = true
		if f.stat.CtimeNS > touched {
			touched, h.TouchedLast = f.stat.CtimeNS, v.m.Files[i].Path
		}
		if st := f.regular(); st.Allocated < st.Size {
			if f.sparse, err = disk.HasHole(v.root, v.diskPath(i)); err != nil && !beneath.IsNotFound(err) {
				return nil, err
			}
		}
	}
	if tops := v.tops(); len(own) > 0 && len(tops) == 1 && tops[0] != v.files[0].name {
		h.FilesBeside, h.FilesBesideCount = disk.Beside(ctx, v.root, v.at.Dir, tops[0], own)
	}
	dirs, err := v.directories(h.ContentRevision)
	if err != nil {
		return nil, err
	}
	b.memory.looked(v, h.ContentRevision, b.o.Clock.Now())
	v.raw = nil
	return &backend.Tree{Header: h, Location: v.at, Files: fileList{v, h.ContentRevision}, Others: dirs,
		FinalPath: func(i int) string { return path.Join(v.at.Dir, v.files[i].name) },
		Digest:    func(i int) ([32]byte, bool) { return v.files[i].digest, v.files[i].digest != [32]byte{} }}, nil
}

// tops are the names in the save directory that the files are, or lie below.
func (v *view) tops() []string {
	names := map[string]bool{}
	for i := range v.files {
		if v.m.Files[i].Kind != torrent.Padding {
			top, _, _ := strings.Cut(v.files[i].name, "/")
			names[top] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// fileList makes entries from a view. Their paths are the torrent's, whatever the client calls them.
type fileList struct {
	v        *view
	revision string
}

func (l fileList) Len() int              { return len(l.v.files) }
func (l fileList) DiskPath(i int) string { return l.v.diskPath(i) }

func (l fileList) Entry(i int) *archivepb.FileEntry {
	f, t, span := &l.v.files[i], &l.v.m.Files[i], l.v.m.Span(i)
	e := &archivepb.FileEntry{Index: uint32(i), Path: t.Path, Kind: l.v.kind(i), LogicalBytes: uint64(t.Bytes),
		CompletedBytes: uint64(l.v.completed(i)), Selected: f.selected, Sparse: f.sparse, Padding: t.Kind == torrent.Padding,
		DiskBytes: uint64(f.regular().Size), AllocatedBytes: uint64(f.regular().Allocated), LinkCount: f.stat.Nlink,
		FirstPiece: uint32(span.First), LastPiece: uint32(span.Last), Executable: t.Executable, Hidden: t.Hidden,
		SymlinkTarget: t.Target, Present: l.v.presence(i), ContentRevision: l.revision}
	if f.there {
		dress(e, f.stat)
	}
	if t.HasRoot {
		e.PiecesRoot = hex.EncodeToString(t.Root[:])
	}
	return e
}

func dress(e *archivepb.FileEntry, st beneath.Stat) {
	e.Mtime, e.Ownership = timestamppb.New(st.Mtime()), &archivepb.Ownership{Mode: st.UnixMode & 0o7777, Uid: st.UID, Gid: st.GID}
}

// dirList has the directories above the files.
type dirList struct {
	fileList
	names []string
	stats map[string]beneath.Stat
}

// directories describes those that hold a file under the torrent's own name for it.
func (v *view) directories(revision string) (dirList, error) {
	l := dirList{fileList: fileList{v, revision}, stats: map[string]beneath.Stat{}}
	for i, t := range v.m.Files {
		if f := &v.files[i]; !f.there || path.Dir(f.name) != path.Dir(t.Path) {
			continue
		}
		for dir := path.Dir(t.Path); dir != "." && !l.stats[dir].Mode.IsDir(); dir = path.Dir(dir) {
			st, err := v.root.Lstat(path.Join(v.at.Dir, dir))
			if err != nil && !beneath.IsNotFound(err) {
				return l, err
			}
			if st.Mode.IsDir() {
				l.stats[dir] = st
			}
		}
	}
	l.names = slices.Sorted(maps.Keys(l.stats))
	return l, nil
}

func (l dirList) Len() int              { return len(l.names) }
func (l dirList) DiskPath(i int) string { return path.Join(l.v.at.Dir, l.names[i]) }

func (l dirList) Entry(i int) *archivepb.FileEntry {
	e := &archivepb.FileEntry{Index: uint32(len(l.v.files) + i), Path: l.names[i], Kind: archivepb.FileKind_FILE_KIND_DIRECTORY,
		Present: archivepb.DiskPresence_DISK_PRESENCE_FINAL_NAME, ContentRevision: l.revision}
	dress(e, l.stats[l.names[i]])
	return e
}
