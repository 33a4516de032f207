package work

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
)

// Keys of Worker.groups.
const (
	// lockNames is held while a member leaves its backend and its files move, since names cannot be counted meanwhile.
	lockNames = "names"
	// lockMembers keeps a release from taking the files of a member that a restore is about to add again.
	lockMembers = "members"
)

// group is who else has the files of a torrent. The zero value is that of a torrent which shares none.
type group struct {
	message *pb.FileGroup
	used    map[string]bool // names of the torrent that a member uses too
}

var _ daemon.Grouper = (*Worker)(nil)

// Group implements daemon.Grouper.
func (w *Worker) Group(ctx context.Context, tree *backend.Tree) (*pb.FileGroup, error) {
	if !mayShare(tree) {
		return nil, nil
	}
	unlock, err := w.groups.Lock(ctx, lockNames)
	if err != nil {
		return nil, err
	}
	defer unlock()
	g, err := w.groupOf(ctx, tree)
	return g.message, err
}

// mayShare spares the search for a torrent whose files have one name and one user.
func mayShare(tree *backend.Tree) bool {
	if !tree.Header.GetMetainfoAvailable() || tree.Location.RootID == "" {
		return false
	}
	shares := len(tree.Header.GetSharedWith()) > 0
	for i := 0; !shares && i < tree.Files.Len(); i++ {
		shares = tree.Files.Entry(i).GetLinkCount() > 1
	}
	return shares
}

// ownFile is a file of the torrent whose group is sought.
type ownFile struct {
	index uint32
	name  string
	stat  beneath.Stat
	// linked: it had several names, here or when the tree was made.
	linked bool
}

// fileNames are the names of each file that are accounted for, with their root in front.
type fileNames map[backend.FileKey]map[string]bool

// groupOf compares the files of a tree with those of the torrents that its backend suggests. The caller holds lockNames.
func (w *Worker) groupOf(ctx context.Context, tree *backend.Tree) (g group, err error) {
	b, ok := w.o.Backend.(backend.Grouper)
	if !ok || !mayShare(tree) {
		return g, nil
	}
	root, err := w.root(tree.Location.RootID, "content root of the resource")
	if err != nil {
		return g, err
	}
	var own []ownFile
	var linked []backend.FileKey
	names := fileNames{}
	for i := range tree.Files.Len() {
		name := tree.Files.DiskPath(i)
		st, there, err := reached(root, name)
		if err != nil {
			return g, err
		}
		if !there || st.Mode.IsDir() {
			continue
		}
		e := tree.Files.Entry(i)
		own = append(own, ownFile{e.GetIndex(), name, st, max(st.Nlink, e.GetLinkCount()) > 1})
		key := backend.KeyOf(st)
		if names[key] == nil {
			if names[key] = map[string]bool{}; st.Nlink > 1 {
				linked = append(linked, key)
			}
		}
		names[key][path.Join(tree.Location.RootID, name)] = true
	}
	sharers := tree.Header.GetSharedWith()
	holders, err := b.Related(ctx, sharers, linked)
	if err != nil {
		return g, err
	}
	g = group{&pb.FileGroup{}, map[string]bool{}}
	runs := valid.MaxSharedRuns
	for _, h := range holders {
		if h.ID == tree.Header.GetResource().GetResourceId() {
			continue
		}
		m, byName := g.match(w, root, own, h, names)
		if !byName && slices.Contains(sharers, h.ID) {
			g.message.Outsiders = append(g.message.Outsiders, h.ID)
		} else if m != nil {
			if g.message.MemberCount++; g.message.MemberCount <= archive.MaxGroupMembers {
				m.Files = m.Files[:min(len(m.Files), runs)]
				runs -= len(m.Files)
				g.message.Members = append(g.message.Members, m)
			}
		}
	}
	inside, err := w.linkedInside(ctx, root, own, names)
	if !inside.Empty() {
		g.message.LinkedInside = inside.Message()
	} else if g.message.MemberCount == 0 && len(sharers) == 0 {
		g.message = nil
	}
	return g, err
}

// match finds the files that a holder has too, and adds the hard links among them to names. m is nil if there are none. byName
// reports that the holder uses one of them under the very same name.
func (g *group) match(w *Worker, root *beneath.Root, own []ownFile, h backend.Holder, names fileNames) (m *pb.GroupMember, byName bool) {
	theirRoot, err := w.o.Roots.Root(h.RootID)
	if err != nil {
		return nil, false
	}
	theirs := map[backend.FileKey][]int{}
	for k, f := range h.Files {
		if key := backend.KeyOf(f.Stat); names[key] != nil {
			theirs[key] = append(theirs[key], k)
		}
	}
	for _, f := range own {
		key, paired := backend.KeyOf(f.stat), false
		for _, k := range theirs[key] {
			if m == nil {
				m = &pb.GroupMember{ResourceId: h.ID, Name: archive.Clip(h.Name, 255)}
			}
			t := h.Files[k]
			if f.stat.Nlink == 1 || sameName(root, f.name, theirRoot, t.Name) {
				g.used[f.name], byName = true, true
			} else {
				names[key][path.Join(h.RootID, t.Name)] = true
			}
			if !paired && t.Complete && f.stat.Mode.IsRegular() {
				archive.AddShared(m, f.index, uint32(k))
				paired = true
			}
		}
	}
	return m, byName
}

// sameName reports whether two paths to one inode are one directory entry. Roots may overlap, and letter case may not count.
func sameName(r *beneath.Root, name string, other *beneath.Root, otherName string) bool {
	if r == other && name == otherName {
		return true
	}
	if !strings.EqualFold(path.Base(name), path.Base(otherName)) {
		return false
	}
	dir, err := r.Lstat(path.Dir(name))
	otherDir, otherErr := other.Lstat(path.Dir(otherName))
	return err != nil || otherErr != nil || dir.SameFile(otherDir) // in doubt the file stays
}

// linkedInside lists the files with several names of which none is a library's: all are in names, or in a trash.
func (w *Worker) linkedInside(ctx context.Context, root *beneath.Root, own []ownFile, names fileNames) (archive.IndexSet, error) {
	unexplained := func(f ownFile) bool { return int(f.stat.Nlink) > len(names[backend.KeyOf(f.stat)]) }
	open := slices.ContainsFunc(own, unexplained)
	for _, id := range w.o.Roots.ContentRoots() {
		if r, err := w.o.Roots.Root(id); open && err == nil {
			// A trash that cannot be read leaves its names unexplained, which only asks for more consent.
			_ = disk.Walk(ctx, r, disk.TrashDir, func(name string, st beneath.Stat) {
				if known := names[backend.KeyOf(st)]; known != nil {
					known[path.Join(id, name)] = true
				}
			})
		}
	}
	var inside []uint32
	for _, f := range own {
		if unexplained(f) {
			if now, err := root.Lstat(f.name); err == nil && now.Unchanged(f.stat) {
				f.stat = now // a purge may have removed a name meanwhile
			}
		}
		if f.linked && !unexplained(f) {
			inside = append(inside, f.index)
		}
	}
	return archive.Indices(inside...), context.Cause(ctx)
}

// inGroup reports an eviction that may release a member of a group.
func inGroup(job *daemon.Job) bool { return job.Definition.GetEviction().GetGroup() }

// groupToRelease returns the group of a source that is about to be released, or refuses a source that others need.
func (w *Worker) groupToRelease(ctx context.Context, job *daemon.Job, tree *backend.Tree) (g group, err error) {
	others := tree.Header.GetSharedWith()
	if inGroup(job) {
		unlock, err := w.groups.Lock(ctx, lockNames)
		if err != nil {
			return g, err
		}
		defer unlock()
		if g, err = w.groupOf(ctx, tree); err != nil {
			return g, err
		}
	}
	if g.message != nil {
		others = g.message.GetOutsiders()
	}
	if len(others) > 0 {
		return g, failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, fmt.Sprintf("%s also uses files of this content; nothing was evicted", others[0]),
			"resource_id", others[0])
	}
	return g, nil
}

// staysInPlace is the method of a released file that another member uses: the trash gets a hard link to it.
const staysInPlace = pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK

// mark gives each entry the method by which it gets into the trash.
func (g group) mark(files []daemon.JournalEntry) {
	for i := range files {
		if files[i].Method = pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME; g.used[files[i].Name] {
			files[i].Method = staysInPlace
		}
	}
}

// leaveGroup links the files that other members use into the trash, before the torrent leaves its backend: from then on the last
// of them may take the files away. The caller keeps the locks until the release is over, so that one member is the last.
func (w *Worker) leaveGroup(ctx context.Context, t *daemon.Task, r *beneath.Root, at backend.Location, files []daemon.JournalEntry) (unlock func(), err error) {
	if !inGroup(t.Job) {
		return func() {}, nil
	}
	unlockMembers, err := w.groups.Lock(ctx, lockMembers)
	if err != nil {
		return nil, err
	}
	// Members may have come or gone since the files were journaled. If the torrent has left already, the journal decides.
	tree, treeErr := w.treeOf(ctx, t, t.Job.Definition.GetSource().GetResourceId())
	unlockNames, err := w.groups.Lock(ctx, lockNames)
	if err != nil {
		unlockMembers()
		return nil, err
	}
	unlock = func() { unlockNames(); unlockMembers() }
	switch {
	case treeErr == nil && tree.Location == at:
		var g group
		if g, err = w.groupOf(ctx, tree); err == nil && len(g.message.GetOutsiders()) == 0 {
			g.mark(files)
			err = putAll(ctx, t.Job, files)
		}
	case backend.CodeOf(treeErr) == pb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE:
		err = treeErr
	}
	if err == nil {
		err = w.linkToTrash(ctx, t.Job, r, files)
	}
	if err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

func (w *Worker) linkToTrash(ctx context.Context, job *daemon.Job, r *beneath.Root, files []daemon.JournalEntry) error {
	linked, dirs := w.inodes(), map[string]bool{}
	for _, f := range files {
		if f.Method != staysInPlace {
			continue
		}
		before, there, err := found(r, f.Name)
		if err != nil {
			return err
		}
		if !there || !same(f, before) { // trashOne reports it
			continue
		}
		if dir := path.Dir(f.TempName); !dirs[dir] {
			if _, err := r.MkdirAll(dir, usable); err != nil {
				return err
			}
			dirs[dir] = true
		}
		if err = r.Link(f.Name, r, f.TempName); beneath.IsCrossDevice(err) {
			err = w.copyTo(ctx, job, r, f.Name, f.TempName)
		}
		switch {
		case beneath.IsUnsupported(err):
			return held(pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT, fmt.Sprintf("another torrent uses %s, and no hard link to it can be made in the "+
				"trash. Let the daemon write to that file and resume the job, or restore it", f.Name), "path", f.Name)
		case err != nil && !isTaken(err):
			return err
		}
		w.o.Reached("release: linked")
		if after, err := r.Lstat(f.Name); err == nil {
			if err := linked.changed(ctx, before, after); err != nil {
				return err
			}
		}
	}
	if err := linked.flush(ctx); err != nil {
		return err
	}
	return r.SyncChanges(ctx)
}
