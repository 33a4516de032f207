package preflight

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
	"signalbox/store"
)

// GroupMember is another torrent of the source that has some of a job's files.
type GroupMember struct {
	ResourceID  string `json:"resource_id"`
	Name        string `json:"name"`
	SharedBytes uint64 `json:"shared_bytes"`
}

// groupFacts are what is known of the torrents that share files with the job's.
type groupFacts struct {
	stagedBy string // see stagingMember
	otherClientFacts

	heldBy   []*pb.GroupMember // torrents of the target, with the files that the job takes from each
	held     archive.IndexSet  // all those files
	toLink   archive.IndexSet  // those of them that lack their final name
	atTarget []string          // IDs of the members that the target has
}

// members are the torrents that share files with the source now.
func (f *Facts) members() []*pb.GroupMember { return f.SourceTree.Header.GetGroup().GetMembers() }

// releasedGroup is the group that an eviction may leave; nil if it may leave none.
func (f *Facts) releasedGroup() *pb.FileGroup {
	h, root := f.SourceTree.Header, f.sourceRoot()
	if len(h.GetSharedWith()) > 0 && !root.GetProfile().GetSupportsHardlink() {
		return nil
	}
	return h.GetGroup()
}

// checkShared refuses an eviction that would take files from a resource which stays.
func checkShared(f *Facts) *pb.ErrorDetail {
	others, next := f.SourceTree.Header.GetSharedWith(), "remove the other entry first"
	switch g := f.releasedGroup(); {
	case g != nil:
		others = g.GetOutsiders()
	case len(f.members()) == 0:
	default:
		next += ": the trash needs hard links to keep both, and this file system has none"
	}
	if len(others) == 0 {
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, next,
		fmt.Sprintf("resource %s of daemon %s uses the same files", quote(others[0]), f.Source.Name), "resource_id", others[0])
}

// stagingMember names a member's transfer whose hard links may still be in the outbox of a source that is to be evicted.
func stagingMember(tx store.Reader, f *Facts, resourceID string) (string, error) {
	if f.Operation != evict && !f.EvictAfter {
		return "", nil
	}
	jobs, err := selectGroupTransfers(tx, f.Target.Ref.No, resourceID)
	for _, j := range jobs {
		if open, err := selectOpenAt(tx, j.id, f.Source.Ref.No); err != nil || open {
			return j.id.String(), err
		}
	}
	return "", err
}

// formerMembers are the torrents that had this one in their group when they were copied to the target. They may have left the
// source since.
func formerMembers(tx store.Reader, targetNo int64, resourceID string) (members []*pb.GroupMember, err error) {
	jobs, err := selectGroupTransfers(tx, targetNo, resourceID)
	for _, j := range jobs {
		theirs := j.def.GetSource()
		m := &pb.GroupMember{ResourceId: theirs.GetResourceId(), Name: theirs.GetIdentity().GetDisplayName()}
		for _, run := range archive.FindMember(j.def.GetBaseline().GetGroup(), resourceID).GetFiles() {
			m.Files = append(m.Files, &pb.SharedFiles{First: run.GetMemberFirst(), MemberFirst: run.GetFirst(), Count: run.GetCount()})
		}
		members = append(members, m)
	}
	return members, err
}

// groupAtTarget finds the requested files that members have at the target already. The target compares their digests.
func (p *collector) groupAtTarget(ctx context.Context, f *Facts) (*pb.ErrorDetail, error) {
	if f.TargetTree != nil && !f.extends() {
		return nil, nil
	}
	// Read after the source's tree, so that a member which leaves meanwhile is in one of the two.
	var former, members []*pb.GroupMember
	if err := p.store.View(ctx, func(tx store.Reader) (err error) {
		former, err = formerMembers(tx, f.Target.Ref.No, f.SourceTree.Header.GetResource().GetResourceId())
		return err
	}); err != nil {
		return nil, err
	}
	var ids []string
	for _, m := range slices.Concat(f.members(), former) {
		if !slices.Contains(ids, m.GetResourceId()) && len(ids) < archive.MaxGroupMembers {
			members, ids = append(members, m), append(ids, m.GetResourceId())
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	res, d, err := p.ask(ctx, &f.Target, inventory.ResourcesQuery(ids...))
	if d != nil || err != nil {
		return d, err
	}
	for _, m := range members {
		row, err := p.o.Inventory.Resource(ctx, f.Target.Ref.ID, m.GetResourceId())
		if fault.Is(err, fault.NotFound) || err == nil && (row.Absent || row.FirstQuery < res.FirstQuery) {
			continue
		}
		if err != nil {
			return nil, err
		}
		f.atTarget = append(f.atTarget, m.GetResourceId())
		corrupt, err := p.rottenAt(ctx, &f.Target, m.GetResourceId())
		if err != nil {
			return nil, err
		}
		if corrupt != nil || f.sharedFiles(m).Minus(f.held).Empty() {
			continue
		}
		tree, d, err := p.tree(ctx, &f.Target, m.GetResourceId())
		if err != nil || d.GetRetryable() {
			return d, err
		}
		if d == nil {
			f.takeFrom(m, row.Summary, tree)
		}
	}
	return nil, nil
}

// sharedFiles are the requested files that a member has too.
func (f *Facts) sharedFiles(m *pb.GroupMember) archive.IndexSet {
	var list []uint32
	for index := range archive.Shared(m) {
		if f.Requested.Contains(index) {
			list = append(list, index)
		}
	}
	return archive.Indices(list...)
}

// takeFrom notes the files that a member's copy at the target has complete, and that need no second copy there.
func (f *Facts) takeFrom(m *pb.GroupMember, at *pb.ResourceSummary, tree *Tree) {
	links := f.profile().GetSupportsHardlink() && sameFilesystem(root(f.TargetStorage, at.GetContentRootId()), f.contentRoot()) &&
		slices.Contains(f.Policies.GetMaterializeMethods(), pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK)
	adopts := f.Policies.GetConflictPolicy() == pb.ConflictPolicy_CONFLICT_POLICY_ADOPT_IDENTICAL
	giver := &pb.GroupMember{ResourceId: m.GetResourceId(), Name: m.GetName()}
	var held, toLink []uint32
	present := f.present()
	for index, theirs := range archive.Shared(m) {
		s, ok := f.SourceTree.find(index)
		t, there := tree.find(theirs)
		if !ok || !there || !f.Requested.Contains(index) || present.Contains(index) || s.Kind != kindRegular || t.Kind != kindRegular ||
			t.Logical != s.Logical || !t.complete() || t.Present != pb.DiskPresence_DISK_PRESENCE_FINAL_NAME || len(giver.Files) == valid.MaxSharedRuns {
			continue
		}
		inPlace := at.GetContentRootId() == f.Destination.GetContentRootId() && path.Join(at.GetRelativeDir(), t.Path) == f.destinationPath(s.Path)
		if inPlace && !adopts || !inPlace && !links {
			continue
		}
		if held = append(held, index); !inPlace {
			toLink = append(toLink, index)
		}
		archive.AddShared(giver, index, theirs)
	}
	if len(held) > 0 {
		f.heldBy, f.held, f.toLink = append(f.heldBy, giver), f.held.Union(archive.Indices(held...)), f.toLink.Union(archive.Indices(toLink...))
	}
}

// describeGroup lists the members in a preview, also in one that has failed.
func (p *Preview) describeGroup(f *Facts) {
	if f.SourceTree == nil {
		return
	}
	p.Summary.Group, p.shared, p.sizes = nil, map[string]archive.IndexSet{}, map[uint32]uint64{}
	for _, m := range f.members() {
		member, files := GroupMember{ResourceID: m.GetResourceId(), Name: m.GetName()}, f.sharedFiles(m)
		for index := range files.All() {
			if s, ok := f.SourceTree.find(index); ok {
				member.SharedBytes += s.Logical
				p.sizes[index] = s.Logical
			}
		}
		p.Summary.Group = append(p.Summary.Group, member)
		if f.profile().GetSupportsHardlink() {
			p.shared[member.ResourceID] = files.Minus(f.held)
		}
	}
}

// SavedAfter is how many of its bytes a transfer need not carry once the chosen members have arrived. Only a result of Try knows.
func (p *Preview) SavedAfter(chosen func(resourceID string) bool) (bytes uint64) {
	var files archive.IndexSet
	for id, shared := range p.shared {
		if chosen(id) {
			files = files.Union(shared)
		}
	}
	for index := range files.All() {
		bytes += p.sizes[index]
	}
	return bytes
}

// groupWarning names the members, and says what the job does about them.
func (f *Facts) groupWarning() (out term.Sentences) {
	count := int(f.SourceTree.Header.GetGroup().GetMemberCount())
	if count == 0 || f.Operation == adopt || f.Mend != "" {
		return nil
	}
	var names []string
	for _, m := range f.members() {
		names = append(names, fmt.Sprintf("%s [%.8s]", m.GetName(), strings.TrimPrefix(m.GetResourceId(), "torrent:")))
	}
	then := f.sharedBytesAtTarget()
	if f.Operation == evict || f.EvictAfter {
		then = "a shared file leaves daemon " + f.Source.Name + " with the last of them"
	}
	out.Addf(term.CodeGroup, "shares files with %s; %s, and a batch takes the whole group: %s", human.Count(count, "other torrent"), then, some(names, count))
	return out
}

// sharedBytesAtTarget says how often the target stores the bytes that members share. Which disk of a pool gets a file is known only
// when the job runs.
func (f *Facts) sharedBytesAtTarget() string {
	switch {
	case !f.profile().GetSupportsHardlink():
		return "daemon " + f.Target.Name + " cannot link them, so bytes under different names are stored twice"
	case f.Target.Has(archive.CapSplitPool):
		return "the shared bytes may be stored twice unless the mergerfs pool of daemon " + f.Target.Name + " is mounted with ignorepponrename=true"
	}
	return "the shared bytes are stored once"
}
