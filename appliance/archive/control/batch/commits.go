package batch

import (
	"slices"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
)

// Commit is a completed transfer or adoption: a copy that another one can be given up for.
type Commit struct {
	JobNo              int64
	Job                uuid.UUID
	SourceNo, TargetNo int64
	From               string          // id of the resource at the source
	Copy               *pb.ResourceRef // at the target
}

// Commits finds commits by their content.
type Commits struct {
	byName map[string][]*Commit // by each of the identities, and by the resource at the source
	byJob  map[int64]*Commit
}

// NewCommits indexes the list.
func NewCommits(list []*Commit) Commits {
	x := Commits{map[string][]*Commit{}, map[int64]*Commit{}}
	for _, c := range list {
		x.byJob[c.JobNo] = c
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
