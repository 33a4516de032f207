package layout

import (
	"fmt"
	"path"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
)

// aside holds what a daemon found under a name of its own and has no record of: the database that made it is gone.
const aside = beneath.ControlDir + "/leftovers"

// places are the directories of a root that hold directories of jobs, with the names that these have in aside.
var places = []struct{ dir, below string }{{Jobs, aside + "/jobs"}, {work, aside + "/work"}}

// maxAside is how many directories of one name are put aside.
const maxAside = 1000

// PutAside renames the directory of a job, a job directory or a work area, to a free name below
// .archive-control/leftovers of the same root, and returns that name. Nothing in it changes and nothing is replaced; the
// person who looks at it removes it. PATH_CONFLICT: it is no directory.
func PutAside(root *beneath.Root, name string) (string, error) {
	for _, p := range places {
		if path.Dir(name) != p.dir {
			continue
		}
		st, err := root.Lstat(name)
		if err != nil {
			return "", err
		}
		if !st.Mode.IsDir() {
			return "", failure(beneath.PathConflict, name, "is not a directory")
		}
		if _, err := root.MkdirAll(p.below, dirMode); err != nil {
			return "", err
		}
		for n := 1; n <= maxAside; n++ {
			to := path.Join(p.below, path.Base(name))
			if n > 1 {
				to = fmt.Sprintf("%s.%d", to, n)
			}
			err := root.RenameDir(name, to)
			if beneath.CodeOf(err) != beneath.PathConflict {
				return to, err
			}
		}
		return "", failure(beneath.PathConflict, name, "%d directories of this name were put aside already", maxAside)
	}
	return "", failure(beneath.PathConflict, name, "is not a directory of a job")
}

// Leftovers calls each for every directory of a job below the root that active does not tell to be of a job at work, in no
// order: job directories and work areas where jobs have them, and what was put aside, which active is not asked about and
// whose jobID is "".
func Leftovers(root *beneath.Root, active func(jobID string) bool, each func(jobID, name string) error) error {
	for _, p := range places {
		err := list(root, p.dir, func(name string) error {
			id := name
			if p.dir == Jobs {
				var ok bool
				if id, _, ok = ParseJobDir(name); !ok {
					return nil
				}
			}
			if !valid.IsUUID(id) || active(id) {
				return nil
			}
			return each(id, path.Join(p.dir, name))
		})
		if err == nil {
			err = list(root, p.below, func(name string) error { return each("", path.Join(p.below, name)) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// RefreshMark returns the path of the empty directory that tells the trash of a refresh, which holds old versions and is never
// purged, from that of an eviction.
func RefreshMark(jobID string) string {
	return TrashDir(jobID) + "/" + beneath.ControlDir + "/refreshed"
}

// Trashes calls each for the trash directory of every job below the root, in no order.
func Trashes(root *beneath.Root, each func(jobID, name string) error) error {
	return list(root, trash, func(id string) error {
		if !valid.IsUUID(id) {
			return nil
		}
		return each(id, TrashDir(id))
	})
}

// list calls each for the directories of a directory, which need not exist.
func list(root *beneath.Root, dir string, each func(name string) error) error {
	err := root.ReadDir(dir, func(e beneath.Entry) error {
		if !e.Type.IsDir() {
			return nil
		}
		return each(e.Name)
	})
	return beneath.IgnoreNotFound(err)
}
