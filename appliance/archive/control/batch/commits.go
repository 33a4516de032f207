package batch

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Commit is a completed transfer or adoption: a copy that another one can be given up for.
type Commit struct {
	JobNo              int64
	Job                uuid.UUID
	SourceNo, TargetNo int64
	From               string          // id of the resource at the source
	Copy               *pb.ResourceRef // at the target
	EndedAt            time.Time
	IsRefresh          bool
}

// Commits finds commits by their content.
type Commits struct {
	byName map[string][]*Commit // by each of the identities, and by the resource at the source
	byJob  map[int64]*Commit

	restored map[folderAt]time.Time
}

type folderAt struct {
	daemonNo   int64
	resourceID string
}

// NewCommits indexes the list.
func NewCommits(list []*Commit) Commits {
	x := Commits{map[string][]*Commit{}, map[int64]*Commit{}, map[folderAt]time.Time{}}
	for _, c := range list {
		x.byJob[c.JobNo] = c
		if at := (folderAt{c.TargetNo, c.Copy.GetResourceId()}); archive.IsAsOf(c.From) && c.EndedAt.After(x.restored[at]) {
			x.restored[at] = c.EndedAt
		}
		for _, name := range append(IdentityNames(c.Copy.GetIdentity()), c.From) {
			x.byName[name] = append(x.byName[name], c)
		}
	}
	return x
}

// IdentityNames are those of the three identities that are set.
func IdentityNames(id *pb.ResourceIdentity) []string {
	return slices.DeleteFunc([]string{id.GetInfohashV1(), id.GetInfohashV2(), id.GetTreeFingerprint()}, func(s string) bool { return s == "" })
}

// OfJob is nil for a job that made no copy which is still kept.
func (x Commits) OfJob(jobNo int64) *Commit { return x.byJob[jobNo] }

// RestoredAt is when a restore last brought files back to a folder; zero if none has since its last eviction.
func (x Commits) RestoredAt(daemonNo int64, resourceID string) time.Time {
	return x.restored[folderAt{daemonNo, resourceID}]
}

// RestoredAs reports a folder that a restore has left with the files that it has now.
func (x Commits) RestoredAs(daemonNo int64, r *pb.ResourceRef) bool {
	return slices.ContainsFunc(x.byName[r.GetIdentity().GetTreeFingerprint()], func(c *Commit) bool {
		return c.TargetNo == daemonNo && c.Copy.GetResourceId() == r.GetResourceId() && archive.IsAsOf(c.From)
	})
}

// CopiedBy reports a folder that a job had copied by a time, with the files that it has now.
func (x Commits) CopiedBy(daemonNo int64, r *pb.ResourceRef, at time.Time) bool {
	return slices.ContainsFunc(x.byName[r.GetIdentity().GetTreeFingerprint()], func(c *Commit) bool {
		return c.SourceNo == daemonNo && c.From == r.GetResourceId() && !c.EndedAt.After(at)
	})
}

// RenamedSince reports whether a later job has given the copy of a job another name.
func (x Commits) RenamedSince(jobNo int64) bool { return x.nextRename(x.byJob[jobNo]) != nil }

// LastRename is the job that gave the copy of a job its present name; nil if that was not renamed.
func (x Commits) LastRename(jobNo int64) (last *Commit) {
	for next := x.nextRename(x.byJob[jobNo]); next != nil; next = x.nextRename(next) {
		last = next
	}
	return last
}

func (x Commits) nextRename(of *Commit) (next *Commit) {
	if of == nil {
		return nil
	}
	for _, c := range x.From(of.Copy.GetResourceId()) {
		renames := c.SourceNo == of.TargetNo && c.TargetNo == of.TargetNo && c.Copy.GetResourceId() != c.From
		if renames && c.JobNo > of.JobNo && (next == nil || c.JobNo < next.JobNo) {
			next = c
		}
	}
	return next
}

// Overwritten reports whether a later job has written another resource to the copy of a job.
func (x Commits) Overwritten(jobNo int64) bool {
	first := x.byJob[jobNo]
	if first == nil {
		return false
	}
	for _, c := range x.byJob {
		sameCopy := c.TargetNo == first.TargetNo && c.Copy.GetResourceId() == first.Copy.GetResourceId()
		if sameCopy && c.JobNo > jobNo && (c.SourceNo != first.SourceNo || c.From != first.From) {
			return true
		}
	}
	return false
}

// From lists the commits whose source had the resource id, at any daemon.
func (x Commits) From(resourceID string) []*Commit { return x.byName[resourceID] }

// Basis is the newest commit on which the resource can be given up at its daemon; keeperNo 0 stands for any other daemon.
func (x Commits) Basis(daemonNo int64, r *pb.ResourceRef, keeperNo int64) (best *Commit) {
	consider := func(c *Commit) {
		if c.TargetNo != daemonNo && (keeperNo == 0 || c.TargetNo == keeperNo) && (best == nil || c.JobNo > best.JobNo) {
			best = c
		}
	}
	for _, name := range IdentityNames(r.GetIdentity()) {
		for _, c := range x.byName[name] {
			consider(c)
		}
	}
	for _, c := range x.byName[r.GetResourceId()] { // a copy that holds more, or less, has another fingerprint
		if c.SourceNo == daemonNo {
			consider(c)
		}
	}
	return best
}
