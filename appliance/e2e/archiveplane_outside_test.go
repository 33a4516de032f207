package e2e

import (
	"os"
	"path"
	"path/filepath"
	"time"

	"signalbox/transport/api/shape"
)

func (r folderRig) stateFiles() []string {
	names, err := filepath.Glob(r.to.at(".archive-control/versions/*/state"))
	must(r.t, err)
	return names
}

// forgetStates leaves the copies as a released daemon has made them.
func (r folderRig) forgetStates() {
	for _, name := range r.stateFiles() {
		must(r.t, os.Remove(name))
	}
}

func (r folderRig) comesBack(name string, at shape.Timestamp, want string, flags ...string) {
	r.t.Helper()
	r.allClocksBy(time.Second) // each restore gets a directory of its own
	into := r.restore(shape.NewRestore{Path: name, AsOf: at, Beside: true})
	sameTree(r.t, r.from.at(path.Join(into, name)), want, flags...)
}
