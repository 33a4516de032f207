package preflight

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/term"
)

// check is one row of the table of archive 3.3.
type check struct {
	no   int
	name string
	ops  []pb.JobOperation
	run  func(*Facts) *pb.ErrorDetail
}

var all = []pb.JobOperation{transfer, adopt, evict}

// registryChecks need nothing of the daemons. They come first: a daemon that is away cannot be asked.
var registryChecks = []check{
	{1, "participants", all, checkParticipants},
	{2, "capabilities", all, checkCapabilities},
	{3, "route", []pb.JobOperation{transfer}, checkRoute},
	{4, "reservations", all, checkReservations},
}

// contentChecks need both content trees and storage.
var contentChecks = []check{
	{5, "source revision", all, checkSource},
	{6, "target", all, checkTarget},
	{7, "requested files", all, checkRequested},
	{8, "backend state", all, checkBackend},
	{9, "paths", []pb.JobOperation{transfer, adopt}, checkPaths},
	{10, "file sizes", []pb.JobOperation{transfer, adopt}, checkSizes},
	{11, "piece coverage", []pb.JobOperation{transfer, adopt}, checkPieces},
	{12, "torrent version", []pb.JobOperation{transfer, adopt}, checkFormat},
	{13, "space at the target", []pb.JobOperation{transfer}, checkTargetSpace},
	{14, "space at the source", []pb.JobOperation{transfer}, checkSourceSpace},
	{15, "metainfo", []pb.JobOperation{transfer, adopt}, checkMetainfo},
	{17, "start", []pb.JobOperation{transfer, adopt}, checkStart},
	{18, "selection at the target", []pb.JobOperation{transfer}, checkSelection},
	{19, "move", []pb.JobOperation{transfer}, checkMove},
	{19, "number of files", []pb.JobOperation{transfer}, checkFileCount},
	{19, "extended attributes", []pb.JobOperation{transfer, evict}, checkXattrs},
	{20, "consent", all, checkConsent},
}

// requestedCheck is check 7 alone.
var requestedCheck = []check{{7, "requested files", all, checkRequested}}

// run applies the checks of the operation in order; the first that fails ends it.
func run(checks []check, f *Facts) *pb.ErrorDetail {
	for _, c := range checks {
		if !slices.Contains(c.ops, f.Operation) {
			continue
		}
		if d := c.run(f); d != nil {
			if d.Details == nil {
				d.Details = map[string]string{}
			}
			d.Details["check"] = fmt.Sprint(c.no)
			return d
		}
	}
	return nil
}

func checkParticipants(f *Facts) *pb.ErrorDetail {
	one := func(p *Peer, wrong pb.ClientRole, what string) *pb.ErrorDetail {
		switch {
		case !p.Online && p.Mismatch != "":
			return failure(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "", p.Mismatch, "daemon", p.Name)
		case !p.Online:
			return failure(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "start it, or wait until it is back",
				fmt.Sprintf("daemon %s is offline", p.Name), "daemon", p.Name)
		case p.Role == wrong:
			return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, archive.BothRoles,
				fmt.Sprintf("daemon %s cannot be the %s", p.Name, what), "daemon", p.Name)
		case p.Paused:
			return failure(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, "stop the other daemon that runs with its ID",
				fmt.Sprintf("daemon %s gets no jobs while two databases use its ID", p.Name), "daemon", p.Name)
		}
		return nil
	}
	if f.Operation != adopt {
		if d := one(&f.Source, pb.ClientRole_CLIENT_ROLE_TARGET, "source"); d != nil {
			return d
		}
		if f.Source.Ref.ID == f.Target.Ref.ID {
			return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "", "source and target must be two daemons")
		}
	}
	return one(&f.Target, pb.ClientRole_CLIENT_ROLE_SOURCE, "target")
}

// needed are the capabilities that a job requires of both daemons, as far as they are known before the content is.
func needed(f *Facts) (both, sourceOnly, targetOnly []string) {
	if f.Operation == transfer && f.Route != nil {
		both = append(both, archive.RouteCapability(f.Route.Message.GetKind()))
	}
	if f.Operation == transfer && f.Policies.GetSparsePolicy() == pb.SparsePolicy_SPARSE_POLICY_REQUIRE {
		both = append(both, archive.CapSparse)
	}
	if f.Operation == evict || f.EvictAfter {
		sourceOnly = append(sourceOnly, archive.CapEviction)
	}
	if f.Operation == transfer {
		switch f.Policies.GetPartfileMode() {
		case pb.PartfileMode_PARTFILE_MODE_COPY:
			both = append(both, archive.CapPartfileCopy)
		case pb.PartfileMode_PARTFILE_MODE_EXPLODE:
			both = append(both, archive.CapPartfileExplode)
		}
		if f.ChoseStage {
			sourceOnly = append(sourceOnly, gatesOf(f.Policies.GetStageMethods())...)
		}
		if f.ChoseMaterialize {
			targetOnly = append(targetOnly, gatesOf(f.Policies.GetMaterializeMethods())...)
		}
	}
	return both, sourceOnly, targetOnly
}

// gate is the capability that a method needs; "" for none.
func gate(m pb.MaterializeMethod) string {
	switch m {
	case pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK:
		return archive.CapHardlink
	case pb.MaterializeMethod_MATERIALIZE_METHOD_REFLINK:
		return archive.CapReflink
	}
	return ""
}

func gatesOf(methods []pb.MaterializeMethod) (out []string) {
	for _, m := range methods {
		if g := gate(m); g != "" {
			out = append(out, g)
		}
	}
	return out
}

func checkCapabilities(f *Facts) *pb.ErrorDetail {
	both, sourceOnly, targetOnly := needed(f)
	return cmp.Or(f.Source.lacks(slices.Concat(both, sourceOnly)), f.Target.lacks(slices.Concat(both, targetOnly)))
}

// lacks refuses a daemon for the first of the capabilities that it has not announced.
func (p *Peer) lacks(capabilities []string) *pb.ErrorDetail {
	for _, c := range capabilities {
		if !p.Has(c) {
			return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "use other options, or a daemon that has it",
				fmt.Sprintf("daemon %s does not announce %s, which this job needs", p.Name, c), "daemon", p.Name, "capability", c)
		}
	}
	return nil
}

func checkRoute(f *Facts) *pb.ErrorDetail {
	r := f.Route
	switch {
	case r == nil:
		return failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "create one between these daemons", "the route does not exist")
	case r.Message.GetSourceClientId() != f.Source.Ref.ID.String() || r.Message.GetTargetClientId() != f.Target.Ref.ID.String():
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "name a route between these daemons",
			fmt.Sprintf("route %s does not lead from daemon %s to daemon %s", r.Name, f.Source.Name, f.Target.Name), "route", r.Name)
	case !r.Ready:
		return failure(pb.ErrorCode_ERROR_CODE_ROUTE_NOT_READY, "test the route, or wait until it is ready",
			fmt.Sprintf("route %s is not ready: %s", r.Name, r.Why), "route", r.Name)
	}
	return nil
}

func checkReservations(f *Facts) *pb.ErrorDetail {
	if e := f.Eviction; e != nil && e.Active && f.Refresh {
		return failure(pb.ErrorCode_ERROR_CODE_BUSY, "wait until it has emptied its trash, or restore it "+term.Restore,
			fmt.Sprintf("job %s evicts a source for the copy at daemon %s, which must stay as it is meanwhile", e.Job, f.Target.Name), "job_id", e.Job.String())
	}
	if h := f.Holder; h != nil {
		return failure(pb.ErrorCode_ERROR_CODE_BUSY, "wait until it has ended", fmt.Sprintf("job %s holds %s", h.Job, h.What), "job_id", h.Job.String())
	}
	for _, p := range []*Peer{&f.Source, &f.Target} {
		if most := int(p.Limits.GetMaxActiveCursors()); most > 0 && p.ActiveJobs >= most {
			return failure(pb.ErrorCode_ERROR_CODE_BUSY, "wait until one has ended",
				fmt.Sprintf("daemon %s takes part in %d jobs, which is its limit (archive.max_active_jobs)", p.Name, p.ActiveJobs), "daemon", p.Name)
		}
	}
	return nil
}

func checkSource(f *Facts) *pb.ErrorDetail {
	if f.Resource == nil || f.SourceTree == nil {
		return failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "rescan the daemon and choose again",
			fmt.Sprintf("daemon %s does not have the resource", f.Source.Name), "daemon", f.Source.Name)
	}
	if f.Previewed && f.SourceTree.Revision != f.PreviewedSource {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "make a new preview",
			fmt.Sprintf("the content at daemon %s has changed since the preview", f.Source.Name), "expected", f.PreviewedSource,
			"found", f.SourceTree.Revision)
	}
	if !archive.Identified(f.SourceTree.Header.GetResource().GetIdentity()) {
		return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED_FORMAT, "", fmt.Sprintf("daemon %s gives the resource no identity", f.Source.Name))
	}
	return checkHasFiles(f)
}

func checkTarget(f *Facts) *pb.ErrorDetail {
	_, found := f.revisions()
	if f.Previewed && f.Operation != adopt && found != f.PreviewedTarget {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "make a new preview",
			fmt.Sprintf("what daemon %s has of the content has changed since the preview", f.Target.Name), "expected", f.PreviewedTarget, "found", found)
	}
	if d := checkStated(f); d != nil {
		return d
	}
	source := f.SourceTree.Header.GetResource().GetIdentity()
	if f.TargetTree != nil && archive.IdentityConflict(source, f.TargetTree.Header.GetResource().GetIdentity()) {
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, "compare the torrent files of both daemons",
			fmt.Sprintf("daemon %s has a resource that agrees with this one in one identity and differs in another", f.Target.Name),
			"resource_id", f.TargetResource.GetResource().GetResourceId())
	}
	if d := checkOutlivesLimit(f); d != nil {
		return d
	}
	if d := checkRot(f); d != nil {
		return d
	}
	switch f.Operation {
	case transfer:
		if f.Mend != "" {
			return checkMend(f)
		}
		if f.Refresh {
			return checkRefresh(f)
		}
		if d := checkExisting(f); d != nil {
			return d
		}
		if f.compared != nil {
			return cmp.Or(checkCompared(f), checkAdds(f))
		}
		return checkOccupant(f)
	case evict:
		return checkKept(f)
	}
	return nil
}

// checkExisting looks at the resource that the target has already.
func checkExisting(f *Facts) *pb.ErrorDetail {
	if f.TargetTree == nil {
		return nil
	}
	r := f.TargetResource
	empty := countFiles(f.TargetTree, func(t *File) bool { return t.Disk > 0 || t.Completed > 0 }) == 0
	there := "choose that place as the destination"
	if r.GetContentRootId() != "" {
		there += ": " + known.TransferCommand(f.Source.Name, f.Resource.GetResource().GetResourceId(), f.Target.Name, r)
	}
	switch {
	case f.atDestination(r):
	case empty && r.GetContentRootId() == "": // a torrent file alone, which finds its content wherever that arrives
	case empty:
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, there,
			fmt.Sprintf("daemon %s has no bytes of this content, but expects it in root %s, directory %s", f.Target.Name, r.GetContentRootId(), quote(r.GetRelativeDir())),
			"resource_id", r.GetResource().GetResourceId(), "found", r.GetContentRootId()+"/"+r.GetRelativeDir())
	default:
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, "adopt it where it is, or "+there,
			fmt.Sprintf("daemon %s has this content already, in root %s, directory %s", f.Target.Name, r.GetContentRootId(), quote(r.GetRelativeDir())),
			"resource_id", r.GetResource().GetResourceId(), "found", r.GetContentRootId()+"/"+r.GetRelativeDir())
	}
	state := f.TargetTree.Header.GetBackendState()
	switch state {
	case pb.BackendState_BACKEND_STATE_CHECKING, pb.BackendState_BACKEND_STATE_MOVING, pb.BackendState_BACKEND_STATE_DOWNLOADING:
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "wait for it, or stop it there",
			fmt.Sprintf("the client of daemon %s is busy with this content (%s)", f.Target.Name, stateText(state)))
	}
	if f.extends() {
		return nil
	}
	if state != pb.BackendState_BACKEND_STATE_NOT_MANAGED {
		for index := range f.Requested.All() {
			if t, ok := f.TargetTree.find(index); ok && !t.Selected {
				return f.unselectedAtTarget(t)
			}
		}
	}
	// A move still has work to do: it verifies that copy, and evicts the source.
	if f.delta().Empty() && !f.Requested.Empty() && !f.lacksDirectory() && !f.EvictAfter {
		next := "adopt it there instead of copying it"
		if f.compared != nil {
			next += ", or refresh it" + term.Refresh + " for modes, owners, times and hard links"
		}
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, next,
			fmt.Sprintf("daemon %s has every requested file already", f.Target.Name), "resource_id", r.GetResource().GetResourceId(), presentKey, "true")
	}
	return nil
}

// checkOccupant looks for other content under the names that the job would take.
func checkOccupant(f *Facts) *pb.ErrorDetail {
	if f.OccupantTree == nil {
		return nil
	}
	there := f.OccupantTree.byPath()
	for index := range f.delta().Union(f.toLink).All() {
		s, ok := f.SourceTree.find(index)
		if !ok {
			continue
		}
		t := there.get(s.Path)
		if t == nil || t.other() || t.Present == pb.DiskPresence_DISK_PRESENCE_ABSENT && t.Disk == 0 && t.Logical > 0 {
			continue
		}
		size := max(t.Disk, t.Logical)
		if size == s.Logical && f.Policies.GetConflictPolicy() == pb.ConflictPolicy_CONFLICT_POLICY_ADOPT_IDENTICAL {
			continue // its digest decides; nothing is written over it
		}
		return nameTaken(f, s, t, "choose another destination, or move that file away")
	}
	return nil
}

func checkRequested(f *Facts) *pb.ErrorDetail {
	if f.Requested.Empty() && f.Operation == transfer && f.OfPolicy && f.byDigest() && !f.omitsUnstorable() {
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, "", "all of its files are ignored or cannot be copied", presentKey, "true")
	}
	if first, text := f.omissions(); first != nil && f.Requested.Empty() {
		next := "choose other files, or another destination"
		if f.Operation == evict {
			next = "they would be lost: refresh the copy first" + term.Refresh
		}
		return failure(f.leftOut[first.Index].code, next, fmt.Sprintf("daemon %s would keep none of the files: %s", f.Target.Name, text), "path", first.Path)
	}
	if f.Requested.Empty() {
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "choose files that are there", "no file is requested")
	}
	for index := range f.Requested.All() {
		s, ok := f.SourceTree.find(index)
		switch {
		case !ok:
			return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "choose files of the tree", fmt.Sprintf("the resource has no file %d", index),
				"index", fmt.Sprint(index))
		case s.Kind == kindPadding:
			return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "leave it out", fmt.Sprintf("file %d is padding", index), "path", s.Path)
		case s.Kind == kindSymlink:
			if f.Operation == transfer && !f.holdsSymlinks() {
				return failure(pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT, "leave it out",
					fmt.Sprintf("file %s is a symbolic link, which the file system of daemon %s cannot hold", quote(s.Path), f.Target.Name), "path", s.Path)
			}
			if s.Present != pb.DiskPresence_DISK_PRESENCE_FINAL_NAME {
				return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, "leave it out",
					fmt.Sprintf("the symbolic link %s is missing at daemon %s", quote(s.Path), f.Source.Name), "path", s.Path)
			}
		case s.Kind != kindRegular:
			return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED_FORMAT, "leave it out", fmt.Sprintf("%s is not a regular file", quote(s.Path)), "path", s.Path)
		case f.Operation == adopt && (s.Present != pb.DiskPresence_DISK_PRESENCE_FINAL_NAME && s.Logical > 0 || s.Disk != s.Logical):
			return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, "leave it out, or complete it first",
				fmt.Sprintf("file %s has %d of %d bytes", quote(s.Path), s.Disk, s.Logical), "path", s.Path, "expected", fmt.Sprint(s.Logical), "found", fmt.Sprint(s.Disk))
		case f.Operation == transfer && !s.complete() && !(f.fromCorruptTorrent() && s.Disk == s.Logical):
			asked := s
			s, doubt := f.SourceTree.blame(s)
			if doubt == "" && !f.Requested.Contains(s.Index) {
				s, doubt = asked, " (it shares a piece with "+quote(s.Path)+", which is missing or damaged)"
			}
			return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, "leave it out, wait until it is complete, or have its torrent client check it",
				fmt.Sprintf("file %s is not complete at daemon %s: %d of %d bytes%s", quote(s.Path), f.Source.Name, s.Completed, s.Logical, doubt),
				"path", s.Path, "expected", fmt.Sprint(s.Logical), "found", fmt.Sprint(s.Completed))
		}
	}
	return nil
}

func checkBackend(f *Facts) *pb.ErrorDetail {
	switch state := f.SourceTree.Header.GetBackendState(); state {
	case pb.BackendState_BACKEND_STATE_SEEDING, pb.BackendState_BACKEND_STATE_STOPPED_COMPLETE, pb.BackendState_BACKEND_STATE_NOT_MANAGED:
	case pb.BackendState_BACKEND_STATE_STOPPED_INCOMPLETE: // check 7 has found every requested file complete
	default:
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "wait until its client is done, or stop the torrent there",
			fmt.Sprintf("the content at daemon %s is in state %s", f.Source.Name, stateText(state)), "found", stateText(state))
	}
	if f.Operation != evict {
		return nil
	}
	return checkRelease(f)
}

func stateText(s pb.BackendState) string {
	const prefix = "BACKEND_STATE_"
	return s.String()[len(prefix):]
}

func dateText(micros int64) string {
	if micros == 0 {
		return "unknown date"
	}
	return time.UnixMicro(micros).UTC().Format("2006-01-02 15:04:05 UTC")
}

// checkHasFiles refuses a folder without files, and a symbolic link at the top of a root.
func checkHasFiles(f *Facts) *pb.ErrorDetail {
	t := f.SourceTree
	what := fmt.Sprintf("%s at daemon %s", quote(t.top()), f.Source.Name)
	if t.plain() && len(t.Files) == 1 && t.Files[0].Kind == kindSymlink && t.Files[0].Path == t.top() {
		return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "", what+" is a symbolic link, which is never evicted, and is copied only by a backup", "daemon", f.Source.Name)
	}
	if len(t.Files) > 0 {
		return nil
	}
	why, next := "", ""
	for e := range t.entries { // its user sees files where the tree has none
		if e.isBusy() {
			why, next = fmt.Sprintf(": %s keeps changing", quote(e.Path)), stopWriter
		} else if e.Kind == kindUncarried && why == "" {
			why = fmt.Sprintf(": %s (%s)", quote(e.Path), e.extra().Note)
		}
	}
	return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_INCOMPLETE, next, what+" holds no files that can be copied"+why, "daemon", f.Source.Name)
}
