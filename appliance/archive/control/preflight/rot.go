package preflight

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/term"
	"signalbox/store"
)

// checkSilentChanges refuses to update a copy from files that have its size and mtime but other bytes, unless the copy is known to be
// the side that changed. It needs no record at the source, whose daemon may have lost its database (archive 11.6).
func (p *collector) checkSilentChanges(ctx context.Context, f *Facts) (*pb.ErrorDetail, error) {
	if f.compared == nil || f.Mend != "" || f.AsOf || !f.Refresh && !f.AddOnly || len(f.silentChanges(nil)) == 0 {
		return nil, nil
	}
	if checkSource(f) != nil || checkRot(f) != nil || f.Refresh && checkRefresh(f) != nil {
		return nil, nil // the job is refused anyway, for a reason that comes first
	}
	source, target := f.SourceTree.Header.GetResource(), f.compared.tree.Header.GetResource()
	var report *pb.CopyReport
	var copiesBack, filled bool
	if err := p.store.View(ctx, func(tx store.Reader) (err error) {
		if report, err = known.Report(tx, f.Target.Ref.No, target.GetResourceId()); err != nil {
			return err
		}
		filled, err = known.FilledFrom(tx, f.Source.Ref.No, f.Target.Ref.No, target.GetResourceId())
		if err != nil {
			return err
		}
		copiesBack, err = known.CopiedFrom(tx, f.Source.Ref.No, source, f.Target.Ref.No, target.GetResourceId())
		return err
	}); err != nil {
		return nil, err
	}
	recorded, files := report.GetResource().GetIdentity(), f.silentChanges(report)
	if len(files) == 0 || copiesBack || archive.IdentityMatch(recorded, source.GetIdentity()) {
		return nil, nil
	}
	var err error
	next := "repair the source " + term.Repair + ", or accept its version " + term.Accept
	switch {
	case report != nil && !archive.IdentityMatch(recorded, target.GetIdentity()):
		next = "the copy has changed too and is being scrubbed; repair it if it is corrupt " + term.Repair + ", then try again"
		err = p.o.Suspect(ctx, f.Target.Ref, target.GetResourceId(), nil)
	case !filled: // a copy that rsync has made may have been corrupt for years
		next = "no checksum says which is right, so open both: if the source's is, delete the file at the copy; if not, restore it from the copy"
	default:
		err = p.o.Suspect(ctx, f.Source.Ref, source.GetResourceId(), files)
	}
	var names []string
	for _, file := range files[:min(len(files), 3)] {
		names = append(names, file.GetPath())
	}
	return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, next, fmt.Sprintf("the copy at daemon %s is kept: daemon %s has other bytes under "+
		"the same size and mtime, as after bit rot or a tag editor, in %s", f.Target.Name, f.Source.Name, some(names, len(files))),
		"path", names[0], "daemon", f.Source.Name, "check", "6"), err
}

// silentChanges lists the source's files that differ from the copy's only in their bytes. It leaves out those that a user has
// accepted, and those that are what the copy's report says a corrupt file should be.
func (f *Facts) silentChanges(ofCopy *pb.CopyReport) (list []*pb.FileFinding) {
	wanted := map[string]string{}
	for _, r := range archive.RottenFiles(ofCopy) {
		wanted[r.GetPath()] = r.GetSha256()
	}
	c := f.compared
	for i := range f.SourceTree.Files {
		s := &f.SourceTree.Files[i]
		t := c.at.get(s.Path)
		if t == nil || sameContent(s, t) || f.Refresh && !f.takes(s) || f.ignores(s) {
			continue
		}
		clues := c.clues(s)
		clues.InUse = func() bool { return strings.HasSuffix(s.Path, folder.SHM) && databaseOf(s, c.at) != nil }
		found := hex.EncodeToString(s.SHA256[:])
		if folder.Judge(t.version(), s.version(), clues) == folder.Corrupt && wanted[s.Path] != found {
			list = append(list, &pb.FileFinding{Path: s.Path, Kind: pb.FindingKind_FINDING_KIND_ROTTEN, Sha256: hex.EncodeToString(t.SHA256[:]),
				FoundSha256: found})
		}
	}
	return list
}
