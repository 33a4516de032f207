package preflight

import (
	"fmt"
	"iter"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/xattr"
	"signalbox/appliance/term"
)

// carriesACL reports whether the target gives an entry the ACLs of its source. A configured mode takes their place.
func (f *Facts) carriesACL(s *File) bool {
	p := f.contentRoot().GetPublishing()
	if s.Kind == kindDirectory {
		return p.GetKeepsAcls() && p.GetDirectoryMode() == 0
	}
	return p.GetKeepsAcls() && p.GetFileMode() == 0
}

// storable are those attributes of an entry that the target can store.
func (f *Facts) storable(s *File) xattr.Digests {
	d := s.extra().Xattrs
	if !f.carriesACL(s) {
		d.ACL = ""
	}
	if !f.contentRoot().GetPublishing().GetKeepsXattrs() {
		d.Others = ""
	}
	return d
}

// xattrsDiffer reports whether a refresh would change the attributes of t. It takes away an ACL that the source no longer has, which a
// restore does not.
func (f *Facts) xattrsDiffer(s, t *File) bool {
	want, have := f.storable(s), t.extra().Xattrs
	return !have.Covers(want) || have.ACL != want.ACL && f.carriesACL(s)
}

// losingXattrs lists the entries of an eviction or a move whose ACLs or extended attributes would exist nowhere afterwards.
func (f *Facts) losingXattrs() (list []*File) {
	if f.Operation != evict && !f.EvictAfter {
		return nil
	}
	var copied *paths
	for s := range f.taken {
		if s.extra().Xattrs == (xattr.Digests{}) {
			continue
		}
		var kept xattr.Digests
		switch c := f.compared; {
		case f.Operation == evict:
			if copied == nil {
				copied = f.TargetTree.byPath()
			}
			if t := copied.get(s.Path); t != nil {
				kept = t.extra().Xattrs
			}
		case c != nil && c.has(s) && !f.Refresh:
			kept = c.at.get(s.Path).extra().Xattrs
		default:
			kept = f.storable(s)
		}
		if !kept.Covers(s.extra().Xattrs) {
			list = append(list, s)
		}
	}
	return list
}

// checkXattrs refuses to evict what has attributes that its copy lacks, until the user accepts that.
func checkXattrs(f *Facts) *pb.ErrorDetail {
	list := f.losingXattrs()
	if len(list) == 0 || f.AllowAttributeLoss {
		return nil
	}
	next := "accept the loss (" + term.AttributeLoss + ")"
	if f.Operation == evict && f.byDigest() {
		next = "refresh the copy" + term.Refresh + " if its disk can store them, or " + next
	}
	return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, next, fmt.Sprintf("the ACLs or extended attributes of %s would be lost, because daemon %s "+
		"does not keep them: %s is one", entryCount(len(list)), f.Target.Name, quote(list[0].Path)), "path", list[0].Path)
}

// sourceXattrs is what RELEASE compares, so that it gives up no attribute that was set after checkXattrs.
func (f *Facts) sourceXattrs() string {
	var sum xattr.Sum
	for s := range f.SourceTree.entries {
		sum.Add(s.Path, s.extra().Xattrs)
	}
	return sum.String()
}

func countXattrs(entries iter.Seq[*File]) (acls, others uint64) {
	for e := range entries {
		d := e.extra().Xattrs
		if others += uint64(d.CountOthers()); d.ACL != "" {
			acls++
		}
	}
	return acls, others
}

// stillHasXattrs keeps the trash if the copy was stripped of attributes, as by a move to another disk with `rsync -a`. It only counts,
// because a user who gives the copy other rights or tags has lost nothing.
func stillHasXattrs(daemon string, tree *Tree, basis *pb.EvictionBasis) *pb.ErrorDetail {
	if acls, others := countXattrs(tree.entries); acls >= basis.GetAclCount() && others >= basis.GetXattrCount() {
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "", fmt.Sprintf("the copy at daemon %s has lost ACLs or extended attributes since "+
		"the eviction began", daemon))
}
