package work

import (
	"context"
	"io/fs"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/xattr"
)

// ownership is that of an entry of the source, with its ACLs and extended attributes.
func (s *staging) ownership(e *pb.FileEntry, diskPath string) (*pb.Ownership, error) {
	set, err := s.tree.Xattrs(s.content, e, diskPath)
	if len(set) == 0 {
		return e.GetOwnership(), err
	}
	o := proto.CloneOf(e.GetOwnership())
	o.Xattrs = set.Encode()
	return o, err
}

// carriesACLs is false where the configuration sets the mode: the target then decides who has access, also by a default ACL.
func (w *Worker) carriesACLs(st beneath.Stat) bool {
	if st.Mode.IsDir() {
		return w.o.DirMode == 0
	}
	return w.o.FileMode == 0
}

// xattrsFor returns the attributes that a name has, and those that it is to have.
func (w *Worker) xattrsFor(r *beneath.Root, name string, st beneath.Stat, source *pb.Ownership) (have, want xattr.Set, err error) {
	if source == nil || isLink(st) {
		return nil, nil, nil
	}
	have, err = r.Xattrs(name)
	if want = xattr.Of(source); !w.carriesACLs(st) {
		want = want.WithACLsOf(have)
	}
	return have, want, err
}

// dressed reports that dress would change neither owner, mode nor extended attributes.
func (w *Worker) dressed(r *beneath.Root, name string, st beneath.Stat, source *pb.Ownership) (bool, error) {
	uid, gid := w.ownerFor(st, source)
	have, want, err := w.xattrsFor(r, name, st, source)
	return st.UID == uid && st.GID == gid && modeOf(st) == w.modeFor(st, source) && have.Meets(want), err
}

// setAccess gives a name its attributes and its mode, which depend on each other. If the ACL cannot be stored, the name gets a mode
// that is no more open than the ACL.
func setAccess(r *beneath.Root, name string, mode fs.FileMode, want xattr.Set) error {
	have, err := r.SetXattrs(name, want)
	if err != nil {
		return err
	}
	if have[xattr.AccessACL] == "" {
		mode = want.Narrow(mode)
	}
	return setMode(r, name, mode)
}

// setMode drops the set-ID and sticky bits where only they are refused.
func setMode(r *beneath.Root, name string, mode fs.FileMode) error {
	err := r.Chmod(name, mode)
	if beneath.CannotKeep(err) && mode != mode.Perm() {
		err = r.Chmod(name, mode.Perm())
	}
	return unlessRefused(err)
}

// xattrsAsCompared refuses a source whose attributes are no longer those that the server has compared with the copy.
func xattrsAsCompared(ctx context.Context, basis *pb.EvictionBasis, root *beneath.Root, tree *backend.Tree) error {
	var sum xattr.Sum
	for i := range tree.Len() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		e, err := tree.Listed(root, i)
		if err != nil {
			return err
		}
		sum.Add(e.GetPath(), xattr.DigestsOf(e))
	}
	if sum.String() != basis.GetXattrsSha256() {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "ACLs or extended attributes of the content have changed since the preview; "+
			"nothing was evicted")
	}
	return nil
}

// noUncomparedXattrs holds the purge of a file with attributes if its eviction knew of none, as those of 0.5.0 did: the copy lacks them.
func noUncomparedXattrs(basis *pb.EvictionBasis, r *beneath.Root, e daemon.JournalEntry, st beneath.Stat) error {
	if basis.GetXattrsSha256() != "" || !st.Mode.IsRegular() || basis.GetAllowLibraryLinks() && st.Nlink > 1 {
		return nil
	}
	set, err := r.Xattrs(e.TempName)
	if err != nil || len(set) == 0 {
		return err
	}
	return held(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, e.Name+" in the trash has an ACL or extended attributes that were never compared with "+
		"the copy; nothing was deleted. Restore the job and evict again", "path", e.Name)
}
