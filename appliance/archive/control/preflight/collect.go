package preflight

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// order is what a preflight is made for.
type order struct {
	jobNo    int64 // 0: a preview
	request  job.Request
	patterns []string
	parent   *pb.JobDefinition // EVICT
	commit   *pb.CommitEvidence
	// previewed is the preview that a job was started from; nil: plan afresh.
	previewed *Preview
}

// collector gathers the facts of one preflight.
type collector struct {
	*Preflight
	// patient has a daemon that must read content first (BUSY) be asked again after a while.
	patient bool
	// first is the first large tree. Later ones share its paths.
	first        *paths
	releaseLarge func() // nil: it has no large tree
}

// collect gathers the facts and applies the checks as soon as they can be applied. detail is why the job cannot be done
// now; an error is none of the job's. f.draft is set if there is a plan.
func (p *collector) collect(ctx context.Context, o order) (f *Facts, detail *pb.ErrorDetail, err error) {
	f = &Facts{Operation: o.request.Operation, AcceptDrop: o.request.AcceptDrop, Parent: o.parent, Commit: o.commit,
		MaxVerifyAge: o.request.MaxVerifyAge, AllowLibraryLinks: o.request.AllowLibraryLinks, LeaveOut: o.request.LeaveOut,
		Refresh: o.request.Refresh, Mend: o.request.Mend, EvictAfter: o.request.EvictAfter, Unattended: o.jobNo != 0 && o.previewed == nil}
	f.AllowAttributeLoss = o.request.AllowAttributeLoss
	f.policy = o.request.Origin.Policy.String()
	f.AddOnly, f.OfPolicy = o.request.AddOnly, o.request.Origin.Policy != uuid.Nil
	f.OfBatch = o.request.Origin.Batch != uuid.Nil
	f.Undoes = o.request.Undoes
	f.Ignore, _ = folder.ParseIgnore(o.request.Ignore) // checked with the request
	f.MaxVerifyAge = cmp.Or(f.MaxVerifyAge, archive.DefaultMaxVerifyAge)
	if o.request.Parent != uuid.Nil {
		f.ParentID = o.request.Parent.String()
	}
	if o.previewed != nil {
		f.Previewed, f.PreviewedSource, f.PreviewedTarget = true, o.previewed.SourceRev, o.previewed.TargetRev
		f.PreviewedShape, f.PreviewedPlan = o.previewed.Draft.GetTree().GetSourceShapeRevision(), o.previewed.PlanSHA256
		f.mustReadAll = !o.previewed.Summary.ChangesOnly
	}
	if err := p.store.View(ctx, func(tx store.Reader) error { return p.registryFacts(tx, f, o) }); err != nil {
		return f, asDetail(err), notOfJob(err)
	}
	asked := o.request.Policies
	if o.previewed != nil {
		asked = o.previewed.Draft.GetPolicies()
	}
	completePolicies(f, asked)
	if d := run(registryChecks, f); d != nil {
		return f, d, nil
	}
	if d, err := p.contents(ctx, f, o); d != nil || err != nil {
		return f, d, err
	}
	if err := p.reports(ctx, f); err != nil {
		return f, nil, err
	}
	if err := p.findSeeders(ctx, f); err != nil {
		return f, nil, err
	}
	if o.previewed == nil {
		f.carryState(asked)
		f.keepOneSeeder(asked)
	}
	if err := p.history(ctx, f); err != nil {
		return f, nil, err
	}
	f.resolve()
	f.copyToMove()
	if err := p.store.View(ctx, func(tx store.Reader) error { return p.holder(tx, f, o) }); err != nil {
		return f, nil, err
	}
	if d := run(registryChecks[3:], f); d != nil {
		return f, d, nil
	}
	if err := p.findOtherClient(ctx, f); err != nil {
		return f, nil, err
	}
	if detail = run(contentChecks, f); hasPlan(detail) {
		f.draft = draft(f)
		detail = cmp.Or(checkDefinitionSize(f, f.draft), detail)
	}
	return f, detail, nil
}

// asDetail turns a missing row into a detail of the job; nil for errors of the database.
func asDetail(err error) *pb.ErrorDetail {
	if fault.Is(err, fault.NotFound) {
		return failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "", fault.Message(err))
	}
	return nil
}

func notOfJob(err error) error {
	if asDetail(err) != nil {
		return nil
	}
	return err
}

// registryFacts reads what control knows by itself.
func (p *collector) registryFacts(tx store.Reader, f *Facts, o order) error {
	for _, side := range []struct {
		id   uuid.UUID
		into *Peer
	}{{o.request.Source, &f.Source}, {o.request.Target, &f.Target}} {
		peer, ok, err := selectPeer(tx, side.id, o.jobNo)
		if err != nil {
			return err
		}
		if !ok {
			return fault.New(fault.NotFound, "there is no daemon %s", side.id)
		}
		*side.into = peer
	}
	var err error
	if f.stagedBy, err = stagingMember(tx, f, o.request.ResourceID); err != nil {
		return err
	}
	if f.Operation == evict {
		if f.parentChangesOnly, err = selectChangesOnly(tx, o.request.Parent); err != nil {
			return err
		}
		f.ParentOpen, err = selectOpenAt(tx, o.request.Parent, f.Source.Ref.No)
		return err
	}
	if f.Operation != transfer {
		return nil
	}
	row, ok, err := route.ByID(tx, o.request.Route)
	if err != nil || !ok {
		return err
	}
	f.Route = &RouteFacts{Name: row.Name, Message: row.Message}
	if f.Route.Way, err = route.WayOf(tx, row); err != nil {
		return err
	}
	f.Route.Ready, f.Route.Why, err = p.o.Routes.Ready(tx, row.No)
	return err
}

// holder finds a job that holds a name which this one needs. A job that has its reservations already is not asked.
func (p *collector) holder(tx store.Reader, f *Facts, o order) (err error) {
	if o.jobNo != 0 {
		return nil
	}
	if c := f.compared; c != nil {
		e, ok, err := selectEviction(tx, f.Target.Ref.No, c.tree.Header.GetResource().GetResourceId())
		if err != nil {
			return err
		}
		shared := false // its purge is proven file by file, and neither a policy nor a plain transfer replaces those files
		if ok && e.Active && (f.OfPolicy || !f.Refresh) {
			if shared, err = job.SharesFolder(tx, e.no, f.Source.Ref.No, o.request.ResourceID); err != nil {
				return err
			}
		}
		if ok && !shared {
			f.Eviction = &e
		}
	}
	def := &pb.JobDefinition{Source: f.SourceTree.Header.GetResource(), Destination: f.Destination}
	if f.Destination != nil {
		def.Baseline = &pb.TargetBaseline{Group: f.members(), FilesystemProfile: f.profile()}
	}
	if f.Refresh && f.compared != nil {
		def.Tree = &pb.TreePlan{Refresh: &pb.Refresh{ResourceId: f.compared.tree.Header.GetResource().GetResourceId()}}
	}
	f.Holder, err = job.HolderOf(tx, o.request, def, f.Source.Ref.No, f.Target.Ref.No)
	return err
}

// contents fetches trees, resources and storage afresh, and resolves what the operator left open.
func (p *collector) contents(ctx context.Context, f *Facts, o order) (d *pb.ErrorDetail, err error) {
	if f.Resource, f.SourceTree, d, err = p.resource(ctx, &f.Source, o.request.ResourceID); d != nil || err != nil {
		return d, err
	}
	if f.SourceTree == nil {
		return checkSource(f), nil
	}
	if f.Mend != "" {
		return p.toMend(ctx, f, o)
	}
	if d := p.requested(f, o); d != nil {
		return d, nil
	}
	if d, err := p.storage(ctx, f, o); d != nil || err != nil {
		return d, err
	}
	if f.Operation == adopt {
		return nil, nil
	}
	// These jobs are about one place, whatever else the target has of the same content.
	if toPlace := f.Operation == transfer && f.byDigest() && (f.OfPolicy || f.Refresh); !toPlace {
		if d, err := p.target(ctx, f); d != nil || err != nil {
			return d, err
		}
	}
	if f.Operation == transfer {
		if d, err := p.occupant(ctx, f); d != nil || err != nil {
			return d, err
		}
		return p.groupAtTarget(ctx, f)
	}
	return nil, nil
}

func (p *collector) requested(f *Facts, o order) (d *pb.ErrorDetail) {
	named, patterns := o.request.Requested, o.patterns
	switch v := o.previewed; {
	case v == nil:
	case !v.Summary.ByIndex:
		named, patterns = nil, v.Summary.Patterns // chosen anew, and held against the preview by checkStated
	default:
		named = v.Draft.GetRequested()
	}
	f.Choice = Choice{ByIndex: named != nil, patterns: splitPatterns(patterns)}
	if f.Operation == evict && f.Choice.everything() && (!f.byDigest() || f.asInParent() && !f.parentChangesOnly && !f.OfPolicy) {
		named = f.Parent.GetRequested()
	}
	f.Requested, d = choose(f.SourceTree, named, patterns)
	if d == nil && f.Requested.Count() > uint64(len(f.SourceTree.Files)) {
		// Some index names no file. Said now: what follows looks at every index, and there may be billions.
		d = run(requestedCheck, f)
	}
	return d
}

// resource fetches the tree of a resource and then its summary; both are nil when the daemon does not have it. The tree
// comes first: content without a torrent has no identity, and so no summary, until the daemon has read it.
func (p *collector) resource(ctx context.Context, peer *Peer, id string) (*pb.ResourceSummary, *Tree, *pb.ErrorDetail, error) {
	tree, d, err := p.tree(ctx, peer, id)
	if d.GetCode() == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		return nil, nil, nil, err
	}
	if d != nil || err != nil {
		return nil, nil, d, err
	}
	res, d, err := p.ask(ctx, peer, inventory.ResourcesQuery(id))
	if d != nil || err != nil {
		return nil, nil, d, err
	}
	row, err := p.o.Inventory.Resource(ctx, peer.Ref.ID, id)
	if fault.Is(err, fault.NotFound) || err == nil && (row.Absent || row.FirstQuery < res.FirstQuery) {
		return nil, nil, nil, nil
	}
	return row.Summary, tree, nil, err
}

// storage fetches the roots and decides where the content goes.
func (p *collector) storage(ctx context.Context, f *Facts, o order) (d *pb.ErrorDetail, err error) {
	if f.Operation == evict {
		f.SourceStorage, d, err = p.roots(ctx, &f.Source)
		return d, err
	}
	if f.TargetStorage, d, err = p.roots(ctx, &f.Target); d != nil || err != nil {
		return d, err
	}
	if f.Operation == transfer {
		if f.SourceStorage, d, err = p.roots(ctx, &f.Source); d != nil || err != nil {
			return d, err
		}
	} else {
		f.SourceStorage = f.TargetStorage
	}
	asked := o.request.Destination
	if o.previewed != nil {
		asked = o.previewed.Draft.GetDestination()
	}
	f.Destination, d = destination(f, asked)
	return d, nil
}

func (p *collector) roots(ctx context.Context, peer *Peer) ([]*pb.StorageEntry, *pb.ErrorDetail, error) {
	if _, d, err := p.ask(ctx, peer, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE}); d != nil || err != nil {
		return nil, d, err
	}
	list, err := p.o.Inventory.Storage(ctx, peer.Ref.ID)
	out := make([]*pb.StorageEntry, 0, len(list))
	for _, s := range list {
		out = append(out, s.Entry)
	}
	return out, nil, err
}

// destination completes what the operator asked: the same directory as at the source, below the only content root.
func destination(f *Facts, asked *pb.Destination) (*pb.Destination, *pb.ErrorDetail) {
	d := &pb.Destination{RelativeDir: f.Resource.GetRelativeDir(), PreserveLayout: true}
	if f.Operation == adopt {
		d.ContentRootId, d.Category, d.Labels = f.Resource.GetContentRootId(), f.Resource.GetCategory(), f.Resource.GetLabels()
	}
	if asked != nil {
		root := cmp.Or(asked.GetContentRootId(), d.ContentRootId)
		d = proto.CloneOf(asked)
		d.ContentRootId = root
	}
	if f.Operation == adopt && (d.ContentRootId != f.Resource.GetContentRootId() || d.RelativeDir != f.Resource.GetRelativeDir()) {
		return d, failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "leave the destination out",
			fmt.Sprintf("an adoption leaves the content where it is: root %s, directory %s", f.Resource.GetContentRootId(), quote(f.Resource.GetRelativeDir())))
	}
	if d.ContentRootId != "" {
		return d, nil
	}
	var ids []string
	for _, e := range f.TargetStorage {
		if e.GetRootKind() == pb.RootKind_ROOT_KIND_CONTENT {
			ids = append(ids, e.GetRootId())
		}
	}
	if len(ids) != 1 {
		return d, failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "name the content root",
			fmt.Sprintf("daemon %s has %d content roots: %s", f.Target.Name, len(ids), strings.Join(ids, ", ")))
	}
	d.ContentRootId = ids[0]
	return d, nil
}

// revisions are what a preview is valid for; target is empty when the target has nothing of the content.
func (f *Facts) revisions() (source, target string) {
	if f.SourceTree != nil {
		source = f.SourceTree.Revision
	}
	if f.TargetTree != nil {
		target = f.TargetTree.Revision
	}
	return source, target
}
