package work

import (
	"context"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/pathrule"
)

// describe begins the manifest.
func (s *staging) describe(ctx context.Context) error {
	def := s.job.Definition
	requested := requestedSet(s.job)
	present := indices(def.GetBaseline().GetPresent())
	about, err := s.w.o.Backend.Describe(ctx)
	if err != nil {
		return err
	}
	s.manifest = &pb.TransferManifest{Format: 1, JobId: s.job.ID.String(), Attempt: s.t.Execute.GetStepAttempt(), DefinitionSha256: s.job.Digest,
		Source: &pb.EndpointIdentity{ClientId: def.GetSource().GetClientId(), Resource: def.GetSource(),
			ContentRevision: def.GetSourceContentRevision(), BackendKind: about.Kind},
		Target:  &pb.EndpointIdentity{ClientId: def.GetTargetClientId(), ContentRevision: def.GetBaseline().GetTargetContentRevision()},
		Route:   &pb.RouteIdentity{RouteId: def.GetRouteId(), Kind: s.job.Route.GetKind()},
		Torrent: s.tree.Header.GetTorrent(), Requested: def.GetRequested(), Baseline: def.GetBaseline(),
		Delta: requested.Minus(present).Message(), CreatedAt: timestamppb.New(s.w.o.Clock.Now()), Fingerprints: &pb.ManifestFingerprints{}}
	delta := requested.Minus(present)
	var total, data uint64
	s.place = map[uint32]int{}
	for i := range s.tree.Files.Len() {
		f := s.tree.Files.Entry(i)
		if !requested.Contains(f.GetIndex()) {
			continue
		}
		m := &pb.ManifestFile{Index: f.GetIndex(), Path: f.GetPath(), Kind: f.GetKind(), LogicalBytes: f.GetLogicalBytes(), Mtime: f.GetMtime(),
			Executable: f.GetExecutable(), SymlinkTarget: f.GetSymlinkTarget(), Action: pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET}
		if neverMade(f) {
			m.Mtime = s.oldest()
		}
		if def.GetTree() != nil {
			if m.Ownership, err = s.ownership(f, s.tree.Files.DiskPath(i)); err != nil {
				return err
			}
			if s.manifest.Torrent == nil {
				m.LinkText, m.LinkGroup = f.GetLinkText(), f.GetLinkGroup()
			}
		}
		if delta.Contains(f.GetIndex()) {
			m.Action = pb.DeltaAction_DELTA_ACTION_TRANSFER
			if f.GetKind() == pb.FileKind_FILE_KIND_REGULAR {
				m.Payload = layout.PayloadName(f.GetIndex())
			}
		}
		s.manifest.Files, s.place[f.GetIndex()] = append(s.manifest.Files, m), i
		total += f.GetLogicalBytes()
		data += dataOf(f)
	}
	s.groupLinks()
	s.meter = newMeter(s.t, len(s.manifest.Files), total, data)
	s.manifest.Directories, err = s.directories()
	return err
}

// oldest is the date for a file that has none: a new one would make Transmission 4 read all of the torrent.
func (s *staging) oldest() *timestamppb.Timestamp {
	if s.date == nil {
		s.date = s.manifest.GetCreatedAt()
		for i := range s.tree.Files.Len() {
			if t := s.tree.Files.Entry(i).GetMtime(); t != nil && t.AsTime().Before(s.date.AsTime()) {
				s.date = t
			}
		}
	}
	return s.date
}

// groupLinks leaves one payload to each link group, and none to a group of which the target has a member.
func (s *staging) groupLinks() {
	s.firsts = map[uint32]*pb.ManifestFile{}
	for _, f := range s.manifest.Files {
		switch first := s.firsts[f.GetLinkGroup()]; {
		case f.GetLinkGroup() == 0:
		case first == nil:
			s.firsts[f.GetLinkGroup()] = f
		case f.GetAction() == pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET:
			first.Payload, f.Ownership = "", first.Ownership
		default:
			f.Payload, f.Ownership = "", first.Ownership
		}
	}
}

// directories lists those above the files of the job, or all. Of the ones that no file needs, the preview has named those
// that the target cannot hold, and they are left out.
func (s *staging) directories() (list []*pb.ManifestDirectory, err error) {
	plan, profile := s.job.Definition.GetTree(), s.job.Definition.GetBaseline().GetFilesystemProfile()
	if plan == nil || s.tree.Others == nil {
		return nil, nil
	}
	needed, taken := map[string]bool{}, map[string]bool{}
	for _, f := range s.manifest.Files {
		if profile != nil {
			taken[pathrule.Fold(f.GetPath(), profile)] = true
		}
		for d := path.Dir(f.GetPath()); d != "." && !needed[d]; d = path.Dir(d) {
			needed[d] = true
		}
	}
	fits := func(dir string) bool {
		return profile == nil || pathrule.CheckTarget(dir, 0, profile) == nil && !taken[pathrule.Fold(dir, profile)]
	}
	ignored := indices(plan.GetIgnoredDirectories())
	listed := map[string]bool{".": true}
	for i := range s.tree.Others.Len() {
		d := s.tree.Others.Entry(i)
		if d.GetKind() != pb.FileKind_FILE_KIND_DIRECTORY || d.GetOwnership() == nil || !listed[path.Dir(d.GetPath())] {
			continue
		}
		if needed[d.GetPath()] || plan.GetAllDirectories() && fits(d.GetPath()) && !ignored.Contains(d.GetIndex()) {
			listed[d.GetPath()] = true
			o, err := s.ownership(d, s.tree.Others.DiskPath(i))
			if err != nil {
				return nil, err
			}
			list = append(list, &pb.ManifestDirectory{Path: d.GetPath(), Ownership: o, Mtime: d.GetMtime()})
		}
	}
	slices.SortFunc(list, func(a, b *pb.ManifestDirectory) int { return strings.Compare(a.GetPath(), b.GetPath()) })
	return list, nil
}

// finish fills in what is computed over all files.
func (s *staging) finish() {
	totals := &pb.ManifestTotals{}
	for _, f := range s.manifest.Files {
		totals.Files++
		totals.LogicalBytes += f.GetLogicalBytes()
		if f.GetPayload() != "" {
			totals.PayloadFiles++
			totals.PayloadLogicalBytes += f.GetLogicalBytes()
			totals.PayloadAllocatedBytes += f.GetAllocatedBytes()
		}
	}
	s.manifest.Totals = totals
	s.manifest.Fingerprints.TreeSha256 = layout.TreeFingerprint(s.manifest.Files)
}
