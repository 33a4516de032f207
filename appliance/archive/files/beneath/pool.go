package beneath

import (
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"signalbox/appliance/archive/files/pathrule"
)

func mayBeRemote(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) != nil || slices.Contains(remote, uint32(fs.Type)) && !onBlockDevice(deviceOf(dir))
}

// Remote reports that the root's disks may belong to another machine. A mergerfs pool is local if all its branches are.
func (r *Root) Remote() bool {
	branches := r.poolOption("srcmounts")
	if branches == "" {
		return mayBeRemote(r.dir)
	}
	return slices.ContainsFunc(strings.Split(branches, ":"), mayBeRemote)
}

// SplitsRenames reports a mergerfs pool that is set to refuse links and renames into directories which the file's disk lacks.
func (r *Root) SplitsRenames() bool {
	policy := r.poolOption("func.create")
	return (strings.HasPrefix(policy, "ep") || strings.HasPrefix(policy, "msp")) && r.poolOption("ignorepponrename") != "true"
}

// poolOption reads a setting of the mergerfs pool that the root lies on; "" if there is none.
func (r *Root) poolOption(name string) string {
	if r.fsType != fuseMagic {
		return ""
	}
	buf := make([]byte, 64<<10) // the longest value that an attribute can have
	dir, err := filepath.EvalSymlinks(r.dir)
	// Above the root's own mount there may be another pool, which says nothing about this one.
	for own := deviceOf(dir); err == nil && dir != filepath.Dir(dir) && deviceOf(dir) == own; dir = filepath.Dir(dir) {
		if n, _ := unix.Getxattr(filepath.Join(dir, ".mergerfs"), "user.mergerfs."+name, buf); n > 0 {
			return string(buf[:n])
		}
	}
	return ""
}

// onBranches calls do for a name on each disk of a mergerfs pool that has it, as far as those are in sight. mergerfs passes on
// neither the sync of a directory nor the request to bypass the cache.
func (r *Root) onBranches(name string, do func(fd int) error) error {
	if !r.pooled {
		return nil
	}
	buf := make([]byte, 64<<10)
	n, err := unix.Getxattr(pathrule.Raw(r.Path(name)), "user.mergerfs.allpaths", buf)
	if err != nil {
		return nil
	}
	for onBranch := range strings.SplitSeq(string(buf[:n]), "\x00") {
		fd, err := unix.Open(onBranch, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			continue
		}
		err = do(fd)
		unix.Close(fd)
		if err != nil && !cannotSync(err) {
			return err
		}
	}
	return nil
}

func deviceOf(dir string) uint64 {
	var st unix.Stat_t
	_ = unix.Stat(dir, &st) // 0 is no device of a mount
	return uint64(st.Dev)
}

// FileID is the device and inode number that all hard links of a file share.
type FileID [2]uint64

// FileID identifies the file that st describes, also in a mergerfs pool that hides its inode numbers.
func (r *Root) FileID(name string, st Stat) FileID {
	return r.FileIDAt(pathrule.Raw(r.Path(name)), FileID{st.Dev, st.Ino})
}

// FileIDAt is FileID for any path on the root's file system. It returns what the mount has shown if the pool's branches are out of
// sight, as in a container.
func (r *Root) FileIDAt(path string, shown FileID) FileID {
	if !r.numbersNames {
		return shown
	}
	var st unix.Stat_t
	buf := make([]byte, unix.PathMax)
	if n, err := unix.Lgetxattr(path, "user.mergerfs.fullpath", buf); err != nil || unix.Lstat(string(buf[:n]), &st) != nil {
		return shown
	}
	return FileID{uint64(st.Dev), st.Ino}
}
