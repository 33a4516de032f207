package daemonconfig

import (
	"cmp"
	"path/filepath"

	"signalbox/appliance/archive/files/beneath"
)

// ControlDir is where the daemon keeps the root's owner file, work areas and trash.
func (r Root) ControlDir() string {
	return cmp.Or(r.StateDir, filepath.Join(r.Path, beneath.ControlDir))
}

func (v *validator) stateDir(at string, r Root, all []Root) {
	if r.StateDir == "" {
		return
	}
	if r.Kind != Content {
		v.add(at, "state_dir is only for roots of kind content")
		return
	}
	for i, other := range all {
		if other.Path != "" && inside(r.StateDir, other.Path) && !other.Within(r) {
			v.add(at, "its state_dir and the path of root %d (%s) are nested", i+1, other.ID)
		}
		if other.ID != r.ID && other.StateDir != "" && inside(r.StateDir, other.StateDir) {
			v.add(at, "its state_dir and that of root %d (%s) are nested; give each root its own", i+1, other.ID)
		}
	}
}
