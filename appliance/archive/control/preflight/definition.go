package preflight

import (
	"fmt"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/frame"
)

// draft makes the definition of a job whose checks have passed: everything but job_id and created_at (archive 2.7).
func draft(f *Facts) *pb.JobDefinition {
	h := f.SourceTree.Header
	sent := f.sent()
	def := &pb.JobDefinition{Operation: f.Operation, Source: proto.CloneOf(h.GetResource()), TargetClientId: f.Target.Ref.ID.String(),
		Requested: sent.Message(), SourceContentRevision: f.SourceTree.Revision, Policies: proto.CloneOf(f.Policies),
		RequiredCapabilities: required(f)}
	if f.Operation != evict {
		def.Destination = proto.CloneOf(f.Destination)
		mode, _, _ := f.partfile()
		def.Policies.PartfileMode = mode
	}
	switch f.Operation {
	case transfer:
		def.RouteId = f.Route.Message.GetRouteId()
		content := f.contentRoot()
		def.Baseline = &pb.TargetBaseline{Present: sent.Minus(f.delta()).Message(), FreeBytes: content.GetFreeBytes(),
			BackendHasResource: f.TargetTree != nil, FilesystemProfile: proto.CloneOf(content.GetProfile())}
		if f.Mend == "" {
			def.Baseline.Group, def.Baseline.HeldBy = f.members(), f.heldBy
		}
		if f.TargetTree != nil {
			def.Baseline.TargetContentRevision = f.TargetTree.Revision
		}
	case evict:
		def.ParentJobId = f.ParentID
		def.Eviction = &pb.EvictionBasis{TargetCommit: proto.CloneOf(f.Commit), MaxVerifyAge: durationpb.New(f.MaxVerifyAge),
			AllowLibraryLinks: f.AllowLibraryLinks, Group: f.releasedGroup() != nil, XattrsSha256: f.sourceXattrs(), StartCopy: f.startsCopy()}
		if !f.AllowAttributeLoss {
			def.Eviction.AclCount, def.Eviction.XattrCount = countXattrs(f.taken)
		}
		if kept := def.Eviction.TargetCommit; f.byDigest() && !archive.IdentityMatch(kept.GetResource().GetIdentity(), f.TargetTree.Header.GetResource().GetIdentity()) {
			// VERIFY reads every byte and holds it against this fingerprint, which proves the digests that omitUnkept has compared.
			kept.Resource, kept.ContentRevision = proto.CloneOf(f.TargetTree.Header.GetResource()), f.TargetTree.Revision
		}
	}
	def.Tree = &pb.TreePlan{SourceShapeRevision: h.GetShapeRevision(), AllDirectories: f.allDirectories, Live: f.live()}
	if f.allDirectories && !f.ignoredDirectories.Empty() {
		def.Tree.IgnoredDirectories = f.ignoredDirectories.Message()
	}
	if len(f.Undoes) > 0 {
		def.Tree = &pb.TreePlan{Refresh: &pb.Refresh{ResourceId: h.GetResource().GetResourceId(), ContentRevision: f.SourceTree.Revision,
			ShapeRevision: h.GetShapeRevision(), Undoes: f.Undoes.Strings()}}
	}
	if f.extends() {
		def.Tree.Refresh = &pb.Refresh{ResourceId: f.TargetResource.GetResource().GetResourceId(), ContentRevision: f.TargetTree.Revision,
			ShapeRevision: f.TargetTree.Header.GetShapeRevision()}
	}
	if c := f.compared; c != nil {
		def.Baseline.BackendHasResource, def.Baseline.TargetContentRevision = true, c.tree.Revision
		if f.Refresh {
			def.Tree.Refresh = &pb.Refresh{ResourceId: c.tree.Header.GetResource().GetResourceId(), ContentRevision: c.tree.Revision,
				ShapeRevision: c.tree.Header.GetShapeRevision(), Retired: c.retired.Message(), Mends: f.mendsToSend()}
			if !c.inPlace.Empty() {
				def.Tree.Refresh.InPlace = c.inPlace.Message()
			}
		}
	}
	return def
}

// required are the capabilities that both sides must have when they are assigned.
func required(f *Facts) []string {
	both, _, _ := needed(f)
	if f.live() || f.withFolders() && (f.Operation == evict || !f.ignoredDirectories.Empty()) {
		both = append(both, archive.CapFolders)
	}
	if f.extends() {
		both = append(both, archive.ExtendSelection)
	}
	if mode, gaps, _ := f.partfile(); f.Operation == transfer && gaps > 0 && mode == pb.PartfileMode_PARTFILE_MODE_EXPLODE {
		both = append(both, archive.CapPartfileExplode)
	}
	slices.Sort(both)
	return slices.Compact(both)
}

// envelopeRoom is what an envelope holds beside a definition: IDs, digests, a cursor and a reason.
const envelopeRoom = 4 << 10

func definitionLimit(p *Peer) uint64 { return uint64(p.Limits.GetMaxEnvelopeBytes()) * 9 / 10 }

// checkDefinitionSize makes sure that the definition fits one envelope of every participant: 90 % of its limit, as JSON
// (archive 2.7).
func checkDefinitionSize(f *Facts, def *pb.JobDefinition) *pb.ErrorDetail {
	whole := proto.CloneOf(def)
	whole.JobId, whole.CreatedAt = uuid.Max.String(), timestamppb.Now()
	b, err := frame.Marshal(whole)
	if err != nil {
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "", "the definition of the job cannot be encoded: "+err.Error())
	}
	size := uint64(len(b)) + envelopeRoom
	for _, p := range []*Peer{&f.Source, &f.Target} {
		limit := definitionLimit(p)
		if limit > 0 && size > limit {
			return failure(pb.ErrorCode_ERROR_CODE_LIMIT_EXCEEDED, "request fewer or more of the files, so that they form fewer ranges",
				fmt.Sprintf("the definition of the job takes %d bytes, and daemon %s takes %d", size, p.Name, limit), "daemon", p.Name,
				"expected", fmt.Sprint(limit), "found", fmt.Sprint(size), "ranges", fmt.Sprint(len(def.GetRequested().GetRanges())))
		}
	}
	return nil
}

// completePolicies gives the fields that are not set their defaults (archive 2.7), and takes the methods out of a
// default list that a daemon does not announce.
func completePolicies(f *Facts, asked *pb.JobPolicies) {
	p, standard := archive.DefaultPolicies(), archive.DefaultPolicies()
	if asked.GetTrashRetention() != nil { // merged, 0 would leave the default
		p.TrashRetention = nil
	}
	proto.Merge(p, asked)
	p.StageMethods, f.ChoseStage = methods(asked.GetStageMethods(), standard.StageMethods, &f.Source)
	p.MaterializeMethods, f.ChoseMaterialize = methods(asked.GetMaterializeMethods(), standard.MaterializeMethods, &f.Target)
	f.Policies = p
}

func methods(asked, standard []pb.MaterializeMethod, p *Peer) (list []pb.MaterializeMethod, chosen bool) {
	if len(asked) > 0 {
		return slices.Clone(asked), true
	}
	for _, m := range standard {
		if g := gate(m); g == "" || p.Has(g) {
			list = append(list, m)
		}
	}
	return list, false
}
