// Package filemode judges whether a file that holds a secret is closed to other users.
package filemode

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// Exposed reports whether the file is open to others than its owner, and no platform made it so. info is what os.Stat says of path.
func Exposed(path string, info fs.FileInfo) bool {
	return info.Mode()&0o077 != 0 && !Handed(path, info)
}

// Handed reports whether the file's mode is a platform's way to hand it to this process. A chmod would fail there, or be undone
// at the next start.
func Handed(path string, info fs.FileInfo) bool {
	return info.Mode()&0o007 == 0 && throughGroup(path, info) || info.Mode()&0o002 == 0 && mountedReadOnly(path, info)
}

// Owned reports whether the file belongs to this process's user.
func Owned(info fs.FileInfo) bool { return int(stat(info).Uid) == os.Geteuid() }

func throughGroup(path string, info fs.FileInfo) bool {
	gid := stat(info).Gid
	groups, _ := os.Getgroups() // without them, the primary group still counts
	if !Owned(info) && slices.Contains(append(groups, os.Getegid()), int(gid)) {
		return true
	}
	// Kubernetes' fsGroup opens our own files to the group too, and makes every directory set-group-ID.
	dir, err := os.Stat(filepath.Dir(path))
	return err == nil && dir.Mode()&fs.ModeSetgid != 0 && stat(dir).Gid == gid
}

// mountedReadOnly leaves out the root file system: systemd's sandbox shows it read-only, while all users of the machine share it.
func mountedReadOnly(path string, info fs.FileInfo) bool {
	const readOnly = 1 // ST_RDONLY on Linux, MNT_RDONLY on macOS
	var mount syscall.Statfs_t
	root, err := os.Stat("/")
	return err == nil && stat(root).Dev != stat(info).Dev && syscall.Statfs(path, &mount) == nil && mount.Flags&readOnly != 0
}

func stat(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
