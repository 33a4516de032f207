package beneath

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// diskGone tells a disk that has dropped out from a bad sector, since both answer EIO: it reads the owner file past the cache.
func (r *Root) diskGone() bool {
	if r.IsAbsent() {
		return false
	}
	err := r.readOwnerBlock(oDirect)
	if err == unix.EINVAL {
		err = r.readOwnerBlock(0)
	}
	gone := err == unix.EIO || codeOf(OpRead, err) == Unavailable
	r.wasGone.Store(gone)
	return gone
}

func (r *Root) readOwnerBlock(flags int) error {
	fd, err := r.openat(OwnerFile, unix.O_RDONLY|unix.O_NONBLOCK|flags, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	dropPages(fd, 0, 0)
	buf := UncachedBuffer(block)[:block]
	_, err = retry(func() (int, error) { return unix.Pread(fd, buf, 0) })
	return err
}

func (r *Root) goneError(op Op, name string) *Error {
	return &Error{Code: Unavailable, Op: op, Path: name, root: r,
		Err: fmt.Errorf("the disk of %s does not respond (%w); check its cable and power, and mount it again", r.dir, unix.EIO)}
}
