package preflight

import (
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/human"
)

// Need is what a job writes below one root, and what is free there.
type Need struct {
	Daemon    string `json:"daemon"`
	RootID    string `json:"root_id"`
	Kind      string `json:"kind"` // outbox, receive or content
	Bytes     uint64 `json:"bytes"`
	KeepFree  uint64 `json:"keep_free"` // that stay free besides
	FreeBytes uint64 `json:"free_bytes"`
	// With is the other root on the same file system whose bytes are counted here; empty: none.
	With string `json:"with,omitempty"`
}

// sparseKept reports whether holes survive on the file system of a root under the policy.
func (f *Facts) sparseKept(e *pb.StorageEntry) bool {
	return f.Policies.GetSparsePolicy() != pb.SparsePolicy_SPARSE_POLICY_DENSE && e.GetProfile().GetSupportsSparse()
}

// sharesBytes reports whether files at the target will be further names of those at the source: they are staged by hard
// links, carried by hard links where outbox and receive root are on one file system, and not copied into their place. No
// message says whether roots of two daemons are on one file system; the same size with the same room left does.
func (f *Facts) sharesBytes() bool {
	if !f.mayShareBytes() {
		return false
	}
	from, to := f.outboxRoot(), f.receiveRoot()
	apart := max(from.GetFreeBytes(), to.GetFreeBytes()) - min(from.GetFreeBytes(), to.GetFreeBytes())
	// The free space of a busy disk differs between two queries. A policy's copy would not count if linked, so the size decides.
	return f.OfPolicy || apart <= max(from.GetTotalBytes()/1000, 64<<20)
}

// mayShareBytes is sharesBytes without regard to the free space.
func (f *Facts) mayShareBytes() bool {
	if f.Operation != transfer || f.stageMethod() != pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK || !f.bringsLinkable() ||
		!f.Route.shared() {
		return false
	}
	switch f.materializeMethod() {
	case pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME, pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK:
	default:
		return false
	}
	size := f.outboxRoot().GetTotalBytes()
	return size != 0 && size == f.receiveRoot().GetTotalBytes()
}

// shared reports whether the files would come over a shared directory. Every other way makes copies of them.
func (r *RouteFacts) shared() bool {
	return r.Message.GetKind() == pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY || r.Way == pb.RouteWay_ROUTE_WAY_SHARED_DIRECTORY
}

// bringsLinkable reports whether a file is carried whose inode the target can take as it is.
func (f *Facts) bringsLinkable() bool {
	for index := range f.delta().Minus(f.linked()).All() {
		if s, ok := f.SourceTree.find(index); ok && s.Kind != kindSymlink && !f.mustCopy(s) {
			return true
		}
	}
	return false
}

// mustCopy reports whether the target would have to change the source's inode. An owner or group that it could not give to a
// copy stays on a link, and the set-ID bits with it.
func (f *Facts) mustCopy(s *File) bool {
	o, setting := f.published(s)
	was := s.Ownership
	if setting == "" {
		o.Mode |= was.Mode
	}
	return o.Known && (o.Mode != was.Mode || f.contentRoot().GetPublishing().GetFixedGroup() && o.GID != was.GID)
}

// deltaBytes is what the files to bring take below the root, each inode once.
func (f *Facts) deltaBytes(e *pb.StorageEntry) uint64 {
	return f.bytesOf(f.delta().Minus(f.linked()), e)
}

func (f *Facts) bytesOf(files archive.IndexSet, e *pb.StorageEntry) uint64 {
	var sum uint64
	for index := range files.All() {
		if s, ok := f.SourceTree.find(index); ok {
			sum += s.footprint(f.sparseKept(e))
		}
	}
	return sum
}

// method is the first of the list that can be used between two roots of a daemon.
func method(list []pb.MaterializeMethod, from, to *pb.StorageEntry, p *Peer) pb.MaterializeMethod {
	same, profile := sameFilesystem(from, to), to.GetProfile()
	for _, m := range list {
		if g := gate(m); g != "" && !p.Has(g) {
			continue
		}
		switch m {
		case pb.MaterializeMethod_MATERIALIZE_METHOD_RENAME:
			if !same {
				continue
			}
		case pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK:
			if !same || !profile.GetSupportsHardlink() {
				continue
			}
		case pb.MaterializeMethod_MATERIALIZE_METHOD_REFLINK:
			if !same || !profile.GetSupportsReflink() {
				continue
			}
		}
		return m
	}
	return 0
}

// copies reports whether a method takes room for a second copy.
func copies(m pb.MaterializeMethod) bool {
	return m == pb.MaterializeMethod_MATERIALIZE_METHOD_COPY || m == pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE
}

// receiveRoot, outboxRoot, sourceRoot and contentRoot name the roots that a transfer uses.
func (f *Facts) receiveRoot() *pb.StorageEntry {
	return root(f.TargetStorage, f.Route.Message.GetTarget().GetRootId())
}

func (f *Facts) outboxRoot() *pb.StorageEntry {
	return root(f.SourceStorage, f.Route.Message.GetSource().GetRootId())
}

func (f *Facts) sourceRoot() *pb.StorageEntry {
	return root(f.SourceStorage, f.Resource.GetContentRootId())
}

func (f *Facts) contentRoot() *pb.StorageEntry {
	return root(f.TargetStorage, f.Destination.GetContentRootId())
}

// stageMethod is how a file gets into the outbox, materializeMethod how it leaves the receive root; 0: no way.
func (f *Facts) stageMethod() pb.MaterializeMethod {
	return method(f.Policies.GetStageMethods(), f.sourceRoot(), f.outboxRoot(), &f.Source)
}

func (f *Facts) materializeMethod() pb.MaterializeMethod {
	return method(f.Policies.GetMaterializeMethods(), f.receiveRoot(), f.contentRoot(), &f.Target)
}

// targetNeeds are the bytes that a transfer takes at the target: one copy in the receive root, and a second one below the
// content root unless the first is renamed or linked there. Roots of one file system share their room.
func (f *Facts) targetNeeds() []Need {
	receive, content := f.receiveRoot(), f.contentRoot()
	keep := f.Policies.GetKeepFreeBytes()
	first := Need{Daemon: f.Target.Name, RootID: receive.GetRootId(), Kind: "receive", Bytes: f.deltaBytes(receive) + f.artifactBytes(),
		KeepFree: keep, FreeBytes: receive.GetFreeBytes()}
	second := Need{Daemon: f.Target.Name, RootID: content.GetRootId(), Kind: "content", KeepFree: keep, FreeBytes: content.GetFreeBytes()}
	if copies(f.materializeMethod()) {
		second.Bytes = f.deltaBytes(content)
	}
	if !content.GetProfile().GetSupportsHardlink() {
		second.Bytes += f.bytesOf(f.linked(), content)
	}
	if f.compared != nil {
		second.Bytes += f.compared.backupBytes
	}
	if !sameFilesystem(receive, content) {
		return []Need{first, second}
	}
	first.Bytes += second.Bytes
	first.With = second.RootID
	first.FreeBytes = min(first.FreeBytes, second.FreeBytes)
	return []Need{first}
}

// artifactBytes is the most that the fragments of shared pieces can take.
func (f *Facts) artifactBytes() uint64 {
	if mode, n, _ := f.partfile(); mode == pb.PartfileMode_PARTFILE_MODE_EXPLODE {
		return uint64(n) * f.SourceTree.Header.GetTorrent().GetPieceBytes()
	}
	return 0
}

// sourceNeeds are the bytes that staging takes: none when files are linked.
func (f *Facts) sourceNeeds() []Need {
	outbox := f.outboxRoot()
	n := Need{Daemon: f.Source.Name, RootID: outbox.GetRootId(), Kind: "outbox", FreeBytes: outbox.GetFreeBytes()}
	if copies(f.stageMethod()) {
		n.Bytes = f.deltaBytes(outbox)
	}
	n.Bytes += f.artifactBytes()
	return []Need{n}
}

// usable checks that a root is there, whole and writable.
func usable(e *pb.StorageEntry, p *Peer, id, kind string, want pb.RootKind) *pb.ErrorDetail {
	switch {
	case e == nil || e.GetRootKind() != want:
		return failure(pb.ErrorCode_ERROR_CODE_ROUTE_NOT_READY, "configure it, or create the route again with another root",
			fmt.Sprintf("daemon %s no longer has the %s root %s", p.Name, kind, quote(id)), "root_id", id)
	case e.GetError() != nil:
		return failure(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "check that directory on its machine",
			fmt.Sprintf("%s root %s of daemon %s is not usable: %s", kind, id, p.Name, e.GetError().GetMessage()), "root_id", id)
	case !e.GetWritable():
		return failure(pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED, "let the daemon write there",
			fmt.Sprintf("daemon %s cannot write to %s root %s", p.Name, kind, id), "root_id", id)
	}
	return nil
}

func checkTargetSpace(f *Facts) *pb.ErrorDetail {
	id := f.Route.Message.GetTarget().GetRootId()
	if d := usable(f.receiveRoot(), &f.Target, id, "receive", pb.RootKind_ROOT_KIND_RECEIVE); d != nil {
		return d
	}
	if f.materializeMethod() == 0 {
		return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "allow COPY_SPARSE too",
			fmt.Sprintf("none of the materialize methods works between the receive root and the content root of daemon %s", f.Target.Name))
	}
	return enough(f.targetNeeds())
}

func checkSourceSpace(f *Facts) *pb.ErrorDetail {
	id := f.Route.Message.GetSource().GetRootId()
	if d := usable(f.outboxRoot(), &f.Source, id, "outbox", pb.RootKind_ROOT_KIND_OUTBOX); d != nil {
		return d
	}
	if f.stageMethod() == 0 {
		return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "allow COPY_SPARSE too",
			fmt.Sprintf("none of the stage methods works between the content and the outbox root of daemon %s", f.Source.Name))
	}
	return enough(f.sourceNeeds())
}

// enough checks that every root has room for its needs.
func enough(needs []Need) *pb.ErrorDetail {
	for _, n := range needs {
		if n.Bytes == 0 || n.FreeBytes >= n.KeepFree && n.FreeBytes-n.KeepFree >= n.Bytes {
			continue
		}
		what := fmt.Sprintf("%s root %s", n.Kind, n.RootID)
		if n.With != "" {
			what += " and content root " + n.With + " on the same file system"
		}
		kept := ""
		if n.KeepFree > 1 { // 1 is how a request says "nothing"
			kept = fmt.Sprintf(" beside the %s that stay free", human.Size(n.KeepFree))
		}
		return failure(pb.ErrorCode_ERROR_CODE_NO_SPACE, "free some space, or request fewer files",
			fmt.Sprintf("daemon %s needs %s for %s%s, and has %s", n.Daemon, human.Size(n.Bytes), what, kept, human.Size(n.FreeBytes)),
			"root_id", n.RootID, "needed_bytes", fmt.Sprint(n.Bytes), "keep_free_bytes", fmt.Sprint(n.KeepFree), "free_bytes", fmt.Sprint(n.FreeBytes),
			"daemon", n.Daemon)
	}
	return nil
}
