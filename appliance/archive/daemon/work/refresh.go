package work

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/pathrule"
)

// retiredStep is the step under which a refresh journals what it retires. The entries stay intents: the disk tells where each
// name is, and PURGE takes only entries that say TRASHED.
const retiredStep = pb.JobStep_JOB_STEP_RELEASE

// refreshEntry names the entry that is an intent from the first change of the copy until all of it is taken back.
const refreshEntry = beneath.ControlDir + "/refresh"

// refresh is what one run of MATERIALIZE does to an earlier copy. It is empty for other jobs.
type refresh struct {
	files  []daemon.JournalEntry // retired, links too
	dirs   []daemon.JournalEntry // retired
	kept   []string              // the other directories of the copy
	names  map[string]bool       // of files, folded
	inodes map[uint64]uint32     // how many names of each are retired
	bytes  uint64
}

func refreshOf(job *daemon.Job) *pb.Refresh { return job.Definition.GetTree().GetRefresh() }

func staleCopy(name, what string) error {
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, what+"; the copy is not refreshed: make a new preview", "path", name)
}

// earlierCopy reads the tree that is to be refreshed, which must be the one that the preview spoke of.
func (m *build) earlierCopy(ctx context.Context) (*backend.Tree, error) {
	plan := refreshOf(m.job)
	tree, err := m.w.o.Backend.ContentTree(ctx, plan.GetResourceId(), backend.TreeOptions{Thorough: mirrors(m.job)})
	if err != nil {
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
			err = staleCopy("", "the copy is gone since the preview")
		}
		return nil, err
	}
	name := layout.ContentName(m.manifest) // an undo has none
	switch h := tree.Header; {
	case h.GetContentRevision() != plan.GetContentRevision() || h.GetShapeRevision() != plan.GetShapeRevision():
		return nil, staleCopy(h.GetTouchedLast(), "the copy has changed since the preview"+touched(tree))
	case h.GetMetainfoAvailable() && mirrors(m.job) || tree.Location.RootID != m.toID || tree.Files.Len() > 0 && name != "" &&
		path.Join(tree.Location.Dir, folder.Top(tree.Files.Entry(0).GetPath())) != finalName(m.job, name):
		return nil, failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "tree.refresh.resource_id must name the content without a torrent that stands at "+
			"the job's destination", "resource_id", plan.GetResourceId())
	}
	return tree, m.notShared(ctx, tree)
}

// notShared refuses a copy whose files another resource uses, a torrent for one, wherever that lies itself.
func (m *build) notShared(ctx context.Context, tree *backend.Tree) error {
	shared := tree.Header.GetSharedWith()
	if len(shared) == 0 || !mirrors(m.job) { // Repairs and extensions take no good bytes from anyone.
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, m.w.nameOf(ctx, shared[0])+" also uses files of the copy, so it is not refreshed",
		"resource_id", shared[0])
}

// openRefresh finds and journals what is to be retired. Nothing changes yet.
func (m *build) openRefresh(ctx context.Context) error {
	if refreshOf(m.job) == nil {
		return nil
	}
	retired := indices(refreshOf(m.job).GetRetired())
	tree, err := m.earlierCopy(ctx)
	if err != nil {
		return err
	}
	for _, list := range []backend.FileList{tree.Files, tree.Others} {
		for i := 0; list != nil && i < list.Len(); i++ {
			f := list.Entry(i)
			name := m.final(f.GetPath())
			if retired.Contains(f.GetIndex()) {
				if err := m.toRetire(ctx, f, name, digestIn(tree, i, f)); err != nil {
					return err
				}
			} else if f.GetKind() == pb.FileKind_FILE_KIND_DIRECTORY {
				m.refresh.kept = append(m.refresh.kept, name)
			}
		}
	}
	all := slices.Concat(m.refresh.files, m.refresh.dirs)
	if uint64(len(all)) != retired.Count() {
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "tree.refresh.retired must hold only indices that the copy has")
	}
	if extends(m.job) {
		if err := m.findPartials(ctx, tree); err != nil {
			return err
		}
		all = m.refresh.files
	}
	if err := m.provenGood(); err != nil {
		return err
	}
	if err := m.noOtherRoot(all); err != nil {
		return err
	}
	return putAll(ctx, m.job, all)
}

// digestIn is the digest that the backend has of a regular file, the i-th of the tree; "" if it has none.
func digestIn(tree *backend.Tree, i int, f *pb.FileEntry) string {
	if f.GetKind() == pb.FileKind_FILE_KIND_REGULAR && tree.Digest != nil {
		if digest, known := tree.Digest(i); known {
			return fmt.Sprintf("%x", digest)
		}
	}
	return ""
}

func (m *build) toRetire(ctx context.Context, f *pb.FileEntry, name, digest string) error {
	st, there, err := reached(m.to, name)
	if err != nil {
		return err
	}
	if !there {
		return staleCopy(name, name+" is gone since the preview")
	}
	if digest, err = m.asScrubbed(ctx, f.GetPath(), name, st, digest); err != nil {
		return err
	}
	e, err := described(retiredStep, m.to, m.toID, name, st)
	if err != nil {
		return err
	}
	r := &m.refresh
	if e.TempName, err = trashName(m.job, name); err != nil {
		return err
	}
	r.inodes[st.Ino]++
	if f.GetKind() == pb.FileKind_FILE_KIND_DIRECTORY {
		r.dirs = append(r.dirs, e)
		return nil
	}
	e.Index, e.Detail, e.SHA256 = int64(f.GetIndex()), nil, digest
	r.files, r.names[m.folded(name)] = append(r.files, e), true
	if r.inodes[st.Ino] == 1 {
		r.bytes += f.GetLogicalBytes()
	}
	return nil
}

// noOtherRoot refuses to retire what lies in another root inside the copy. Two daemons may see one directory, and what seems
// to be gone at the source can then be the source itself.
func (m *build) noOtherRoot(retired []daemon.JournalEntry) error {
	for dir := range dirsAbove(retired) {
		_, there, err := reached(m.to, path.Join(dir, beneath.OwnerFile))
		if err != nil {
			return err
		}
		if there {
			return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, fmt.Sprintf("%s is a root of another daemon, perhaps of the source, and the refresh would "+
				"take files out of it; move it out of the copy, or remove its %s if no daemon uses it", dir, beneath.OwnerFile), "path", dir)
		}
	}
	return nil
}

// folded is equal for the names that the copy's file system takes for one.
func (m *build) folded(name string) string {
	profile := m.job.Definition.GetBaseline().GetFilesystemProfile()
	if profile == nil {
		return name
	}
	return pathrule.Fold(name, profile)
}

// standing describes what will be at a file's final name once the retired names are gone.
func (m *build) standing(f *target) (beneath.Stat, bool, error) {
	for name := f.final; len(m.refresh.names) > 0 && name != "."; name = path.Dir(name) {
		if m.refresh.names[m.folded(name)] {
			return beneath.Stat{}, false, nil
		}
	}
	st, there, err := found(m.to, f.final)
	if there && m.refresh.inodes[st.Ino] > 0 && f.file.GetAction() != pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET {
		return st, false, nil // a retired directory, or a retired name that this file system does not tell from the new one
	}
	return st, there, err
}

// retire moves the old versions to the trash. Building may have taken hours, so the copy is checked once more.
func (m *build) retire(ctx context.Context) error {
	if refreshOf(m.job) == nil {
		return nil
	}
	tree, err := m.earlierCopy(ctx)
	if err != nil {
		return err
	}
	if err := m.stopSeeding(ctx, tree); err != nil {
		return err
	}
	if err := m.prepareExtension(ctx, tree); err != nil {
		return err
	}
	for _, f := range m.refresh.files {
		if err := m.notInUse(f.Name); err != nil {
			return err
		}
	}
	m.w.o.Reached("refresh: checked")
	r := &m.refresh
	intents := []daemon.JournalEntry{{Step: retiredStep, Index: thing, RootID: m.toID, Name: refreshEntry, State: daemon.Intent}}
	gone, dirs := map[string]bool{}, slices.Clone(r.kept)
	for _, d := range r.dirs {
		d.Step, d.Inode = formerStep, 0
		intents, dirs, gone[d.Name] = append(intents, d), append(dirs, d.Name), true
	}
	if err := putAll(ctx, m.job, intents); err != nil {
		return err
	}
	if err := m.w.unlock(ctx, m.job, m.to, m.toID, dirs); err != nil || len(r.inodes) == 0 {
		return err
	}
	for _, dir := range slices.Sorted(maps.Keys(refreshTrash(m.job, slices.Concat(r.files, r.dirs)))) {
		if _, err := m.to.MkdirAll(dir, usable); err != nil {
			return err
		}
	}
	if err := m.trashOldVersions(ctx); err != nil {
		return err
	}
	// The old versions are durable under their new names before anything takes their place.
	if err := m.to.SyncChanges(ctx); err != nil {
		return err
	}
	m.w.o.Reached("refresh: retired")
	return removeEmpty(m.to, gone)
}

// trashOldVersions moves each retired file to the trash right after a last check that it is the one that the preview saw.
func (m *build) trashOldVersions(ctx context.Context) error {
	files, c := slices.Clone(m.refresh.files), checker{w: m.w}
	byInode(files)
	for _, f := range files {
		if err := ctx.Err(); err != nil {
			return err
		}
		st, unchanged, err := ours(m.to, f.Name, f)
		if unchanged && st.Mode.IsRegular() {
			unchanged, err = c.unchanged(ctx, m.to, f.Name, f, st)
		}
		if err != nil {
			return err
		}
		if !unchanged {
			return staleCopy(f.Name, f.Name+" has changed since the preview")
		}
		renamed, err := m.renameOrPin(ctx, f, st)
		if err == nil && !renamed {
			err = m.w.move(ctx, m.job, m.to, f.Name, f.TempName)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refreshTrash lists the directories that the trash of a refresh consists of.
func refreshTrash(job *daemon.Job, retired []daemon.JournalEntry) map[string]bool {
	trash, mark := layout.TrashDir(job.ID.String()), layout.RefreshMark(job.ID.String())
	dirs := map[string]bool{trash: true, path.Dir(mark): true, mark: true}
	for dir := range dirsAbove(retired) {
		dirs[path.Join(trash, dir)] = true
	}
	for _, e := range retired {
		if e.Index == thing {
			dirs[e.TempName] = true
		}
	}
	return dirs
}
