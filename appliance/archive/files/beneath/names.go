package beneath

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"signalbox/appliance/archive/files/pathrule"
)

// Lstat describes a name without following it.
func (r *Root) Lstat(name string) (Stat, error) {
	var s Stat
	err := r.named(OpStat, name, func(fd int, base string) (err error) {
		s, err = r.statAt(fd, base, name)
		return err
	})
	return s, err
}

// lstat is Lstat without the hook, for explanations.
func (r *Root) lstat(name string) (Stat, error) {
	name, err := check(OpStat, name)
	if err != nil {
		return Stat{}, err
	}
	fd, base, done, err := r.parent(name)
	if err != nil {
		return Stat{}, err
	}
	defer done()
	return r.statAt(fd, base, name)
}

// Mkdir makes one directory.
func (r *Root) Mkdir(name string, mode fs.FileMode) error {
	return r.named(OpMkdir, name, func(fd int, base string) error { return unix.Mkdirat(fd, base, uint32(mode.Perm())) })
}

// MkdirAll makes a directory and those above it. It returns the ones it made, outermost first, also beside an error, so
// that a rollback removes those and no other.
func (r *Root) MkdirAll(name string, mode fs.FileMode) (created []string, err error) {
	if checked, err := check(OpMkdir, name); err != nil || checked == "." {
		return nil, err
	}
	for i := 0; i <= len(name); i++ {
		if i < len(name) && name[i] != '/' {
			continue
		}
		part := name[:i]
		err := r.Mkdir(part, mode)
		if err == nil {
			created = append(created, part)
			continue
		}
		if !errors.Is(err, unix.EEXIST) {
			return created, err
		}
		st, statErr := r.Lstat(part)
		switch {
		case statErr != nil:
			return created, statErr
		case st.Mode&fs.ModeSymlink != 0:
			return created, unsafePath(OpMkdir, part, "a symbolic link where a directory belongs")
		case !st.Mode.IsDir():
			return created, err
		}
	}
	return created, nil
}

// RenameNoReplace moves a name to a name in dst, which may be the same root. It never replaces: an existing name is
// PATH_CONFLICT. Where the file system cannot promise that, a file is linked to the new name and then unlinked from the
// old one; a directory is refused as unsupported, so that the caller publishes file by file. A crash between link and
// unlink leaves both names on one inode. See also ChecksRenames. Neither directory is flushed.
func (r *Root) RenameNoReplace(old string, dst *Root, name string) error {
	err := r.pair(OpRename, old, dst, name, r.renameNoReplace)
	if !IsUnsupported(err) || errors.Is(err, unix.EXDEV) {
		return err
	}
	st, statErr := r.Lstat(old)
	if statErr != nil {
		return statErr
	}
	if st.Mode.IsDir() {
		return err
	}
	err = r.Link(old, dst, name)
	switch {
	case err == nil:
		return r.Unlink(old)
	case IsUnsupported(err) && dst.ChecksRenames():
		return r.pair(OpRename, old, dst, name, renameChecked)
	}
	return err
}

// RenameDir is RenameNoReplace for a directory, on any file system. Where it must, it claims the name with an empty
// directory first, which a crash may leave behind.
func (r *Root) RenameDir(old, name string) error {
	if err := r.RenameNoReplace(old, r, name); !IsUnsupported(err) {
		return err
	}
	if err := r.Mkdir(name, ownDirPerm); err != nil {
		return err
	}
	return r.pair(OpRename, old, r, name, unix.Renameat)
}

// RenameEmptyDir is Mkdir by moving an empty directory of our own, which keeps its disk in a pool. An existing name is PATH_CONFLICT.
// All that it can replace is an empty directory that is made during the call.
func (r *Root) RenameEmptyDir(old, name string) error {
	return r.pair(OpRename, old, r, name, renameChecked)
}

func (r *Root) renameNoReplace(fd int, base string, dfd int, dbase string) error {
	if r.numbersNames {
		if st, err := r.statAt(fd, base, ""); err == nil && st.Mode.IsDir() {
			return unix.EINVAL // that would renumber every file in it
		}
	}
	return renameExclusive(fd, base, dfd, dbase)
}

// Link gives a file one more name in dst, which may be the same root; the last component is not followed. An existing
// name is PATH_CONFLICT. Compare the inode of the new name with the one that was meant.
func (r *Root) Link(old string, dst *Root, name string) error {
	return r.pair(OpLink, old, dst, name, func(fd int, base string, dfd int, dbase string) error {
		return unix.Linkat(fd, base, dfd, dbase, 0)
	})
}

// pair runs call with the handles of the directories of both names. Failures name the new one, except where the old one
// cannot be reached.
func (r *Root) pair(op Op, old string, dst *Root, name string, call func(fd int, base string, dfd int, dbase string) error) error {
	from, err := check(op, old)
	if err != nil {
		return err
	}
	if from == "." {
		return unsafePath(op, old, "not possible on the root itself")
	}
	var unreachable error
	err = dst.named(op, name, func(dfd int, dbase string) error {
		fd, base, done, err := r.parent(from)
		if err != nil {
			unreachable = r.resolveFailed(op, old, err)
			return err
		}
		defer done()
		return call(fd, base, dfd, dbase)
	})
	if unreachable != nil {
		return unreachable
	}
	if e, ok := err.(*Error); ok {
		e.From = old
	}
	if err == nil && op == OpRename {
		if r.unsynced.latest(old) != 0 {
			dst.unsynced.note(OpChmod, name) // what was due under the old name is due under the new one
		}
		r.unsynced.note(OpUnlink, old)
	}
	return err
}

// Symlink makes a symbolic link with this text. Nothing in this package follows it.
func (r *Root) Symlink(target, name string) error {
	if target = pathrule.Raw(target); target == "" || strings.IndexByte(target, 0) >= 0 {
		return unsafePath(OpSymlink, name, "link target is empty or has a NUL")
	}
	return r.named(OpSymlink, name, func(fd int, base string) error { return unix.Symlinkat(target, fd, base) })
}

// Readlink returns the text of a symbolic link, at most 4096 bytes.
func (r *Root) Readlink(name string) (string, error) {
	text := ""
	err := r.named(OpReadlink, name, func(fd int, base string) error {
		buf := make([]byte, 4097)
		n, err := unix.Readlinkat(fd, base, buf)
		if err != nil {
			return err
		}
		if n == len(buf) {
			return unix.ENAMETOOLONG
		}
		text = pathrule.Spell(string(buf[:n]))
		return nil
	})
	return text, err
}

// Unlink removes a name that is not a directory.
func (r *Root) Unlink(name string) error {
	return r.named(OpUnlink, name, func(fd int, base string) error { return unix.Unlinkat(fd, base, 0) })
}

// Rmdir removes an empty directory; one that is not empty is PATH_CONFLICT.
func (r *Root) Rmdir(name string) error {
	return r.named(OpRmdir, name, func(fd int, base string) error { return unix.Unlinkat(fd, base, unix.AT_REMOVEDIR) })
}

// Chmod sets the permission, set-ID and sticky bits of a name that is not a symbolic link.
func (r *Root) Chmod(name string, mode fs.FileMode) error {
	bits := uint32(mode.Perm())
	if mode&fs.ModeSetuid != 0 {
		bits |= unix.S_ISUID
	}
	if mode&fs.ModeSetgid != 0 {
		bits |= unix.S_ISGID
	}
	if mode&fs.ModeSticky != 0 {
		bits |= unix.S_ISVTX
	}
	return r.named(OpChmod, name, func(fd int, base string) error {
		err := unix.Fchmodat(fd, base, bits, unix.AT_SYMLINK_NOFOLLOW)
		// That is fchmodat2. A sandbox that is older than the call answers EPERM; a true refusal comes again below.
		if err != unix.EOPNOTSUPP && err != unix.ENOSYS && err != unix.EPERM {
			return err
		}
		if isLink(fd, base) {
			return unix.ELOOP
		}
		h, err := unix.Openat(fd, base, oPath|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(h)
		return unix.Chmod(fmt.Sprintf("/proc/self/fd/%d", h), bits)
	})
}

// Chown sets owner and group of a name, -1 for unchanged, without following it.
func (r *Root) Chown(name string, uid, gid int) error {
	return r.named(OpChown, name, func(fd int, base string) error {
		return unix.Fchownat(fd, base, uid, gid, unix.AT_SYMLINK_NOFOLLOW)
	})
}

// SyncDir flushes a directory, so that names made or removed in it survive a power loss. supported is false, without an
// error, where the file system has no such flush (archive 7.3); every other failure is WRITE_ERROR.
func (r *Root) SyncDir(name string) (supported bool, err error) {
	change := r.unsynced.latest(path.Clean(name))
	fd, err := r.openDir(OpSyncDir, name, unix.O_RDONLY)
	if err == nil {
		err = r.fail(OpSyncDir, name, cmp.Or(fsync(fd), r.onBranches(name, fsync)))
		unix.Close(fd)
	}
	if err != nil && !IsUnsupported(err) {
		return false, err
	}
	r.unsynced.synced(path.Clean(name), change)
	return err == nil, nil
}

func fsync(fd int) error {
	return retryErr(func() error { return unix.Fsync(fd) })
}

// Space returns the size of the file system and the bytes that this process may still write, without quotas.
func (r *Root) Space() (total, free uint64, err error) {
	if err := r.before(OpStatfs, ""); err != nil {
		return 0, 0, r.fail(OpStatfs, "", err)
	}
	fd, err := r.hold()
	if err != nil {
		return 0, 0, r.fail(OpStatfs, "", err)
	}
	defer r.drop()
	var st unix.Statfs_t
	if err := retryErr(func() error { return unix.Fstatfs(fd, &st) }); err != nil {
		return 0, 0, r.fail(OpStatfs, "", err)
	}
	size := fragmentSize(&st)
	if size == 0 {
		size = uint64(st.Bsize)
	}
	return st.Blocks * size, st.Bavail * size, nil
}

// LstatIn returns an Lstat for the entries of one directory, which resolves that directory only once. It takes names below the
// root, as Lstat does. done must be called.
func (r *Root) LstatIn(dir string) (lstat func(name string) (Stat, error), done func(), err error) {
	checked, err := check(OpStat, dir)
	if err != nil {
		return nil, nil, err
	}
	fd, _, done, err := r.parent(checked + "/entry")
	if err != nil {
		return nil, nil, r.resolveFailed(OpStat, dir, err)
	}
	return func(name string) (s Stat, _ error) {
		entry, err := check(OpStat, name)
		if err != nil {
			return s, err
		}
		if err := r.before(OpStat, name); err != nil {
			return s, r.fail(OpStat, name, err)
		}
		err = retryErr(func() (err error) {
			s, err = r.statAt(fd, path.Base(entry), name)
			return err
		})
		return s, r.fail(OpStat, name, err)
	}, done, nil
}
