// Package disk is what all backends do alike on the file system: content roots, files of their own, and the age from which a
// file's times can be trusted.
package disk

import (
	"cmp"
	"path"
	"strings"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/fault"
)

// Root is a content root: an open directory with its configured ID.
type Root struct {
	ID  string
	Dir *beneath.Root
}

// CheckRoots holds a backend's roots to the rules.
func CheckRoots(roots []Root) error {
	if len(roots) == 0 {
		return fault.Field("roots", "at least one content root is needed")
	}
	seen := map[string]bool{}
	for _, r := range roots {
		if r.ID == "" || r.Dir == nil {
			return fault.Field("roots", "a content root needs an ID and a directory")
		}
		if seen[r.ID] {
			return fault.Field("roots", "the ID %q is given twice", r.ID)
		}
		seen[r.ID] = true
	}
	return nil
}

// VerifyRoots fails if a root is not the directory that was opened any more.
func VerifyRoots(roots []Root) error {
	for _, r := range roots {
		if err := r.Dir.Verify(); err != nil {
			return err
		}
	}
	return nil
}

// FindRoot fails with PATH_UNMAPPED.
func FindRoot(roots []Root, id string) (Root, error) {
	for _, r := range roots {
		if r.ID == id {
			return r, nil
		}
	}
	return Root{}, backend.Fail("PATH_UNMAPPED", "there is no content root %q", id).With("root_id", id)
}

// Below gives the rest of a path that is a directory or lies in it. Both are clean and absolute.
func Below(p, dir string) (rest string, ok bool) {
	if rest, ok = strings.CutPrefix(p, dir); !ok || rest == "" || dir == "/" {
		return rest, ok
	}
	return strings.CutPrefix(rest, "/")
}

// Locate finds the innermost root that an absolute path of this machine lies in. named is the path as errors give it.
func Locate(roots []Root, local, named string) (backend.Location, error) {
	best, found := backend.Location{}, -1
	for _, r := range roots {
		dir := path.Clean(r.Dir.Dir())
		if rest, ok := Below(path.Clean(local), dir); ok && len(dir) > found {
			best, found = backend.Location{RootID: r.ID, Dir: rest}, len(dir)
		}
	}
	if found < 0 || !path.IsAbs(local) {
		return backend.Location{}, backend.Fail("PATH_UNMAPPED", "the path %q is below no content root", named).With("path", named)
	}
	if err := pathrule.CheckDir(best.Dir); err != nil {
		return backend.Location{}, err
	}
	return best, nil
}

// TorrentID is the resource ID of the torrent with these infohashes.
func TorrentID(v1, v2 string) string { return "torrent:" + cmp.Or(v1, v2) }

// TrashDir holds the trash of each job, below a root.
const TrashDir = pathrule.ControlDir + "/trash"

// CheckJob checks the name of a job's trash.
func CheckJob(job string) error {
	if err := pathrule.Check(job); err != nil || strings.Contains(job, "/") {
		return backend.Fail("INVALID_ARGUMENT", "job: must be one path component")
	}
	return nil
}

// EntryPrefix begins the names of an entry's files in the trash.
func EntryPrefix(id string) string { return "entry-" + id[strings.IndexByte(id, ':')+1:] + "-" }
