package e2e

import (
	"path"
	"time"

	"signalbox/transport/api/shape"
)

func (r folderRig) comesBack(name string, at shape.Timestamp, want string, flags ...string) {
	r.t.Helper()
	r.allClocksBy(time.Second) // each restore gets a directory of its own
	into := r.restore(shape.NewRestore{Path: name, AsOf: at, Beside: true})
	sameTree(r.t, r.from.at(path.Join(into, name)), want, flags...)
}
