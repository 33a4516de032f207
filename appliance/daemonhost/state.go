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
	var at [2]unix.Statx_t
	for i, dir := range []string{root, parent} {
		if unix.Access(dir, unix.W_OK|unix.X_OK) != nil || unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID, &at[i]) != nil {
			return ""
		}
	}
	if at[0].Mask&unix.STATX_MNT_ID == 0 || at[0].Mnt_id != at[1].Mnt_id || at[0].Dev_major != at[1].Dev_major || at[0].Dev_minor != at[1].Dev_minor {
		return ""
	}
	return filepath.Join(parent, beneath.ControlDir+"-"+filepath.Base(root))
}

// OrphanAdvice says how to protect the daemon's files in a torrent client's save path.
func OrphanAdvice(r daemonconfig.Root) string {
	return fmt.Sprintf("%s holds the trash and belongs to no torrent, so exclude it from tools that remove orphaned files; in qbit_manage, "+
		"add '**/%s/**' to orphaned.exclude_patterns", r.ControlDir(), beneath.ControlDir)
}
