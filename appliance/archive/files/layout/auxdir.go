package layout

import (
	"path"
	"strings"

	"signalbox/appliance/archive/files/beneath"
)

// AuxOnWindows stands for Aux on a file system that refuses the names which Windows reserves. Everywhere else Aux stays, because
// released daemons read it from a shared outbox. Manifests and streams always say Aux.
const AuxOnWindows = "auxiliary"

// MakeAux makes the directory of the artifacts in a job directory, unless it is there, and returns its name.
func MakeAux(root *beneath.Root, dir string) (string, error) {
	name := auxIn(root, dir)
	_, err := root.MkdirAll(path.Join(dir, name), dirMode)
	if name == Aux && refusesName(err) {
		name = AuxOnWindows
		_, err = root.MkdirAll(path.Join(dir, name), dirMode)
	}
	return name, err
}

// refusesName reports how drivers refuse a reserved name: EINVAL, or from Samba and others EACCES, EPERM or ENOENT.
func refusesName(err error) bool {
	code := beneath.CodeOf(err)
	return code == beneath.PathUnsafe || code == beneath.PermissionDenied || code == beneath.NotFound
}

// auxIn is the name that Aux has in a job directory.
func auxIn(root *beneath.Root, dir string) string {
	if st, err := root.Lstat(path.Join(dir, AuxOnWindows)); err == nil && st.Mode.IsDir() {
		return AuxOnWindows
	}
	return Aux
}

// OnDisk returns the path in the root of a file that a manifest names.
func OnDisk(root *beneath.Root, dir, name string) string {
	if base, ok := strings.CutPrefix(name, Aux+"/"); ok {
		name = auxIn(root, dir) + "/" + base
	}
	return path.Join(dir, name)
}
