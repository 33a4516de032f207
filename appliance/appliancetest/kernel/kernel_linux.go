package kernel

import (
	"os"

	"golang.org/x/sys/unix"
)

// The requests of ioctl for the flags that chattr changes.
const GetFlags, SetFlags = unix.FS_IOC_GETFLAGS, unix.FS_IOC_SETFLAGS

func MountTmpfs(dir, options string) error { return unix.Mount("tmpfs", dir, "tmpfs", 0, options) }
func Bind(from, to string) error           { return unix.Mount(from, to, "", unix.MS_BIND, "") }
func MakeReadOnly(dir string) error {
	return unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY, "")
}
func Detach(dir string) error { return unix.Unmount(dir, unix.MNT_DETACH) }

// Fdatasync flushes a file as a commit does, on every system.
func Fdatasync(f *os.File) error { return unix.Fdatasync(int(f.Fd())) }

// SetThreadUser gives the calling thread alone this user and group, for good.
func SetThreadUser(id uintptr) error {
	for _, call := range [][2]uintptr{{unix.SYS_SETGROUPS, 0}, {unix.SYS_SETRESGID, id}, {unix.SYS_SETRESUID, id}} {
		if _, _, errno := unix.RawSyscall(call[0], call[1], call[1], call[1]); errno != 0 {
			return errno
		}
	}
	return nil
}

// ShutDownFileSystem stops the whole ext4 or XFS that holds the file, without flushing its log. Use it only through
// beneathtest.Disk, which first proves that the file system is the test's own.
func ShutDownFileSystem(f *os.File) error {
	const shutdown, noLogFlush = 0x8004587d, 2
	return unix.IoctlSetPointerInt(int(f.Fd()), shutdown, noLogFlush)
}
