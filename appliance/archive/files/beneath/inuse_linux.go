package beneath

import "golang.org/x/sys/unix"

// InUse reports evidence that a program has a file locked, or open or mapped for writing. The kernel reports writers without a lock
// only to the file's owner and to root, and only on a local file system.
func (r *Root) InUse(name string) bool {
	f, err := r.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	return f.InUse()
}

// InUse is Root.InUse for a file that is open for reading only.
func (f *File) InUse() bool {
	fd := uintptr(f.fd)
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(fd, unix.F_OFD_GETLK, &lock); err == nil && lock.Type != unix.F_UNLCK {
		return true
	}
	_, err := unix.FcntlInt(fd, unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, _ = unix.FcntlInt(fd, unix.F_SETLEASE, unix.F_UNLCK) // closing releases it too, but later if a fork shares the descriptor
	}
	return err == unix.EAGAIN && !f.root.Remote() // NFS and SMB refuse leases for other reasons too
}
