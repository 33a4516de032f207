package work

import (
	"cmp"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
)

// account is what this process may do to the owners of files.
type account struct {
	uid    uint32
	groups []int
	// privileged: it can give a file away, and still read and change it afterwards.
	privileged bool
}

func ownAccount() account {
	groups, _ := os.Getgroups() // without them it keeps fewer groups
	return account{uid: uint32(os.Geteuid()), groups: append(groups, os.Getegid()), privileged: privileged()}
}

// owns reports whether the daemon has the rights of a name's owner.
func (w *Worker) owns(st beneath.Stat) bool { return st.UID == w.account.uid || w.account.privileged }

// fileMode is the mode of a published file that does not keep its own.
func (w *Worker) fileMode(executable bool) fs.FileMode {
	mode := cmp.Or(w.o.FileMode, 0o644)
	if executable {
		mode |= (mode & 0o444) >> 2
	}
	return mode
}

// dirMode is the same for a directory.
func (w *Worker) dirMode() fs.FileMode { return cmp.Or(w.o.DirMode, 0o755) }

// ownerFor is the owner and group that a name is to have: the source's, as far as the daemon may give them.
func (w *Worker) ownerFor(st beneath.Stat, source *pb.Ownership) (uid, gid uint32) {
	uid, gid = st.UID, st.GID
	if source != nil && w.account.privileged {
		uid = source.GetUid()
	}
	switch {
	case w.o.Group >= 0:
		gid = uint32(w.o.Group)
	case source != nil && (w.account.privileged || slices.Contains(w.account.groups, int(source.GetGid()))):
		gid = source.GetGid()
	}
	return uid, gid
}

// modeFor is the mode that a name is to have with the owner and group that it has now.
func (w *Worker) modeFor(st beneath.Stat, source *pb.Ownership) fs.FileMode {
	dir, bits := st.Mode.IsDir(), source.GetMode()
	switch {
	case dir && (source == nil || w.o.DirMode != 0):
		return w.dirMode() | st.Special&fs.ModeSetgid // inherited from a directory that a group shares
	case source == nil, isLink(st):
		return modeOf(st)
	case !dir && w.o.FileMode != 0:
		return w.fileMode(bits&0o100 != 0).Perm()
	}
	mode := fs.FileMode(bits).Perm()
	// A program must not come to run as another user or group than at the source.
	if bits&unix.S_ISUID != 0 && (dir || st.UID == source.GetUid()) {
		mode |= fs.ModeSetuid
	}
	if bits&unix.S_ISGID != 0 && (dir || st.GID == source.GetGid()) {
		mode |= fs.ModeSetgid
	}
	if bits&unix.S_ISVTX != 0 {
		mode |= fs.ModeSticky
	}
	// The daemon must stay able to read what it publishes. A share that refused the owner does not know its privileges.
	if !w.account.privileged || st.UID != source.GetUid() {
		if mode |= 0o400; dir {
			mode |= 0o100
		}
	}
	return mode
}

func modeOf(st beneath.Stat) fs.FileMode { return st.Mode.Perm() | st.Special }

func isLink(st beneath.Stat) bool { return st.Mode&fs.ModeSymlink != 0 }

// dress gives a file, link or directory its owner, mode, extended attributes and time, as far as the daemon and the file system can,
// and describes it. source and mtime are nil where they are not known. The caller makes sure that the inode is nobody else's.
func (w *Worker) dress(r *beneath.Root, name string, source *pb.Ownership, mtime *timestamppb.Timestamp) (beneath.Stat, error) {
	st, err := w.own(r, name, source) // first, because it clears the set-ID bits and capabilities
	if err != nil {
		return st, err
	}
	switch have, want, xerr := w.xattrsFor(r, name, st, source); {
	case xerr != nil:
		err = xerr
	case !have.Meets(want):
		err = setAccess(r, name, w.modeFor(st, source), want)
	case w.modeFor(st, source) != modeOf(st):
		err = setMode(r, name, w.modeFor(st, source))
	}
	if err != nil {
		return st, err
	}
	if err := setTime(r, name, st, mtime); err != nil {
		return st, err
	}
	return r.Lstat(name)
}

// own gives a name its owner and group, and describes it. Only the group of the configuration must not be refused.
func (w *Worker) own(r *beneath.Root, name string, source *pb.Ownership) (beneath.Stat, error) {
	st, err := r.Lstat(name)
	uid, gid := w.ownerFor(st, source)
	if err != nil || uid == st.UID && gid == st.GID {
		return st, err
	}
	if gid != st.GID {
		if err := r.Chown(name, -1, int(gid)); err != nil && (!beneath.CannotKeep(err) || w.o.Group >= 0 && !isLink(st)) {
			return st, err
		}
	}
	if uid != st.UID {
		if err := r.Chown(name, int(uid), -1); err != nil && !beneath.CannotKeep(err) {
			return st, err
		}
	}
	return r.Lstat(name)
}

func setTime(r *beneath.Root, name string, st beneath.Stat, mtime *timestamppb.Timestamp) error {
	if mtime == nil || st.Mtime().Equal(mtime.AsTime()) {
		return nil
	}
	return unlessRefused(r.SetTime(name, mtime.AsTime()))
}
