package work

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/xattr"
)

// dressDir gives a directory that the job made the owner and mode of the one with this final name, whatever the umask is. It
// stays writable until finishDirs.
func (m *build) dressDir(name, final string) (beneath.Stat, error) {
	source := m.dirs[final].GetOwnership()
	if source != nil {
		mode := xattr.Of(source).Narrow(fs.FileMode(source.GetMode())) // its ACLs come last too
		source = &pb.Ownership{Mode: uint32(mode) | 0o700, Uid: source.GetUid(), Gid: source.GetGid()}
	}
	return m.w.dress(m.to, name, source, nil)
}

// makeWorkDir makes a directory of the content in the work area, and those above it.
func (m *build) makeWorkDir(dir string) error {
	if m.made[dir] {
		return nil
	}
	if dir != "." {
		if err := m.makeWorkDir(path.Dir(dir)); err != nil {
			return err
		}
	}
	name := path.Join(m.work, dir)
	if err := m.to.Mkdir(name, m.w.dirMode()); isTaken(err) {
		// By an earlier call, or under a name that only this file system takes for the same.
		if st, err := m.to.Lstat(name); err != nil {
			return err
		} else if !st.Mode.IsDir() {
			return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("%s is a file and a directory on this file system", dir), "path", dir)
		}
	} else if err != nil {
		return err
	}
	m.made[dir] = true
	_, err := m.dressDir(name, finalName(m.job, dir))
	return err
}

// buildDirs completes a tree that is to be published whole with its empty directories. Each directory below the top is
// journaled with its inode, so that it is known to be the job's under its final name.
func (m *build) buildDirs(ctx context.Context) error {
	var built []daemon.JournalEntry
	for _, d := range m.manifest.GetDirectories() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := m.makeWorkDir(d.GetPath()); err != nil {
			return err
		}
		if d.GetPath() == top(d.GetPath()) {
			continue
		}
		st, err := m.to.Lstat(path.Join(m.work, d.GetPath()))
		if err != nil {
			return err
		}
		e := identify(daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_MATERIALIZE, Index: thing, RootID: m.toID, Name: finalName(m.job, d.GetPath()),
			State: daemon.Built, Detail: []byte(isDir)}, st)
		m.known[e.Name], built = e, append(built, e)
	}
	return putAll(ctx, m.job, built)
}

// inForce reports an entry that exists and was not taken back.
func inForce(e daemon.JournalEntry) bool {
	return e.State == daemon.Intent || e.State == daemon.Built || e.State == daemon.Published
}

// finishDirs gives the directories that the job made their mode and time. That comes last, because a new name changes the time
// and a read-only directory takes none. A directory that was there before keeps its mode and owner; it gets the source's time
// only if the job has changed its own by adding a name.
func (m *build) finishDirs(ctx context.Context) error {
	inPlace := !m.job.Definition.GetBaseline().GetFilesystemProfile().GetSupportsNoreplaceRename() || m.to.NumbersNames()
	changed := map[string]bool{}
	for _, f := range m.files {
		if f.entry.Method != pb.MaterializeMethod_MATERIALIZE_METHOD_ALREADY_PRESENT {
			changed[path.Dir(f.final)] = true
		}
	}
	for _, d := range slices.Backward(m.manifest.GetDirectories()) {
		if err := ctx.Err(); err != nil {
			return err
		}
		name := finalName(m.job, d.GetPath())
		e := m.known[name]
		if inForce(e) {
			changed[name], changed[path.Dir(name)] = true, true
		}
		st, err := m.to.Lstat(name)
		switch {
		case err != nil:
		case !st.Mode.IsDir():
			err = failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("%s is not a directory", name), "path", name)
		case inForce(e) && sameInode(e, st):
			_, err = m.w.dress(m.to, name, d.GetOwnership(), d.GetMtime())
		case e.State == daemon.Built && inPlace:
			// The name was free when it was journaled, and the process ended between plainDir and the entry about it.
			e.State = daemon.Published
			if err = m.job.Journal.Put(ctx, identify(e, st)); err == nil {
				_, err = m.w.dress(m.to, name, d.GetOwnership(), d.GetMtime())
			}
		case changed[name]:
			err = setTime(m.to, name, st, d.GetMtime())
		}
		if err != nil {
			return err
		}
	}
	return nil
}
