package versions

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// Version is an old version of a file.
type Version struct {
	Change
	Log *Log
}

// Name is where it lies below the root.
func (v Version) Name() string { return v.Log.Trashed(v.Change) }

// WasSound reports a version that went into the trash as a state of the folder, with the bytes that SHA256 names.
func (v Version) WasSound() bool {
	return v.SHA256 != "" && !v.Corrupt && v.Lost == "" && v.Kind != Repaired
}

// List returns the versions at or below a path of the folder ("" for all), by path and then the newest first. Some may have expired.
func List(logs []*Log, below string) (list []Version) {
	for _, l := range slices.Backward(logs) {
		for _, c := range l.Changes {
			if c.Kind != Added && (below == "" || c.Path == below || strings.HasPrefix(c.Path, below+"/")) {
				list = append(list, Version{c, l})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b Version) int { return strings.Compare(a.Path, b.Path) })
	return list
}

// Retention says which versions go.
type Retention struct {
	ReplacedBefore time.Time
	DeletedBefore  time.Time // zero: the last version of a deleted file stays
	// InCopy reports whether the verified copy has a file with this digest, as after a rename.
	InCopy func(sha256 string) bool
	// Accounted reports whether the copy has a path. A version of another path may be the last, whatever its log says.
	Accounted func(path string) bool
}

// Expire removes the versions that the retention no longer keeps, and returns how many and their size.
func Expire(ctx context.Context, root *beneath.Root, logs []*Log, r Retention) (files int, bytes int64, err error) {
	emptied := map[string]map[string]bool{} // by job
	newer := map[string]bool{}              // paths that have a newer version
	for _, v := range List(logs, "") {
		if err := ctx.Err(); err != nil {
			return files, bytes, err
		}
		st, err := root.Lstat(v.Name())
		if err != nil || st.Mode.IsDir() {
			continue
		}
		before := r.ReplacedBefore
		if last := v.Kind == Deleted || !newer[v.Path] && !r.Accounted(v.Path); last && !r.InCopy(v.SHA256) {
			before = r.DeletedBefore
		}
		if !v.Log.At.Before(before) {
			newer[v.Path] = true
			continue
		}
		if err := root.Unlink(v.Name()); err != nil {
			return files, bytes, err
		}
		files, bytes, newer[v.Path] = files+1, bytes+st.Size, true
		if emptied[v.Log.Job] == nil {
			emptied[v.Log.Job] = map[string]bool{}
		}
		for dir := path.Dir(v.Name()); dir != layout.TrashDir(v.Log.Job); dir = path.Dir(dir) {
			emptied[v.Log.Job][dir] = true
		}
	}
	for job, dirs := range emptied {
		removeEmpty(root, job, dirs)
	}
	return files, bytes, nil
}

// removeEmpty tidies a trash. Its mark goes last, and only if nothing else is left.
func removeEmpty(root *beneath.Root, job string, dirs map[string]bool) {
	for _, dir := range slices.Backward(slices.Sorted(maps.Keys(dirs))) {
		_ = root.Rmdir(dir) // one that holds something stays
	}
	trash, mark := layout.TrashDir(job), layout.RefreshMark(job)
	used := false
	err := root.ReadDir(trash, func(e beneath.Entry) error {
		used = used || e.Name != beneath.ControlDir
		return nil
	})
	if err != nil || used {
		return
	}
	for _, dir := range []string{mark, path.Dir(mark), trash} {
		_ = root.Rmdir(dir)
	}
}
