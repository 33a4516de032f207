package preflight

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/term"
)

// byDigest reports whether an eviction compares the files of both sides by path and digest.
func (f *Facts) byDigest() bool { return f.SourceTree.plain() }

// asInParent reports whether the source has the files that the parent job knew, so that its indices still hold.
func (f *Facts) asInParent() bool {
	return archive.IdentityMatch(f.Parent.GetSource().GetIdentity(), f.SourceTree.Header.GetResource().GetIdentity())
}

// omitUnkept leaves at the source what the target does not keep.
func (f *Facts) omitUnkept() {
	if !f.byDigest() || !f.TargetTree.plain() {
		return
	}
	there := f.TargetTree.byPath()
	for s := range f.requestedFiles {
		switch t := there.get(s.Path); {
		case t == nil:
			f.leftOut[s.Index] = omission{pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "it is not in the copy"}
		case !sameContent(s, t):
			f.leftOut[s.Index] = omission{pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "the copy has another version"}
		}
	}
	if f.asInParent() && f.Parent.GetTree() != nil && !f.Parent.GetTree().GetAllDirectories() {
		f.allDirectories = false
	}
	for d := range f.SourceTree.directories {
		if !sameContent(d, there.get(d.Path)) && !f.ignores(d) {
			f.allDirectories = false
		}
	}
}

// checkComparable makes sure that omitUnkept has compared the folder with its copy, and that a move evicts only what it has copied.
func checkComparable(f *Facts) *pb.ErrorDetail {
	switch {
	case !f.TargetTree.plain() || f.TargetTree.top() != f.SourceTree.top():
		return otherContent(f)
	case f.Unattended && !f.asInParent():
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, "refresh the copy"+term.Refresh+", and evict on that job",
			fmt.Sprintf("the content at daemon %s has changed since it was copied", f.Source.Name))
	}
	return nil
}

func otherContent(f *Facts) *pb.ErrorDetail {
	return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, "compare both resources",
		fmt.Sprintf("what daemon %s would evict is not what the job has copied to daemon %s", f.Source.Name, f.Target.Name))
}

// checkKept makes sure that what the source gives up is at the target.
func checkKept(f *Facts) *pb.ErrorDetail {
	switch {
	case f.Commit == nil:
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "name a completed job", "an eviction requires the commit of a transfer or an adoption")
	case f.Commit.GetClientId() != f.Target.Ref.ID.String():
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "name the daemon that keeps the content",
			fmt.Sprintf("the commit is not of daemon %s", f.Target.Name))
	case !f.byDigest() && !archive.IdentityMatch(f.Commit.GetResource().GetIdentity(), f.SourceTree.Header.GetResource().GetIdentity()):
		return otherContent(f)
	case f.TargetTree == nil:
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "copy it again first",
			fmt.Sprintf("daemon %s no longer has the content", f.Target.Name))
	case f.byDigest():
		return checkComparable(f)
	case f.SourceTree.Header.GetBackendState() == pb.BackendState_BACKEND_STATE_CHECKING: // files that it has yet to read look edited
		return checkBackend(f)
	}
	gaps := f.gaps()
	for i := range f.SourceTree.Files {
		s := &f.SourceTree.Files[i]
		if !s.worthKeeping(gaps) && (s.Kind != kindSymlink || !f.Requested.Contains(s.Index)) {
			continue
		}
		t, ok := f.TargetTree.find(s.Index)
		if f.Requested.Contains(s.Index) && ok && t.Path == s.Path && t.Logical == s.Logical && t.complete() &&
			t.Present == pb.DiskPresence_DISK_PRESENCE_FINAL_NAME {
			if d := checkAsCopied(f, s); d != nil {
				return d
			}
			continue
		}
		if ok && t.Path == s.Path && t.Disk > 0 && !t.complete() && f.Requested.Contains(s.Index) {
			t, doubt := f.TargetTree.blame(t)
			return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "move what is there of it away, and copy it again first",
				fmt.Sprintf("file %s is not complete at daemon %s%s: it would be lost", quote(t.Path), f.Target.Name, doubt), "path", t.Path)
		}
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "copy it too, or remove it at the source by hand",
			fmt.Sprintf("daemon %s has file %s, which daemon %s does not keep: it would be lost", f.Source.Name, quote(s.Path), f.Target.Name), "path", s.Path)
	}
	return nil
}

// checkAsCopied refuses a file of a torrent that the source knows to differ from the torrent, which the copy matches. A torrent
// client does not know of an edit; RELEASE reads the files to find that.
func checkAsCopied(f *Facts, s *File) *pb.ErrorDetail {
	if s.Kind != kindRegular || s.complete() && s.Disk <= s.Logical {
		return nil
	}
	doubt := ""
	if !s.complete() {
		s, doubt = f.SourceTree.blame(s)
	}
	return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "if it was edited, save the edited file elsewhere; then put the original back and evict again",
		fmt.Sprintf("file %s at daemon %s is not what was copied: it does not match the torrent%s", quote(s.Path), f.Source.Name, doubt), "path", s.Path)
}

// checkRelease refuses what RELEASE would.
func checkRelease(f *Facts) *pb.ErrorDetail {
	if d := cmp.Or(checkShared(f), checkOtherClient(f)); d != nil {
		return d
	}
	if list := f.libraryLinks(); len(list) > 0 && !f.AllowLibraryLinks {
		stagedBy := f.stagedBy
		if f.ParentOpen {
			stagedBy = f.ParentID
		}
		if f.ParentOpen || stagedBy != "" { // the other names may be those that it staged
			return failure(pb.ErrorCode_ERROR_CODE_BUSY, "try again",
				fmt.Sprintf("daemon %s has not yet removed the files that job %s staged", f.Source.Name, stagedBy))
		}
		next := "allow library links (" + term.LibraryLinks + ") if the other names are to stay"
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, next,
			fmt.Sprintf("file %s has %d names at daemon %s", quote(list[0].Path), list[0].Links, f.Source.Name), "path", list[0].Path)
	}
	if e := f.sourceRoot(); e != nil && e.GetError() == nil && !e.GetWritable() {
		return failure(pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED, "let the daemon write there",
			fmt.Sprintf("daemon %s cannot write to content root %s, so it cannot evict anything there",
				f.Source.Name, e.GetRootId()), "root_id", e.GetRootId())
	}
	for s := range f.requestedFiles {
		if d := checkTrashName(&f.Source, f.Resource.GetRelativeDir(), s); d != nil {
			return d
		}
	}
	return nil
}

// libraryLinks are the requested files that have names outside the job and its group.
func (f *Facts) libraryLinks() (list []*File) {
	inside, _ := archive.ReadIndexSet("linked_inside", f.releasedGroup().GetLinkedInside()) // checked on arrival
	names := map[uint32]uint32{}
	for s := range f.requestedFiles {
		names[s.LinkGroup]++
	}
	for s := range f.requestedFiles {
		if s.outsideNames(names) > 0 && !inside.Contains(s.Index) {
			list = append(list, s)
		}
	}
	return list
}

var anyTrash = layout.TrashDir(uuid.Max.String())

// checkTrashName refuses an entry whose path would be too long in the trash.
func checkTrashName(p *Peer, dir string, s *File) *pb.ErrorDetail {
	if len(path.Join(anyTrash, dir, s.Path)) < pathrule.MaxPath {
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT, "give it a shorter one",
		fmt.Sprintf("the path of %s is too long for the trash of daemon %s", quote(s.Path), p.Name), "path", s.Path)
}

// copyToMove has a move within one file system copy its files, unless the operator chose otherwise: linked ones would have two
// names, and not be given up. A refusal would also hit two mounts of one file system, between which no link can be made.
func (f *Facts) copyToMove() {
	if !f.EvictAfter || f.ChoseStage || f.AllowLibraryLinks || !f.mayShareBytes() {
		return
	}
	// In doubt it copies, because a busy disk can look like two at the preview and like one at the start.
	outbox := f.outboxRoot()
	if f.copiesToMove = mayShareFilesystem(outbox, f.receiveRoot(), f.deltaBytes(outbox)); f.copiesToMove {
		f.Policies.StageMethods = slices.DeleteFunc(f.Policies.StageMethods, func(m pb.MaterializeMethod) bool {
			return m == pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK
		})
	}
}

// checkMove refuses a move whose eviction would be refused when all has been carried.
func checkMove(f *Facts) *pb.ErrorDetail {
	if !f.EvictAfter {
		return nil
	}
	if d := checkRelease(f); d != nil {
		return d
	}
	if f.sharesBytes() && !f.AllowLibraryLinks {
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "copy the bytes ("+term.CopyBytes+"), or allow library links ("+term.LibraryLinks+")",
			fmt.Sprintf("daemons %s and %s seem to share a file system: the files would be linked, not copied, and a file with two names "+
				"is not evicted", f.Source.Name, f.Target.Name))
	}
	if f.byDigest() {
		return nil
	}
	shared := f.gaps()
	for i := range f.SourceTree.Files {
		if s := &f.SourceTree.Files[i]; s.worthKeeping(shared) && !f.Requested.Contains(s.Index) {
			return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "request it too, or "+term.CopyOnly,
				fmt.Sprintf("a torrent is evicted as a whole, and file %s is not requested: it would be lost", quote(s.Path)), "path", s.Path)
		}
	}
	if mode, gaps, _ := f.partfile(); gaps > 0 && mode == pb.PartfileMode_PARTFILE_MODE_DROP && f.TargetTree == nil && f.OccupantTree == nil {
		return failure(pb.ErrorCode_ERROR_CODE_PARTFILE_MISMATCH, term.CopyOnly,
			fmt.Sprintf("%d pieces cannot be verified at daemon %s, so the source cannot be evicted", gaps, f.Target.Name))
	}
	return nil
}

// worthKeeping reports whether a file has bytes beyond fragments of pieces that it shares with selected files. A small one
// may be complete by those alone.
func (f *File) worthKeeping(shared []torrent.Gap) bool {
	isShared := func(piece uint32) bool {
		_, found := slices.BinarySearchFunc(shared, piece, func(g torrent.Gap, piece uint32) int { return cmp.Compare(g.Piece, piece) })
		return found
	}
	fragments := f.Last-f.First <= 1 && isShared(f.First) && isShared(f.Last)
	return f.Kind != kindPadding && (f.Completed > 0 || f.Disk > 0) && (f.Selected || f.complete() && !fragments)
}

// mayShareFilesystem allows for a size that varies, as on ZFS. Free space varies more, so it only tells a full disk from an emptier
// one of the same size.
func mayShareFilesystem(outbox, receive *pb.StorageEntry, need uint64) bool {
	larger, smaller := max(outbox.GetTotalBytes(), receive.GetTotalBytes()), min(outbox.GetTotalBytes(), receive.GetTotalBytes())
	onlyOneIsFull := outbox.GetFreeBytes() < need && receive.GetFreeBytes() > outbox.GetFreeBytes()+larger/20
	return smaller == 0 || larger-smaller <= larger/100 && !onlyOneIsFull
}
