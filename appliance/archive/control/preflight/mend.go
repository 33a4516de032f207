package preflight

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/term"
	"signalbox/store"
)

// reports reads what scrubs have found of the source's resource and of what stands for it at the target.
func (p *collector) reports(ctx context.Context, f *Facts) error {
	return p.store.View(ctx, func(tx store.Reader) (err error) {
		if f.SourceReport, err = known.Report(tx, f.Source.Ref.No, f.Resource.GetResource().GetResourceId()); err != nil || f.Mend != "" {
			return err
		}
		f.TargetReport, err = known.Report(tx, f.Target.Ref.No, f.TargetResource.GetResource().GetResourceId())
		return err
	})
}

// rottenAt refuses a copy with rotten files as the proof for a purge.
func (p *Preflight) rottenAt(ctx context.Context, peer *Peer, resourceID string) (*pb.ErrorDetail, error) {
	r, err := p.report(ctx, peer, resourceID)
	return rotten(peer, r, ""), err
}

func (p *Preflight) report(ctx context.Context, peer *Peer, resourceID string) (*pb.CopyReport, error) {
	return store.Get(ctx, p.store, func(tx store.Reader) (*pb.CopyReport, error) { return known.Report(tx, peer.Ref.No, resourceID) })
}

func rotten(p *Peer, r *pb.CopyReport, next string) *pb.ErrorDetail {
	if r.GetRottenCount() == 0 {
		return nil
	}
	if list := archive.RottenFiles(r); len(list) > 0 {
		return rottenFile(p, list[0], next)
	}
	return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, next, fmt.Sprintf("a scrub found corrupt files at daemon %s",
		p.Name), "daemon", p.Name)
}

func rottenFile(p *Peer, r *pb.FileFinding, next string) *pb.ErrorDetail {
	return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, next, fmt.Sprintf("a scrub found file %s corrupt at daemon %s",
		quote(known.FileName(r)), p.Name),
		"path", r.GetPath(), "daemon", p.Name)
}

// checkRot keeps a rotten copy from being the one that stays, and rotten bytes from spreading.
func checkRot(f *Facts) *pb.ErrorDetail {
	const next = "repair it first " + term.Repair
	if f.Operation == evict {
		return rotten(&f.Target, f.TargetReport, next)
	}
	if f.Operation != transfer || f.SourceReport.GetRottenCount() == 0 {
		return nil
	}
	named := archive.RottenFiles(f.SourceReport)
	if len(named) < int(f.SourceReport.GetRottenCount()) {
		return rotten(&f.Source, f.SourceReport, next)
	}
	at := f.SourceTree.byPath()
	for _, r := range named {
		switch s := at.get(r.GetPath()); {
		case s == nil || !f.Requested.Contains(s.Index):
		case f.Mend == "" && f.SourceTree.plain():
			return rottenFile(&f.Source, r, next+", accept it as an edit "+term.Accept+", or leave the file out")
		case f.Mend == "":
			return rottenFile(&f.Source, r, next+", or leave the file out")
		case !f.repairsDespite(r, s):
			return rottenFile(&f.Source, r, "repair that copy first "+term.Repair+", or repair from another")
		}
	}
	return nil
}

// fromCorruptTorrent reports a repair whose source is corrupt too, which leaves the proof to the torrent's pieces.
func (f *Facts) fromCorruptTorrent() bool {
	return f.Mend != "" && !f.SourceTree.plain() && f.SourceReport.GetRottenCount() > 0
}

// repairsDespite reports whether a repair can go on although the source has this finding. A file that the target keeps is not
// sent. One that was only found in a bad piece may be sound, and the target's digest decides that before anything is replaced.
func (f *Facts) repairsDespite(r *pb.FileFinding, s *File) bool {
	if !f.fromCorruptTorrent() || r.GetKind() != pb.FindingKind_FINDING_KIND_ROTTEN { // STAGE reads every requested file
		return false
	}
	return f.compared.present.Contains(s.Index) || r.GetSha256() == "" &&
		slices.ContainsFunc(f.mends(), func(m *pb.FileFinding) bool { return m.GetPath() == s.Path && m.GetSha256() != "" })
}

// mends are the rotten files that the job replaces; none for a job that is no mend.
func (f *Facts) mends() []*pb.FileFinding {
	if f.Mend == "" {
		return nil
	}
	return archive.RottenFiles(f.TargetReport)
}

// mendsToSend leaves out what only reports carry, which would only make the definition longer.
func (f *Facts) mendsToSend() (list []*pb.FileFinding) {
	for _, r := range f.mends() {
		r = proto.CloneOf(r)
		r.Links, r.Writable = nil, false
		list = append(list, r)
	}
	return list
}

// toMend fetches the rotten copy, which decides the files and the destination. Of a plain tree only the rotten files are
// requested, so that what its owner has changed stays. A torrent is requested as it is selected: pieces span its files.
func (p *collector) toMend(ctx context.Context, f *Facts, o order) (d *pb.ErrorDetail, err error) {
	if f.TargetResource, f.TargetTree, d, err = p.resource(ctx, &f.Target, f.Mend); d != nil || err != nil {
		return d, err
	}
	if f.TargetTree == nil {
		return failure(pb.ErrorCode_ERROR_CODE_NOT_FOUND, "copy it again", fmt.Sprintf("daemon %s no longer has the copy", f.Target.Name)), nil
	}
	if f.TargetReport, err = p.report(ctx, &f.Target, f.Mend); err != nil {
		return nil, err
	}
	if len(f.mends()) == 0 {
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, "", fmt.Sprintf("no file is known to be corrupt at daemon %s",
			f.Target.Name)), nil
	}
	var indices []uint32
	source, there := f.SourceTree.byPath(), f.TargetTree.byPath()
	for _, r := range f.mends() {
		s := source.get(r.GetPath())
		if s == nil || s.Kind != kindRegular || f.SourceTree.plain() != f.TargetTree.plain() ||
			f.SourceTree.plain() && hex.EncodeToString(s.SHA256[:]) != r.GetSha256() {
			return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, "repair from another copy",
				fmt.Sprintf("daemon %s does not have %s as it was at daemon %s", f.Source.Name, quote(r.GetPath()), f.Target.Name), "path", r.GetPath()), nil
		}
		if f.TargetTree.plain() && editedSince(f.TargetReport, s, there.get(r.GetPath())) {
			return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "scrub the copy again first "+term.Scrub,
				fmt.Sprintf("%s was changed at daemon %s after it was found corrupt",
					quote(r.GetPath()), f.Target.Name), "path", r.GetPath()), nil
		}
		indices = append(indices, s.Index)
	}
	for i := 0; !f.TargetTree.plain() && i < len(f.TargetTree.Files); i++ {
		if t := &f.TargetTree.Files[i]; t.Selected {
			indices = append(indices, t.Index)
		}
	}
	f.Choice, f.Requested = Choice{ByIndex: true}, archive.Indices(indices...)
	r := f.TargetResource
	o.request.Destination = &pb.Destination{ContentRootId: r.GetContentRootId(), RelativeDir: r.GetRelativeDir(), Category: r.GetCategory(),
		Labels: r.GetLabels(), ShareLimits: r.GetShareLimits(), Stopped: r.GetStopped(), PreserveLayout: true}
	return p.storage(ctx, f, o)
}

// editedSince reports a rotten file in whose place its owner has put another. Rot changes neither size nor time.
func editedSince(r *pb.CopyReport, good, rotten *File) bool {
	if rotten == nil || rotten.Kind != kindRegular {
		return false
	}
	return rotten.Logical != good.Logical || r.GetEndedAt() != nil && rotten.Mtime != good.Mtime && rotten.Mtime > r.GetEndedAt().AsTime().UnixMicro()
}

// mendComparison retires the rotten files, whatever digests the target remembers of them.
func (f *Facts) mendComparison() *comparison {
	c := &comparison{tree: f.TargetTree, at: f.TargetTree.byPath(), again: map[uint32]string{}}
	bad := map[string]bool{}
	var present, retired []uint32
	for _, r := range f.mends() {
		bad[r.GetPath()] = true
	}
	for s := range f.requestedFiles {
		switch t := c.at.get(s.Path); {
		case t == nil:
		case bad[s.Path] && (t.Kind == kindUncarried || t.Present == pb.DiskPresence_DISK_PRESENCE_FINAL_NAME):
			retired, c.again[s.Index] = append(retired, t.Index), "it is corrupt"
		case t.Present == pb.DiskPresence_DISK_PRESENCE_FINAL_NAME && t.Disk == s.Disk:
			present = append(present, s.Index) // also one that only shares a piece with a rotten file; VERIFY proves it
		}
	}
	c.present, c.retired = archive.Indices(present...), archive.Indices(retired...)
	f.planLinks(c)
	return c
}

func checkMend(f *Facts) *pb.ErrorDetail {
	if !f.SourceTree.plain() && !archive.IdentityMatch(f.SourceTree.Header.GetResource().GetIdentity(), f.TargetTree.Header.GetResource().GetIdentity()) {
		return failure(pb.ErrorCode_ERROR_CODE_RESOURCE_CONFLICT, "repair from a copy of the same torrent",
			fmt.Sprintf("daemons %s and %s have different torrents", f.Source.Name, f.Target.Name))
	}
	return checkRetired(f)
}
