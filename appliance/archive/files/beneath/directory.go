package beneath

import (
	"time"

	"golang.org/x/sys/unix"
)

// SetDirectory gives a directory, which may be the root itself, an owner, mode and time, and syncs it. mode is as chmod takes it.
func (r *Root) SetDirectory(name string, mode, uid, gid uint32, mtime time.Time) error {
	checked, err := check(OpChmod, name)
	if err != nil {
		return err
	}
	if err := r.before(OpChmod, name); err != nil {
		return r.fail(OpChmod, name, err)
	}
	fd, err := r.openat(checked, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return r.resolveFailed(OpChmod, name, err)
	}
	defer unix.Close(fd)
	if err := unix.Fchown(fd, int(uid), int(gid)); err != nil && !CannotKeep(r.fail(OpChown, name, err)) {
		return r.fail(OpChown, name, err)
	}
	if err := unix.Fchmod(fd, mode); err != nil {
		return r.fail(OpChmod, name, err)
	}
	if err := r.setMtime(fd, ".", mtime); err != nil {
		return r.fail(OpSetTime, name, err)
	}
	_, err = r.SyncDir(name)
	return err
}
