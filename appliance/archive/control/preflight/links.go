package preflight

import (
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// whyNotInPlace is why a repair leaves the inode of a corrupt file alone, and with it the file's hard links; "" if it does not.
func (f *Facts) whyNotInPlace(r *pb.FileFinding, good, corrupt *File) string {
	// The margin covers file systems whose clocks are coarse.
	soundAt := f.TargetReport.GetReadAt().AsTime().Add(-2 * time.Second).UnixMicro()
	switch {
	case r.GetKind() != pb.FindingKind_FINDING_KIND_ROTTEN || corrupt.Kind != kindRegular:
		return "the disk cannot read the file"
	case !f.TargetTree.plain() && corrupt.Mtime != good.Mtime && corrupt.Mtime > soundAt:
		return "the file's mtime suggests an edit"
	case !r.GetWritable():
		return "at the last scrub the daemon did not own the file or could not write to it"
	}
	return ""
}

// planLinks decides which retired files are repaired in place, and words what becomes of their hard links.
func (f *Facts) planLinks(c *comparison) {
	type links struct {
		names []string
		count int
	}
	var inPlace []uint32
	var reasons []string
	byReason, source := map[string]links{}, f.SourceTree.byPath()
	for _, r := range f.mends() {
		t := c.at.get(r.GetPath())
		if t == nil || !c.retired.Contains(t.Index) {
			continue
		}
		why := f.whyNotInPlace(r, source.get(r.GetPath()), t)
		if why == "" {
			inPlace = append(inPlace, t.Index)
		}
		if t.Links < 2 {
			continue
		}
		l, others := byReason[why], int(t.Links)-1
		if l.count == 0 {
			reasons = append(reasons, why)
		}
		if why == "" {
			c.backupBytes += t.Logical
		}
		names := r.GetLinks()[min(len(r.GetLinks()), 1):] // the first is the file's own
		byReason[why] = links{append(l.names, names[:min(len(names), others)]...), l.count + others}
	}
	c.inPlace = archive.Indices(inPlace...)
	for _, why := range reasons {
		l := byReason[why]
		names := "the last scrub did not find their names"
		if len(l.names) > 0 {
			names = some(l.names, l.count)
		}
		if why == "" {
			c.linkWarnings.Addf("repairs_links", "hard links at daemon %s are repaired too, after the corrupt bytes are saved in the trash (%d): %s",
				f.Target.Name, l.count, names)
		} else {
			c.linkWarnings.Addf("links_left_corrupt", "hard links at daemon %s keep the corrupt bytes, because %s (%d): %s", f.Target.Name, why, l.count, names)
		}
	}
}
