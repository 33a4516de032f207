package plain

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sort"
	"strings"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
)

// AddStopped implements backend.Backend. The torrent goes into .archive-control/torrents of the content root, with a
// sidecar; nothing is put into the library. Proven spares hashing for files that are still as they were read.
func (b *Backend) AddStopped(ctx context.Context, a backend.Addition) (string, error) {
	root, err := b.root(a.Location.RootID)
	if err != nil {
		return "", err
	}
	if err := pathrule.CheckDir(a.Location.Dir); err != nil {
		return "", err
	}
	b.change.Lock()
	defer b.change.Unlock()
	if a.Metainfo == nil {
		return b.addTree(ctx, root, a)
	}
	m, err := torrent.Parse(a.Metainfo)
	if err != nil {
		return "", err
	}
	if err := pathrule.Check(join(a.Location.Dir, m.Name)); err != nil {
		return "", err
	}
	id := torrentID(m)
	selected := rangesOf(a.Selected, m)
	ix, err := b.scan(ctx, nil)
	if err != nil {
		return "", err
	}
	if r := ix.resources[id]; r != nil && (r.root >= 0 || r.ownEntry()) {
		if err := b.sameEntry(r, a.Location, selected); err != nil {
			return "", err
		}
		return id, b.learnProven(ctx, id, a.Proven)
	}
	side := &Sidecar{RootID: root.ID, RelativeDir: a.Location.Dir, Selected: selected, Category: a.Category, Labels: a.Labels,
		ShareLimits: backend.LimitsOf(a.ShareLimits), Stopped: a.Stopped}
	if err := b.writeEntry(root.Dir, hashOf(id), side, a.Metainfo); err != nil {
		return "", err
	}
	r, err := b.find(ctx, id, true)
	if err == nil {
		err = b.sameEntry(r, a.Location, selected)
	}
	if err != nil {
		return "", fmt.Errorf("read back the torrent that was added: %w", err)
	}
	return id, b.learnProven(ctx, id, a.Proven)
}

func hashOf(id string) string { return strings.TrimPrefix(id, "torrent:") }

// ownEntry reports whether AddStopped made the resource.
func (r *resource) ownEntry() bool {
	return r.torrent != nil && slices.ContainsFunc(r.torrent.files, func(f *torrentFile) bool { return f.from == fromRoot })
}

// sameEntry refuses a resource that exists elsewhere or with another selection.
func (b *Backend) sameEntry(r *resource, l backend.Location, selected [][2]uint32) error {
	at := b.location(r)
	if at != l {
		return backend.Fail("RESOURCE_CONFLICT", "the torrent %q is registered at %s:%s already", shown(r.name), at.RootID, shown(at.Dir)).
			With("root_id", at.RootID).With("path", shown(at.Dir))
	}
	var now [][2]uint32
	if s := r.torrent.sidecar(); s != nil {
		now = s.Selected
	}
	if !slices.Equal(now, selected) || (now == nil) != (selected == nil) {
		return backend.Fail("RESOURCE_CONFLICT", "the torrent %q is registered with another selection already", shown(r.name))
	}
	return nil
}

// writeEntry makes the files of an entry: the sidecar first, so that a torrent file is never there without it. A sidecar
// without a torrent file is what a crash left of an earlier attempt, and is made anew.
func (b *Backend) writeEntry(dir *beneath.Root, hash string, s *Sidecar, raw []byte) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := disk.MakeDir(dir, torrentsDir); err != nil {
		return err
	}
	name := torrentsDir + "/" + hash + ".torrent"
	if _, err := dir.Lstat(name); beneath.IsNotFound(err) {
		if same, _ := disk.SameFile(dir, name+".json", data); !same {
			if err := dir.Unlink(name + ".json"); err != nil && !beneath.IsNotFound(err) {
				return err
			}
		}
	}
	if err := disk.PlaceFile(dir, name+".json", data, 0o600); err != nil {
		return err
	}
	return disk.PlaceFile(dir, name, raw, 0o600)
}

// addTree registers content without a torrent. At the top of a root it is a resource by itself; elsewhere it needs a
// sidecar.
func (b *Backend) addTree(ctx context.Context, root Root, a backend.Addition) (string, error) {
	top := join(a.Location.Dir, a.Name)
	if err := pathrule.CheckSpelled(a.Name); err != nil {
		return "", err
	}
	if strings.Contains(a.Name, "/") {
		return "", backend.Fail("INVALID_ARGUMENT", "name: must be one path component")
	}
	if err := pathrule.CheckSpelled(top); err != nil {
		return "", err
	}
	if a.Selected != nil {
		return "", backend.Fail("INVALID_ARGUMENT", "selected: content without a torrent has no selection")
	}
	st, err := root.Dir.Lstat(top)
	if err != nil {
		return "", err
	}
	id := idOfTree(root.ID, top, st)
	if a.Location.Dir != "" {
		data, err := json.Marshal(&Sidecar{RootID: root.ID, RelativeDir: a.Location.Dir, Name: a.Name})
		if err != nil {
			return "", err
		}
		if err := disk.MakeDir(root.Dir, torrentsDir); err != nil {
			return "", err
		}
		if err := disk.PlaceFile(root.Dir, torrentsDir+"/tree-"+strings.TrimPrefix(id, "tree:")+".json", data, 0o600); err != nil {
			return "", err
		}
	}
	if _, err := b.find(ctx, id, true); err != nil {
		if backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_NOT_FOUND {
			return "", backend.Fail("RESOURCE_CONFLICT", "%s belongs to a torrent already", shown(top)).With("path", shown(top))
		}
		return "", err
	}
	return id, b.learnProven(ctx, id, a.Proven)
}

// Activate implements backend.Backend: the torrent file goes into the library directory by the atomic procedure, if
// there is one, and a marker says that it was done. With a library every file must be selected: whoever watches it would
// download the others.
func (b *Backend) Activate(ctx context.Context, id string) (archivepb.BackendState, error) {
	none := archivepb.BackendState_BACKEND_STATE_UNSPECIFIED
	proven, err := b.completed(ctx, id, backend.TreeOptions{}) // may take hours
	if err != nil {
		return none, err
	}
	b.o.proven()
	b.change.Lock()
	defer b.change.Unlock()
	s, err := b.current(ctx, id, true)
	if err != nil {
		return none, err
	}
	if s.stamp() != proven.stamp() {
		return none, backend.Fail("STALE_FINGERPRINT", "the content of %q changed before it was activated", shown(s.res.name))
	}
	s.Files = proven.Files
	if s.Meta == nil {
		return archivepb.BackendState_BACKEND_STATE_NOT_MANAGED, nil
	}
	if f := s.Incomplete(); f != nil {
		return none, backend.Fail("RESOURCE_INCOMPLETE", "the file %s is not complete", shown(f.Path)).With("path", shown(f.Path))
	}
	if s.res.torrent.active {
		return s.res.state(true), nil
	}
	raw, ok := rawTorrent(s.res)
	if !ok {
		return none, backend.Fail("NOT_FOUND", "there is no torrent file for %q", shown(s.res.name))
	}
	if b.o.Library != nil && !s.res.torrent.inLibrary() {
		for _, f := range s.Files {
			if f.Kind == content.Regular && !f.Selected {
				return none, backend.Fail("UNSAFE_STATE", "the file %s is not selected, and a client that watches the library would download it", shown(f.Path)).
					With("path", shown(f.Path))
			}
		}
		if err := handOverTorrent(b.o.Library, hashOf(id), raw, fs.FileMode(b.o.LibraryMode)); err != nil {
			return none, err
		}
	}
	if err := disk.MakeDir(s.Root, torrentsDir); err != nil {
		return none, err
	}
	// A client takes away what it finds in the library, and the content would be a torrent no more.
	if !slices.ContainsFunc(s.res.torrent.files, func(f *torrentFile) bool { return f.from != fromLibrary }) {
		if err := disk.PlaceFile(s.Root, torrentsDir+"/"+hashOf(id)+".torrent", raw, 0o600); err != nil {
			return none, err
		}
	}
	if err := disk.PlaceFile(s.Root, torrentsDir+"/"+hashOf(id)+".active", nil, 0o600); err != nil {
		return none, err
	}
	r, err := b.find(ctx, id, true)
	if err != nil {
		return none, err
	}
	return r.state(true), nil
}

// handOverTorrent gives a torrent file to the library. A client goes by what a file holds, so a name that something else
// has taken is passed over.
func handOverTorrent(library *beneath.Root, hash string, raw []byte, mode fs.FileMode) error {
	name := hash + ".torrent"
	for n := 2; ; n++ {
		_, err := library.Lstat(name)
		if same, _ := disk.SameFile(library, name, raw); same || err != nil {
			return disk.HandOver(library, name, raw, mode)
		}
		name = fmt.Sprintf("%s-%d.torrent", hash, n)
	}
}

// RemoveEntry implements backend.Backend: every torrent file, sidecar and marker of the resource is renamed into the
// trash area of its content root (.archive-control/trash/<job>), the library's first. Files on another file system than
// the root go to the trash area of the directory they are in. Nothing is deleted.
func (b *Backend) RemoveEntry(ctx context.Context, id, job string) ([]backend.Trashed, error) {
	return b.remove(ctx, id, job, func(entryFile) bool { return true }, func(r *resource) bool { return r.torrent != nil })
}

var _ backend.Unadder = (*Backend)(nil)

// UndoAdd implements backend.Unadder: torrent files in the metainfo directory and the library are never AddStopped's.
func (b *Backend) UndoAdd(ctx context.Context, id, job string) ([]backend.Trashed, error) {
	return b.remove(ctx, id, job, func(e entryFile) bool { return e.from == fromRoot }, (*resource).ownEntry)
}

// remove puts the files of an entry aside that are chosen. remains tells that some of them are still there.
func (b *Backend) remove(ctx context.Context, id, job string, chosen func(entryFile) bool, remains func(*resource) bool) ([]backend.Trashed, error) {
	if err := disk.CheckJob(job); err != nil {
		return nil, err
	}
	b.change.Lock()
	defer b.change.Unlock()
	r, err := b.find(ctx, id, true)
	if backend.CodeOf(err) == archivepb.ErrorCode_ERROR_CODE_NOT_FOUND {
		for _, root := range b.o.Roots { // a crash in byCopy may have come after the last torrent file had gone
			_ = root.Dir.Unlink(path.Join(trashDir, job, disk.TempPrefix+job))
		}
		return b.TrashedEntry(ctx, id, job)
	}
	if err != nil {
		return nil, err
	}
	for _, e := range b.entryFiles(r) {
		if !chosen(e) {
			continue
		}
		if err := b.trashFile(r, e, id, job); err != nil {
			return nil, err
		}
	}
	ix, err := b.scan(ctx, nil)
	if err != nil {
		return nil, err
	}
	if left := ix.resources[id]; left != nil && remains(left) {
		return nil, backend.Fail("WRITE_ERROR", "the %s is still there", left.torrent.files[0])
	}
	return b.TrashedEntry(ctx, id, job)
}

// entryFile is a file that belongs to an entry.
type entryFile struct {
	dir  *beneath.Root
	from origin
	name string
}

// entryFiles lists the files of an entry in the order they are moved: what others watch first, sidecars after their
// torrents.
func (b *Backend) entryFiles(r *resource) []entryFile {
	var out []entryFile
	if r.torrent == nil {
		if r.sidecar != "" {
			out = append(out, entryFile{b.o.Roots[r.root].Dir, fromRoot, r.sidecar})
		}
		return out
	}
	files := slices.Clone(r.torrent.files)
	sort.SliceStable(files, func(i, j int) bool { return files[i].from > files[j].from })
	for _, f := range files {
		out = append(out, entryFile{f.dir, f.from, f.name}, entryFile{f.dir, f.from, f.name + ".json"})
	}
	for _, root := range b.o.Roots {
		out = append(out, entryFile{root.Dir, fromRoot, torrentsDir + "/" + hashOf(r.id) + ".active"})
	}
	return out
}

func (b *Backend) trashFile(r *resource, e entryFile, id, job string) error {
	if _, err := e.dir.Lstat(e.name); err != nil {
		return beneath.IgnoreNotFound(err)
	}
	// The name ends differently, so that nothing that watches a directory takes it for a torrent file.
	base := disk.EntryPrefix(id) + e.from.String() + "-" + path.Base(e.name)
	if len(base) > maxTrashBase {
		base = base[:maxTrashBase]
	}
	dirs := []*beneath.Root{e.dir}
	if r.root >= 0 && b.o.Roots[r.root].Dir != e.dir {
		dirs = []*beneath.Root{b.o.Roots[r.root].Dir, e.dir}
	}
	for _, to := range dirs {
		if err := moveTo(e.dir, e.name, to, job, base, (*beneath.Root).RenameNoReplace); !beneath.IsUnsupported(err) {
			return err
		}
	}
	return moveTo(e.dir, e.name, dirs[0], job, base, byCopy(job))
}

// moveTo moves a file into the trash of a job, under another name if the name is taken.
func moveTo(from *beneath.Root, name string, to *beneath.Root, job, base string, move mover) error {
	dir := trashDir + "/" + job
	if err := disk.MakeDir(to, dir); err != nil {
		return err
	}
	for n := 0; ; n++ {
		target := fmt.Sprintf("%s/%s.%d.released", dir, base, n)
		err := move(from, name, to, target)
		if beneath.CodeOf(err) == beneath.PathConflict && n < 100 {
			continue
		}
		if err != nil {
			return err
		}
		if _, err := to.SyncDir(dir); err != nil {
			return err
		}
		_, err = from.SyncDir(path.Dir(name))
		return err
	}
}
