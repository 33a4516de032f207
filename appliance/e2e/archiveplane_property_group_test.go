package e2e

import (
	"context"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// propGroup are the contents that are one and the same file at the source. One of them is copied and not moved.
var propGroup = []string{"content 00", "content 01", "content 03"}

// sharers are the other members of a resource's group that this daemon has.
func (v *propInventory) sharers(name string) []string {
	names, _ := v.present()
	return slices.DeleteFunc(names, func(other string) bool {
		return other == name || !slices.Contains(propGroup, name) || !slices.Contains(propGroup, other)
	})
}

// Group implements daemon.Grouper.
func (s *propSteps) Group(_ context.Context, tree *backend.Tree) (*pb.FileGroup, error) {
	if !slices.Contains(propGroup, tree.Header.GetResource().GetResourceId()) {
		return nil, nil
	}
	g := &pb.FileGroup{MemberCount: uint32(len(tree.Header.GetSharedWith()))}
	for _, name := range tree.Header.GetSharedWith() {
		g.Members = append(g.Members, &pb.GroupMember{ResourceId: name, Files: []*pb.SharedFiles{{Count: 1}}})
	}
	return g, nil
}

// keepsTheGroup holds the effect of a step to the rules of groups: members travel one after the other, the shared file travels
// once, no job relies on a copy that was not committed, and a release knows of the others. The caller holds mu.
func (w *propWorld) keepsTheGroup(p *propJob, step pb.JobStep, tampered bool) {
	if !slices.Contains(propGroup, p.name()) {
		return
	}
	if step == pb.JobStep_JOB_STEP_RELEASE && !p.definition.GetEviction().GetGroup() {
		w.fault(p, "the release would take the file from the other members")
	}
	if step != pb.JobStep_JOB_STEP_STAGE || tampered { // jobs that were abandoned leave anything behind
		return
	}
	heldBy := p.definition.GetBaseline().GetHeldBy()
	relied := len(heldBy) == 0
	for _, other := range w.jobs {
		if other == p || !slices.Contains(propGroup, other.name()) {
			continue
		}
		_, staged := other.stands[pb.JobStep_JOB_STEP_STAGE]
		_, committed := other.stands[pb.JobStep_JOB_STEP_COMMIT]
		_, published := other.stands[pb.JobStep_JOB_STEP_MATERIALIZE]
		switch {
		case !committed && (published || staged && len(other.undone) == 0):
			w.fault(p, "it is staged while %s is under way", other.name())
		case committed && !w.lost[other.name()] && len(heldBy) == 0:
			w.fault(p, "the file travels again although %s has brought it", other.name())
		case committed && len(heldBy) > 0 && heldBy[0].GetResourceId() == other.name():
			relied = true
		}
	}
	if !relied {
		w.fault(p, "it relies on %s, which has not arrived", heldBy[0].GetResourceId())
	}
}
