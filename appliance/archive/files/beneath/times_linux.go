package beneath

import (
	"math"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// narrowTimes is true on 32 bits, where the usual call to set a time ends in January 2038.
	narrowTimes = unsafe.Sizeof(unix.Timespec{}.Sec) == 4
	// sysUtimensatTime64 is the call that such systems have had instead since Linux 5.1. Package unix names it only for them.
	sysUtimensatTime64 = 412
)

// setTimes sets the times of base in the directory fd without following it, or of fd itself if base is empty.
func setTimes(fd int, base string, times [2]timespec) error {
	if !narrowTimes {
		return utimensat(unix.SYS_UTIMENSAT, fd, base, unsafe.Pointer(&times))
	}
	err := utimensat(sysUtimensatTime64, fd, base, unsafe.Pointer(&times))
	if err != unix.ENOSYS && err != unix.EPERM { // a kernel before 5.1, or a sandbox of that time
		return err
	}
	// It gets the nearest time, as from a file system with this limit, so that Probe finds the limit.
	var narrow [2]struct{ sec, nsec int32 }
	for i, t := range times {
		narrow[i].sec = int32(min(max(t.sec, math.MinInt32), math.MaxInt32))
		narrow[i].nsec = int32(t.nsec)
	}
	return utimensat(unix.SYS_UTIMENSAT, fd, base, unsafe.Pointer(&narrow))
}

func utimensat(call uintptr, fd int, base string, times unsafe.Pointer) (err error) {
	var name *byte
	var flags uintptr
	if base != "" {
		flags = unix.AT_SYMLINK_NOFOLLOW
		if name, err = unix.BytePtrFromString(base); err != nil {
			return err
		}
	}
	if _, _, errno := unix.Syscall6(call, uintptr(fd), uintptr(unsafe.Pointer(name)), uintptr(times), flags, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
