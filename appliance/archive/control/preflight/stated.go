package preflight

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// planDigest covers what a preview states beyond the two content revisions.
func planDigest(f *Facts) string {
	h := sha256.New()
	there, retired := f.TargetTree, archive.IndexSet{}
	if c := f.compared; c != nil {
		there, retired = c.tree, c.retired
	}
	if there != nil {
		fmt.Fprintln(h, there.Revision, there.Header.GetShapeRevision())
	}
	// What a member holds is left out: it may arrive while the job waits for its turn.
	for _, set := range []archive.IndexSet{f.Requested, f.directories, f.present().Minus(f.held), retired} {
		for _, r := range set.Message().GetRanges() {
			fmt.Fprintln(h, r.GetFirst(), r.GetLast())
		}
		fmt.Fprintln(h)
	}
	for _, r := range f.mends() {
		if r.GetFoundState() != "" { // a scrub after the preview may have found another version
			fmt.Fprintln(h, cmp.Or(r.GetFoundSha256(), r.GetFoundState()))
		}
	}
	if c := f.compared; c != nil && !c.inPlace.Empty() {
		fmt.Fprintln(h, "in place", slices.Collect(c.inPlace.All()))
	}
	if f.Operation == transfer {
		fmt.Fprintln(h, f.linked().Empty() || f.profile().GetSupportsHardlink())
		for s := range f.taken {
			if o, _ := f.published(s); o != s.Ownership {
				fmt.Fprintln(h, s.Index, o.Mode, o.UID, o.GID)
			}
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

// checkStated makes sure that a job does what its preview stated.
func checkStated(f *Facts) *pb.ErrorDetail {
	if !f.Previewed {
		return nil
	}
	if found := f.SourceTree.Header.GetShapeRevision(); found != f.PreviewedShape {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "make a new preview",
			fmt.Sprintf("directories, links, modes, owners or unsupported files have changed at daemon %s since the preview", f.Source.Name),
			"expected", f.PreviewedShape, "found", found)
	}
	if f.Operation == transfer {
		if d := checkRoot(f); d != nil {
			return d // a disk that is away is waited for
		}
	}
	if found := planDigest(f); found != f.PreviewedPlan {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, "make a new preview",
			fmt.Sprintf("what daemon %s has of the content, or how it publishes files, has changed since the preview", f.Target.Name),
			"expected", f.PreviewedPlan, "found", found)
	}
	return nil
}
