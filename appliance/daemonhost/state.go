package daemonhost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/daemonconfig"
)

// ProposeStateDir returns a state directory beside a new content root, or "" if the daemon's files must stay inside it: the root
// is in use already, is a mount of its own, or its parent is not writable. It writes nothing.
func ProposeStateDir(root string) string {
	root, err := filepath.EvalSymlinks(root)
	if err != nil {
		return ""
	}
	parent := filepath.Dir(root)
	if _, err := os.Lstat(filepath.Join(root, beneath.ControlDir)); !errors.Is(err, fs.ErrNotExist) || parent == "/" {
		return ""
	}
	if unix.Access(root, unix.W_OK|unix.X_OK) != nil || unix.Access(parent, unix.W_OK|unix.X_OK) != nil || !sameMount(root, parent) {
		return ""
	}
	return filepath.Join(parent, beneath.ControlDir+"-"+filepath.Base(root))
}

// OrphanAdvice says how to protect the daemon's files in a torrent client's save path.
func OrphanAdvice(r daemonconfig.Root) string {
	return fmt.Sprintf("%s holds the trash and belongs to no torrent, so exclude it from tools that remove orphaned files; in qbit_manage, "+
		"add '**/%s/**' to orphaned.exclude_patterns", r.ControlDir(), beneath.ControlDir)
}
