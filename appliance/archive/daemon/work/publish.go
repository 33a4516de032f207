package work

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
)

// publish moves what was built to its final names, file by file (archive 7.4).
func (m *build) publish(ctx context.Context) error {
	todo, dirs := m.pending(), slices.Collect(maps.Keys(m.dirs))
	if err := m.w.unlock(ctx, m.job, m.to, m.toID, dirs); err != nil {
		return err
	}
	for _, f := range todo {
		dirs = append(dirs, path.Dir(f.final))
	}
	if err := m.makeDirs(ctx, dirs); err != nil {
		return err
	}
	m.w.o.Reached("publish: intent")
	for _, f := range todo {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := m.publishFile(ctx, f); isTaken(err) {
			return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("%s appeared at the destination while the job was running; it was "+
				"not overwritten", f.final), "path", f.final)
		} else if err != nil {
			return err
		}
		f.entry.State, f.done = daemon.Published, true
		m.w.o.Reached("publish: file")
	}
	if err := m.record(ctx, todo); err != nil {
		return err
	}
	if err := m.w.relock(ctx, m.job); err != nil {
		return err
	}
	if err := m.finishDirs(ctx, todo); err != nil {
		return err
	}
	return m.to.SyncChanges(ctx) // here, so that a failure is rolled back
}

// makeDirs makes the missing directories of the list and those above them.
func (m *build) makeDirs(ctx context.Context, dirs []string) error {
	all := map[string]bool{}
	for _, dir := range dirs {
		for ; dir != "." && !all[dir]; dir = path.Dir(dir) {
			all[dir] = true
		}
	}
	var missing []daemon.JournalEntry
	for _, dir := range slices.Sorted(maps.Keys(all)) {
		switch st, there, err := found(m.to, dir); {
		case err != nil:
			return err
		case !there:
			missing = append(missing, daemon.JournalEntry{Step: pb.JobStep_JOB_STEP_MATERIALIZE, Index: thing, RootID: m.toID, Name: dir,
				State: daemon.Intent, Detail: []byte(isDir)})
		case !st.Mode.IsDir():
			return notADirectory(dir, st)
		}
	}
	if err := putAll(ctx, m.job, missing); err != nil {
		return err
	}
	links := m.largestLinks()
	for i, e := range missing {
		switch st, err := m.makeDir(ctx, e.Name, links[e.Name]); {
		case isTaken(err): // by somebody else since we looked, or under a name that only this file system takes for the same
			missing[i].State = daemon.RolledBack
		case err != nil:
			return err
		default:
			e.State = daemon.Published
			missing[i], m.made[e.Name] = identify(e, st), st
		}
	}
	return putAll(ctx, m.job, missing)
}

func notADirectory(name string, st beneath.Stat) error {
	if isLink(st) {
		return failure(pb.ErrorCode_ERROR_CODE_PATH_UNSAFE, name+" is a symbolic link; nothing is written where it leads", "path", name)
	}
	return failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, name+" is not a directory", "path", name)
}

// makeDir makes one. A directory of the source stays private until finishDirs; any other gets its mode at once, whatever the umask
// is, because other jobs may need it too. link is as in largestLinks.
func (m *build) makeDir(ctx context.Context, name string, link *target) (beneath.Stat, error) {
	made, err := m.dirForLink(ctx, name, link)
	if err == nil && !made {
		err = m.to.Mkdir(name, usable)
	}
	switch {
	case err != nil:
		return beneath.Stat{}, err
	case m.dirs[name] != nil:
		return m.to.Lstat(name)
	}
	return m.w.dress(m.to, name, nil, nil)
}

// finishDirs gives directories the mode, owner and time of the source. That comes last, because a new name changes the time and a
// read-only directory takes none. Except in a refresh, one that was there before keeps its mode and owner; it gets the source's time
// only if the job has changed its own by adding a name.
func (m *build) finishDirs(ctx context.Context, published []*target) error {
	changed := map[string]bool{}
	for _, f := range published {
		changed[path.Dir(f.final)] = true
	}
	for dir := range m.made {
		changed[path.Dir(dir)] = true
	}
	for _, d := range slices.Backward(m.manifest.GetDirectories()) {
		name := finalName(m.job, d.GetPath())
		st, err := m.to.Lstat(name)
		switch err = cmp.Or(err, ctx.Err()); {
		case err != nil:
		case !st.Mode.IsDir():
			err = notADirectory(name, st)
		case st.SameFile(m.made[name]) || mirrors(m.job):
			_, err = m.w.dress(m.to, name, d.GetOwnership(), d.GetMtime())
		case changed[name]:
			err = setTime(m.to, name, st, d.GetMtime())
		}
		if err != nil {
			return err
		}
	}
	return nil
}
