package store

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// allocate extends a file with blocks of its own, without writing them.
func allocate(f *os.File, from, to int64) error {
	err := error(unix.EINTR)
	for errors.Is(err, unix.EINTR) {
		err = unix.Fallocate(int(f.Fd()), 0, from, to-from)
	}
	var st unix.Stat_t
	if err == nil && unix.Fstat(int(f.Fd()), &st) == nil && st.Blocks*512 < to { // ZFS only pretends
		return errors.ErrUnsupported
	}
	return err
}
