package work

import (
	"context"
	"path"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/versions"
)

// Users go on writing to the files of a restored folder, so an old version there must not stay a hard link to one. In a copy, only
// jobs write, and never in place. There such a link costs nothing, and is the record that the two names were one file.

// linkedVersion is a file in the trash of a restore that also has a name elsewhere.
type linkedVersion struct {
	names []daemon.JournalEntry
	stat  beneath.Stat
}

// linkedVersions goes by the disk, so it finds what an interrupted run has left.
func linkedVersions(ctx context.Context, job *daemon.Job, root *beneath.Root) (list []linkedVersion, err error) {
	if refreshOf(job) == nil || !archive.IsAsOf(job.Definition.GetSource().GetResourceId()) {
		return nil, nil
	}
	retired, err := recorded(ctx, job)
	if err != nil {
		return nil, err
	}
	byFile := map[[2]uint64]linkedVersion{}
	for _, e := range retired {
		st, there, err := found(root, e.TempName)
		if err != nil {
			return nil, err
		}
		if there && st.Mode.IsRegular() && st.Nlink > 1 {
			id := [2]uint64{st.Dev, st.Ino}
			byFile[id] = linkedVersion{append(byFile[id].names, e), st}
		}
	}
	for _, v := range byFile {
		if int(v.stat.Nlink) > len(v.names) {
			list = append(list, v)
		}
	}
	return list, nil
}

// detachVersions gives those versions bytes of their own. It follows the commit record, since a rollback needs the links. So it must not
// fail the job: a version that cannot be copied stays linked, and its log says so.
func (w *Worker) detachVersions(ctx context.Context, job *daemon.Job) error {
	if !isFolder(job) || refreshOf(job) == nil {
		return nil
	}
	root, _, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	linked, err := linkedVersions(ctx, job, root)
	if err != nil {
		return err
	}
	for _, v := range linked {
		if hasRoomFor(job, root, v.stat) {
			_ = w.detach(ctx, job, root, v)
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return syncDirs(root, func(each func(string)) {
		for _, v := range linked {
			for _, e := range v.names {
				each(path.Dir(e.TempName))
			}
		}
	})
}

func hasRoomFor(job *daemon.Job, root *beneath.Root, st beneath.Stat) bool {
	_, free, err := root.Space()
	return err == nil && free >= uint64(st.Allocated)+job.Definition.GetPolicies().GetKeepFreeBytes()
}

// detach replaces each name by a rename, so that it has the old bytes at all times. The names stay links to each other.
func (w *Worker) detach(ctx context.Context, job *daemon.Job, root *beneath.Root, v linkedVersion) error {
	first := v.names[0]
	for i, e := range v.names {
		temp := moveTemp(job, e.TempName)
		if err := dropTemp(root, temp); err != nil {
			return err
		}
		var err error
		if i == 0 {
			err = w.copyVersion(ctx, root, first, v.stat, temp)
		} else {
			err = root.Link(first.TempName, root, temp)
		}
		if err == nil {
			err = root.Replace(temp, e.TempName)
		}
		if err != nil {
			return afterwards(err, dropTemp(root, temp))
		}
	}
	return nil
}

// copyVersion clones the file where the file system can. It fails for one that was written to since it was retired.
func (w *Worker) copyVersion(ctx context.Context, root *beneath.Root, e daemon.JournalEntry, st beneath.Stat, temp string) error {
	dress := func() error { return dressLike(root, e.TempName, st, temp) }
	options := copyfile.Options{SHA256: digestOf(e.SHA256), Limit: w.o.Write, Dress: dress}
	_, err := copyfile.Place(ctx, root, e.TempName, root, temp, shareMethods[1:], options)
	return err
}

// markLinked notes in a log the versions that could not be detached.
func markLinked(ctx context.Context, job *daemon.Job, root *beneath.Root, l *versions.Log) error {
	linked, err := linkedVersions(ctx, job, root)
	if err != nil {
		return err
	}
	names := map[string]bool{}
	for _, v := range linked {
		for _, e := range v.names {
			names[e.TempName] = true
		}
	}
	for i, c := range l.Changes {
		l.Changes[i].Linked = names[l.Trashed(c)]
	}
	return nil
}
