package daemon

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// accepts reports whether the control of this connection knows a capability.
func (s *session) accepts(capability string) bool { return slices.Contains(s.accepted, capability) }

// makeStray describes a link as earlier releases did. Their control would take a tree for content, and might evict it.
func makeStray(m *pb.ResourceSummary) {
	id := m.GetResource().GetIdentity()
	id.TreeFingerprint = archive.StrayFingerprint(m.GetResource().GetResourceId())
	stray := &pb.ResourceSummary{Resource: m.GetResource(), ContentRootId: m.GetContentRootId(), BackendState: pb.BackendState_BACKEND_STATE_ERROR,
		Problem: archive.LinkProblem(m.GetContentRootId(), id.GetDisplayName())}
	proto.Reset(m)
	proto.Merge(m, stray)
}

// listable leaves out the resources that an older control must not learn of.
func (s *session) listable(all *backend.Listing) *backend.Listing {
	if s.accepts(archive.CapBesideTorrents) {
		return all
	}
	fewer := *all
	fewer.Resources = slices.DeleteFunc(slices.Clone(all.Resources), (*pb.ResourceSummary).GetHoldsTorrents)
	return &fewer
}

// fit takes out of a message what an older control would end the connection for.
func (s *session) fit(m proto.Message) {
	switch m := m.(type) {
	case *pb.FileEntry:
		m.Accepted = m.Accepted && s.accepts(archive.CapAccept)
		if !s.accepts(archive.CapAttributes) {
			m.OutsideChange = 0
		}
		if !s.accepts(archive.CapClasses) {
			m.ContentClass = 0
		}
		if m.GetMtime().GetSeconds() < archive.EarliestClock && !s.accepts(archive.CapAnyDate) {
			m.Mtime = nil
		}
		if !s.accepts(archive.CapTree) {
			m.Sha256, m.Ownership, m.LinkText, m.LinkGroup, m.Note = "", nil, "", 0, ""
			if m.Kind == pb.FileKind_FILE_KIND_SYMLINK {
				m.Mtime, m.LinkCount = nil, 0
			}
		}
	case *pb.ResourceSummary:
		if archive.IsLink(m) && !s.accepts(archive.CapBare) {
			makeStray(m)
		}
		if !s.accepts(archive.CapAttributes) {
			m.AttributesRevision = ""
		}
		m.HoldsTorrents = m.HoldsTorrents && s.accepts(archive.CapBesideTorrents)
		if !s.accepts(archive.CapWholeDirectory) {
			m.LinksRevision = ""
		}
		if !s.accepts(archive.CapMounts) {
			m.Mounts = nil
		}
		if !s.accepts(archive.CapTrace) {
			m.Footprint = nil
		}
		if m.GetAddedAt().GetSeconds() < archive.EarliestClock && !s.accepts(archive.CapAnyDate) {
			m.AddedAt = nil
		}
		if !s.accepts(archive.CapTree) {
			m.UncarriedCount, m.NotedCount, m.Problem = 0, 0, ""
		}
		if !s.accepts(archive.CapTorrentState) {
			m.ShareLimits, m.Stopped, m.Seeding = nil, false, nil
		}
		if !s.accepts(archive.CapLimitAction) {
			m.ShareLimits = backend.LimitsOf(m.ShareLimits).Numbers().Message()
		}
		if !s.accepts(archive.CapGroups) {
			m.GroupMembers = nil
		}
		if !s.accepts(archive.CapReadState) {
			m.ReadState, m.ChangedPath, m.ChangeId, m.NewestMtime = 0, "", 0, nil
		}
		if !s.accepts(archive.CapTorrentDetails) {
			m.Trackers, m.Privacy, m.Selection, m.Unfinished = nil, 0, nil, false
		}
	case *pb.CopyReport:
		if !s.accepts(archive.CapScrubVersions) {
			m.CorruptVersionCount, m.CorruptVersion = 0, ""
		}
		if !s.accepts(archive.CapRepairInPlace) {
			for _, f := range m.Findings {
				f.Links, f.Writable = nil, false
			}
		}
		if !s.accepts(archive.CapReadState) {
			m.SettledChangeId = 0
			for _, f := range m.Findings {
				f.FoundState, f.FoundSha256 = "", ""
			}
		}
	case *pb.StorageEntry:
		if !s.accepts(archive.CapNotes) {
			m.CannotStart = ""
		}
		if !s.accepts(archive.CapRootMark) {
			m.RootMark = ""
		}
		if !s.accepts(archive.CapWholeDirectory) {
			m.Directory = nil
		}
		if !s.accepts(archive.CapRootPath) {
			m.Path = ""
		}
		if !s.accepts(archive.CapTree) {
			m.Publishing = nil
		}
		if m.Publishing != nil && !s.accepts(archive.CapTimeRange) {
			m.Publishing.FirstMtime, m.Publishing.LastMtime = nil, nil
		}
		if !s.accepts(archive.CapTorrentState) {
			m.Backend = nil
		}
		if m.Backend != nil && !s.accepts(archive.CapLimitAction) {
			m.Backend.LimitAction, m.Backend.LimitMode = false, false
		}
		if m.Backend != nil && !s.accepts(archive.CapLimitDeletion) {
			m.Backend.DeletingCategories, m.Backend.KeepingCategories = nil, nil
		}
	case *pb.ContentTree:
		if m != nil && !s.accepts(archive.CapFolders) {
			m.EntriesSha256 = ""
		}
		if m != nil && !s.accepts(archive.CapAttributes) {
			m.AttributesUnknownBefore, m.AttributesRevision, m.RecordedSince = nil, "", nil
		}
		if m != nil && !s.accepts(archive.CapDisks) {
			m.Disks = nil
		}
		if m != nil && !s.accepts(archive.CapGroups) {
			m.Group = nil
		}
		if m != nil && !s.accepts(archive.CapLimitDeletion) {
			m.DeletedAtLimit = false
		}
		if m != nil && !s.accepts(archive.CapNotes) {
			m.FilesBeside, m.FilesBesideCount, m.TouchedLast = nil, 0, ""
		}
		if m != nil && !s.accepts(archive.CapTree) {
			m.ShapeRevision = ""
		}
	}
}
