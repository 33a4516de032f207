package beneath

import (
	"io/fs"
	"slices"

	"golang.org/x/sys/unix"
)

const (
	oPath, oLargeFile, oDirect = unix.O_PATH, unix.O_LARGEFILE, unix.O_DIRECT
	utimeNow, utimeOmit        = unix.UTIME_NOW, unix.UTIME_OMIT
	fuseMagic                  = unix.FUSE_SUPER_MAGIC
)

// remote are the file systems whose disks belong to another machine or program.
var remote = []uint32{unix.NFS_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC,
	unix.CEPH_SUPER_MAGIC, unix.V9FS_MAGIC, unix.AFS_FS_MAGIC}

// renumbered are those whose inode numbers may change with each mount.
var renumbered = []uint32{unix.FUSE_SUPER_MAGIC, unix.MSDOS_SUPER_MAGIC, unix.EXFAT_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC}

// fat are the kernel's drivers for file systems without inodes: they number a file whenever they load it.
var fat = []uint32{unix.MSDOS_SUPER_MAGIC, unix.EXFAT_SUPER_MAGIC}

// keepsInodes are those where a directory surely keeps its inode number and its time of birth.
var keepsInodes = []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC}

// flushedWhole are those where syncfs proves as much as a flush of each file.
var flushedWhole = []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC}

func openRoot(dir string) (int, error) {
	return unix.Open(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
}

func openBeneath(fd int, name string, flags int, mode uint32) (int, error) {
	const resolve = unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS
	return unix.Openat2(fd, name, &unix.OpenHow{Flags: uint64(flags), Mode: uint64(mode), Resolve: resolve})
}

func faccessat2(fd int, name string, mode uint32, flags int) error {
	return unix.Faccessat2(fd, name, mode, flags)
}

func renameExclusive(fd int, name string, toFD int, toName string) error {
	return unix.Renameat2(fd, name, toFD, toName, unix.RENAME_NOREPLACE)
}

func getdents(fd int, buf []byte) (int, error) { return unix.Getdents(fd, buf) }
func syncfs(fd int) error                      { return unix.Syncfs(fd) }
func fallocate(fd int, size int64) error       { return unix.Fallocate(fd, 0, 0, size) }
func cloneFile(dst, src int) error             { return unix.IoctlFileClone(dst, src) }
func fragmentSize(st *unix.Statfs_t) uint64    { return uint64(st.Frsize) }

// ownCache names the cache of a file's file system that no read can be shown to bypass; "" if it has none.
func ownCache(fd int) string {
	const zfsMagic, vboxsfMagic = 0x2fc12fc1, 0x786f4256
	var st unix.Statfs_t
	if unix.Fstatfs(fd, &st) != nil {
		return "the file system is of an unknown type"
	}
	switch kind := uint32(st.Type); {
	case kind == unix.TMPFS_MAGIC, kind == unix.RAMFS_MAGIC:
		return "the file system is a RAM disk"
	case kind == zfsMagic:
		return "ZFS may answer from its own cache"
	case kind == fuseMagic, kind == unix.ECRYPTFS_SUPER_MAGIC:
		return "a FUSE or stacked file system may answer from its own cache"
	case kind == vboxsfMagic, slices.Contains(remote, kind):
		return "a file server may answer from its own cache"
	}
	return ""
}

func stopReadahead(fd int) { _ = unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM) }

func readAhead(fd int) { _ = unix.Fadvise(fd, 0, 0, unix.FADV_WILLNEED) }

func dropPages(fd int, off, n int64) { _ = unix.Fadvise(fd, off, n, unix.FADV_DONTNEED) }

func freshStat(fd int, base string) (Stat, error) {
	const flags = unix.AT_SYMLINK_NOFOLLOW | unix.AT_EMPTY_PATH | unix.AT_NO_AUTOMOUNT
	// FUSE and network file systems cache attributes by name, so without FORCE_SYNC a link, an unlink or a write through
	// another name stays hidden for a second or longer.
	var x unix.Statx_t
	err := unix.Statx(fd, base, flags|unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, &x)
	if err == unix.ENOSYS || err == unix.EPERM { // a kernel before 4.11, or a sandbox of that time
		x, err = oldStat(fd, base, flags)
	}
	return statOf(&x), err
}

// birth is when an open file was made, in Unix nanoseconds; 0 where that is not told.
func birth(fd int) int64 {
	var x unix.Statx_t
	if unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &x) != nil || x.Mask&unix.STATX_BTIME == 0 {
		return 0
	}
	return x.Btime.Sec*1e9 + int64(x.Btime.Nsec)
}

func oldStat(fd int, base string, flags int) (unix.Statx_t, error) {
	var st unix.Stat_t
	err := unix.Fstatat(fd, base, &st, flags)
	stamp := func(t unix.Timespec) unix.StatxTimestamp {
		return unix.StatxTimestamp{Sec: int64(t.Sec), Nsec: uint32(t.Nsec)}
	}
	return unix.Statx_t{Dev_major: unix.Major(uint64(st.Dev)), Dev_minor: unix.Minor(uint64(st.Dev)), Ino: st.Ino, Size: uint64(st.Size),
		Blocks: uint64(st.Blocks), Mtime: stamp(st.Mtim), Ctime: stamp(st.Ctim), Nlink: uint32(st.Nlink), Uid: st.Uid, Gid: st.Gid,
		Mode: uint16(st.Mode)}, err
}

func statOf(x *unix.Statx_t) Stat {
	nanos := func(t unix.StatxTimestamp) int64 { return t.Sec*1e9 + int64(t.Nsec) }
	s := Stat{Dev: unix.Mkdev(x.Dev_major, x.Dev_minor), Ino: x.Ino, Size: int64(x.Size), Allocated: int64(x.Blocks) * 512,
		MtimeNS: nanos(x.Mtime), mtimeSec: x.Mtime.Sec, CtimeNS: nanos(x.Ctime), Nlink: x.Nlink, UID: x.Uid, GID: x.Gid,
		UnixMode: uint32(x.Mode), Mode: fs.FileMode(x.Mode & 0o777)}
	if x.Mode&unix.S_ISUID != 0 {
		s.Special |= fs.ModeSetuid
	}
	if x.Mode&unix.S_ISGID != 0 {
		s.Special |= fs.ModeSetgid
	}
	if x.Mode&unix.S_ISVTX != 0 {
		s.Special |= fs.ModeSticky
	}
	switch x.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		s.Mode |= fs.ModeDir
	case unix.S_IFLNK:
		s.Mode |= fs.ModeSymlink
	case unix.S_IFREG:
	default:
		s.Mode |= fs.ModeIrregular
	}
	return s
}
