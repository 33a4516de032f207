package plain

import (
	"bytes"
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/torrent"
)

// maxTrashBase leaves room in a name for the number and the ending that a file gets in the trash.
const maxTrashBase = 230

// trashedFile is a file of an entry in the trash area of dir.
type trashedFile struct {
	backend.Trashed
	dir *beneath.Root
}

// trashedFiles lists what an entry left in the trash of a job, by root and name.
func (b *Backend) trashedFiles(id, job string) ([]trashedFile, error) {
	if err := disk.CheckJob(job); err != nil || !strings.Contains(id, ":") {
		return nil, err
	}
	var out []trashedFile
	for _, r := range append([]Root{{Dir: b.o.Metainfo}, {Dir: b.o.Library}}, b.o.Roots...) {
		if r.Dir == nil {
			continue
		}
		err := r.Dir.ReadDir(trashDir+"/"+job, func(e beneath.Entry) error {
			if strings.HasPrefix(e.Name, disk.EntryPrefix(id)) {
				out = append(out, trashedFile{backend.Trashed{RootID: r.ID, Name: trashDir + "/" + job + "/" + e.Name}, r.Dir})
			}
			return nil
		})
		if err != nil && !beneath.IsNotFound(err) {
			return nil, err
		}
	}
	slices.SortFunc(out, func(x, y trashedFile) int {
		return cmp.Or(cmp.Compare(x.RootID, y.RootID), cmp.Compare(x.Name, y.Name))
	})
	return out, nil
}

// TrashedEntry implements backend.Backend.
func (b *Backend) TrashedEntry(_ context.Context, id, job string) ([]backend.Trashed, error) {
	files, err := b.trashedFiles(id, job)
	var out []backend.Trashed
	for _, f := range files {
		out = append(out, f.Trashed)
	}
	return out, err
}

// RestoreEntry implements backend.Backend. The name of each file in the trash tells where it came from.
func (b *Backend) RestoreEntry(ctx context.Context, id, job string, copySeeds bool) (warning string, err error) {
	b.change.Lock()
	defer b.change.Unlock()
	files, err := b.trashedFiles(id, job)
	if err != nil {
		return "", err
	}
	stopped := copySeeds && b.o.Library != nil && slices.ContainsFunc(files, trashedFile.isPrivateTorrent)
	for _, f := range slices.Backward(files) { // sidecars before their torrents, and the library, which others watch, last
		if err := b.untrash(f, id, job, stopped); err != nil {
			return "", err
		}
	}
	_, err = b.scan(ctx, nil)
	return "", err
}

// isPrivateTorrent is false for a file that cannot be read, which untrash reports.
func (f trashedFile) isPrivateTorrent() bool {
	data, _ := f.dir.ReadFile(f.Name, torrent.MaxMetainfoBytes)
	m, err := torrent.Parse(data)
	return err == nil && m.Private
}

// untrash puts a file back. A torrent that is to stay stopped is not handed to the library again.
func (b *Backend) untrash(f trashedFile, id, job string, stopped bool) error {
	data, err := f.dir.ReadFile(f.Name, torrent.MaxMetainfoBytes)
	if err != nil {
		return err
	}
	from, name := formerName(path.Base(f.Name), id, data)
	to := map[string]*beneath.Root{fromRoot.String(): f.dir, fromMetainfo.String(): b.o.Metainfo, fromLibrary.String(): b.o.Library}[from]
	switch {
	case stopped && path.Ext(name) == ".active":
		return f.dir.Unlink(f.Name)
	case stopped && from == fromLibrary.String():
		home, _ := disk.FindRoot(b.o.Roots, f.RootID)
		from, to = fromRoot.String(), cmp.Or(home.Dir, b.o.Roots[0].Dir)
	case to == nil:
		return backend.Fail("NOT_FOUND", "%s came from backend.%s_dir, which is not configured any more", shown(name), shown(from))
	}
	if from == fromRoot.String() {
		if err := disk.MakeDir(to, torrentsDir); err != nil {
			return err
		}
		name = torrentsDir + "/" + name
	}
	if same, _ := disk.SameFile(to, name, data); same { // somebody has added it again
		err = f.dir.Unlink(f.Name)
	} else if err = f.dir.RenameNoReplace(f.Name, to, name); beneath.IsCrossDevice(err) {
		err = byCopy(job)(f.dir, f.Name, to, name)
	}
	if err != nil {
		return err
	}
	if _, err := to.SyncDir(path.Dir(name)); err != nil {
		return err
	}
	_, err = f.dir.SyncDir(path.Dir(f.Name))
	return err
}

// mover gives a file another name, and replaces nothing.
type mover func(from *beneath.Root, name string, to *beneath.Root, target string) error

// byCopy moves a file of an entry where a pool of disks refuses the rename. The old name goes once the copy is durable and was
// read back. The mtime is kept because it is the time at which the torrent was added.
func byCopy(job string) mover {
	return func(from *beneath.Root, name string, to *beneath.Root, target string) error {
		st, err := from.Lstat(name)
		if err != nil {
			return err
		}
		data, err := from.ReadFile(name, torrent.MaxMetainfoBytes)
		if err != nil {
			return err
		}
		temp := path.Join(path.Dir(target), disk.TempPrefix+job)
		_ = to.Unlink(temp) // left by a crash; if it stays, WriteNew says so
		if same, _ := disk.SameFile(to, target, data); !same {
			if err = disk.WriteNew(to, temp, data, st.Mode.Perm()); err == nil {
				if err = to.SetTime(temp, st.Mtime()); err == nil || beneath.CannotKeep(err) {
					err = to.RenameNoReplace(temp, to, target)
				}
			}
			if err != nil {
				_ = to.Unlink(temp)
				return err
			}
		}
		if _, err := to.SyncDir(path.Dir(target)); err != nil {
			return err
		}
		if _, err := disk.SameFile(to, target, data); err != nil { // a client that watches the library may have taken it
			return err
		}
		return from.Unlink(name)
	}
}

// formerName reads origin and name out of what trashFile made of them. A name that was cut gets its ending back: a sidecar is
// JSON, a torrent file is not.
func formerName(trashed, id string, data []byte) (from, name string) {
	base := strings.TrimSuffix(trashed, ".released")
	base = strings.TrimSuffix(base, path.Ext(base))
	from, name, _ = strings.Cut(strings.TrimPrefix(base, disk.EntryPrefix(id)), "-")
	if len(base) < maxTrashBase {
		return from, name
	}
	const ending = ".torrent.json"
	for n := len(ending); n > 0; n-- {
		if stem, cut := strings.CutSuffix(name, ending[:n]); cut {
			name = stem
			break
		}
	}
	name = strings.ToValidUTF8(name, "")
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		return from, name + ending
	}
	return from, name + ".torrent"
}
