package preflight

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/term"
)

const (
	transfer = pb.JobOperation_JOB_OPERATION_TRANSFER
	adopt    = pb.JobOperation_JOB_OPERATION_ADOPT
	evict    = pb.JobOperation_JOB_OPERATION_EVICT
)

// Peer is what checks look at of a daemon.
type Peer struct {
	Ref          archive.DaemonRef
	Name         string
	Role         pb.ClientRole
	Online       bool
	Paused       bool   // two databases answer to its id: no new assignments
	Mismatch     string // as in archive.Link
	Capabilities []string
	Limits       *pb.Limits
	ActiveJobs   int
}

// Has reports whether the daemon announced the capability.
func (p *Peer) Has(capability string) bool {
	return slices.Contains(p.Capabilities, capability)
}

// RouteFacts are what checks look at of a route.
type RouteFacts struct {
	Name    string
	Message *pb.Route
	Way     pb.RouteWay // in use; unset while the route is not ready
	Ready   bool
	Why     string // why it is not
}

// Eviction is a job that gives up, or has given up, a source for a copy.
type Eviction struct {
	Job    uuid.UUID
	Active bool
	no     int64
}

// Facts are everything that checks look at.
type Facts struct {
	Operation pb.JobOperation
	Source    Peer
	Target    Peer // for ADOPT the same as Source
	Route     *RouteFacts
	Holder    *job.Holder

	Resource   *pb.ResourceSummary // at the source; nil: it is not there
	SourceTree *Tree
	// TargetResource is the resource of the same identity at the target, TargetTree its tree; nil: proven absent.
	TargetResource *pb.ResourceSummary
	TargetTree     *Tree
	// Occupant is another resource that stands at the destination's name, OccupantTree its tree; nil: there is none.
	Occupant      *pb.ResourceSummary
	OccupantTree  *Tree
	Eviction      *Eviction // the latest one for the plain tree at the destination
	SourceStorage []*pb.StorageEntry
	TargetStorage []*pb.StorageEntry

	Choice      Choice
	Requested   archive.IndexSet
	Destination *pb.Destination // TRANSFER and ADOPT
	Policies    *pb.JobPolicies // complete
	// ChoseStage and ChoseMaterialize: the operator named the methods, so all of them must be possible.
	ChoseStage, ChoseMaterialize  bool
	AcceptDrop                    bool
	LeaveOut, Refresh, EvictAfter bool
	AddOnly, OfPolicy, OfBatch    bool

	// PreviewedSource and PreviewedTarget are the content revisions of the preview that the job was started from;
	// Previewed reports whether there was one.
	Previewed                        bool
	PreviewedSource, PreviewedTarget string
	PreviewedShape, PreviewedPlan    string
	ParentOpen                       bool // the source had not acknowledged the end of the parent job when it was asked for its tree
	Unattended                       bool // the eviction of a move, which has no preview

	Parent            *pb.JobDefinition // EVICT
	ParentID          string
	Commit            *pb.CommitEvidence
	MaxVerifyAge      time.Duration
	AllowLibraryLinks bool

	AllowAttributeLoss bool // also of a move

	groupFacts
	folderFacts

	Undoes uuid.UUIDs // the refreshes that an adoption undoes first

	Mend string // the resource at the target whose rotten files are replaced; Refresh is set too
	// SourceReport and TargetReport are what scrubs found of the two resources; nil: nothing.
	SourceReport, TargetReport *pb.CopyReport

	copiesToMove bool           // copyToMove has changed the policies
	unheld       term.Sentences // what carryState has left out

	seeders map[int64]string // of a private torrent, as job.Seeders gives them
	awaits  string           // the seeder for which keepOneSeeder leaves the copy stopped

	draft *pb.JobDefinition

	// Set by resolve.
	leftOut        map[uint32]omission // by index at the source
	policy         string              // id of the one that wants the job
	differs        bool                // AddOnly has left some of them out
	allDirectories bool
	directories    archive.IndexSet
	compared       *comparison // nil: no plain tree stands at the destination
}

func (f *Facts) requestedFiles(yield func(*File) bool) {
	for i := range f.SourceTree.Files {
		if s := &f.SourceTree.Files[i]; f.Requested.Contains(s.Index) && !yield(s) {
			return
		}
	}
}

// linked are the files of the delta that need no payload, for another name of theirs is present or carried.
func (f *Facts) linked() archive.IndexSet {
	if f.Operation != transfer {
		return archive.IndexSet{}
	}
	present, have := f.present(), map[uint32]bool{}
	for s := range f.requestedFiles {
		if present.Contains(s.Index) {
			have[s.LinkGroup] = true
		}
	}
	var list []uint32
	for s := range f.requestedFiles {
		if s.LinkGroup != 0 && have[s.LinkGroup] && !present.Contains(s.Index) {
			list = append(list, s.Index)
		}
		have[s.LinkGroup] = true
	}
	return archive.Indices(list...)
}

// delta are the requested files that the job has to bring.
func (f *Facts) delta() archive.IndexSet { return f.Requested.Minus(f.present()) }

// present are the requested files that the target is proven to have: complete, at the destination under the same name, and
// with the same digest or of a resource of the same identity.
func (f *Facts) present() archive.IndexSet {
	if f.compared != nil {
		return f.compared.present
	}
	if f.Operation != transfer || f.TargetTree == nil || f.TargetResource == nil ||
		!archive.IdentityMatch(f.SourceTree.Header.GetResource().GetIdentity(), f.TargetTree.Header.GetResource().GetIdentity()) ||
		!f.atDestination(f.TargetResource) {
		return f.held
	}
	var have []uint32
	for index := range f.Requested.All() {
		s, ok := f.SourceTree.find(index)
		if !ok {
			continue
		}
		if t, ok := f.TargetTree.find(index); ok && t.Path == s.Path && t.Logical == s.Logical && t.Kind == s.Kind && t.complete() &&
			(t.Selected || t.Present == pb.DiskPresence_DISK_PRESENCE_FINAL_NAME) &&
			t.Present != pb.DiskPresence_DISK_PRESENCE_ABSENT { // an empty file is complete without being there
			have = append(have, index)
		}
	}
	return archive.Indices(have...).Union(f.held)
}

// atDestination reports whether a resource of the target stands where the job is to put it.
func (f *Facts) atDestination(r *pb.ResourceSummary) bool {
	return r.GetContentRootId() == f.Destination.GetContentRootId() && r.GetRelativeDir() == f.Destination.GetRelativeDir()
}

// root finds a root by its ID.
func root(list []*pb.StorageEntry, id string) *pb.StorageEntry {
	for _, e := range list {
		if e.GetRootId() == id {
			return e
		}
	}
	return nil
}

// sameFilesystem reports whether two roots of one daemon are on one file system.
func sameFilesystem(a, b *pb.StorageEntry) bool {
	return a != nil && b != nil && (a.GetRootId() == b.GetRootId() || slices.Contains(a.GetSameFilesystemAs(), b.GetRootId()) ||
		slices.Contains(b.GetSameFilesystemAs(), a.GetRootId()))
}

// failure makes an ErrorDetail: what is wrong and, in next, what to do about it. details are pairs of key and value.
func failure(code pb.ErrorCode, next, message string, details ...string) *pb.ErrorDetail {
	if next != "" {
		message += "; " + next
	}
	d := &pb.ErrorDetail{Code: code, Retryable: archive.Retryable(code), Message: clip(message)}
	for i := 0; i+1 < len(details); i += 2 {
		if d.Details == nil {
			d.Details = map[string]string{}
		}
		d.Details[details[i]] = clip(details[i+1])
	}
	return d
}

// clip makes a text fit a message or a detail: valid UTF-8 of at most 1024 bytes.
func clip(s string) string { return truncate.FitBytes(strings.ToValidUTF8(s, "\uFFFD"), 1024) }

// quote shows a path in a message, spelled as everywhere else.
func quote(path string) string {
	more := ""
	if len(path) > 200 {
		path, more = strings.ToValidUTF8(path[:200], ""), "..."
	}
	return strings.ReplaceAll(strconv.Quote(path), `\\x`, `\x`) + more
}
