package beneath

import "golang.org/x/sys/unix"

// MayWrite fails if this process may not add names to a directory or take some away. It changes nothing.
func (r *Root) MayWrite(dir string) error {
	return r.named(OpStat, dir, func(fd int, base string) error {
		const mode = unix.W_OK | unix.X_OK
		err := faccessat2(fd, base, mode, unix.AT_EACCESS|unix.AT_SYMLINK_NOFOLLOW)
		if err != unix.ENOSYS && err != unix.EPERM { // a kernel before 5.8, or a sandbox of that time
			return err
		}
		// The old call knows access control lists and no capabilities; the emulation of the new one, the reverse.
		if err = unix.Faccessat(fd, base, mode, 0); err == unix.EACCES {
			err = unix.Faccessat(fd, base, mode, unix.AT_EACCESS|unix.AT_SYMLINK_NOFOLLOW)
		}
		return err
	})
}
