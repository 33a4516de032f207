package preflight

import (
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/term"
)

const (
	// policyJobFiles is the most files that one job of a policy brings, so that a failure loses little.
	policyJobFiles = archive.MaxJobFiles / 4
	// rangeShares: a definition lists requested, present and retired files, retired directories and ignored ones.
	rangeShares = 5
)

// rangeBudget is how many ranges of indices a definition has room for.
func (f *Facts) rangeBudget() int {
	limit := int(min(definitionLimit(&f.Source), definitionLimit(&f.Target)))
	if limit == 0 {
		return archive.MaxFolderFiles
	}
	return (limit - envelopeRoom - definitionRoom) / rangeBytes
}

// changesOnly reports a job into an existing copy that does not read the files which that has already. A move reads all, since
// its eviction takes what it has requested.
func (f *Facts) changesOnly() bool {
	return f.Operation == transfer && f.Mend == "" && !f.EvictAfter && f.standing() != nil &&
		(f.verified && f.Choice.everything() || f.Requested.Count() > archive.MaxJobFiles)
}

// touches reports a requested file that the job brings or changes.
func (f *Facts) touches(s *File) bool {
	c := f.compared
	return c == nil || !c.has(s) || f.Refresh && c.change(f, s) != ""
}

// deferExcess leaves to the next job what is too much for one, and reports whether there is any.
func (f *Facts) deferExcess() bool {
	if !f.byDigest() || f.EvictAfter {
		return false
	}
	files, ranges := archive.MaxJobFiles, archive.MaxFolderFiles
	if f.OfPolicy {
		files, ranges = policyJobFiles, f.rangeBudget()/rangeShares
	}
	var later []uint32
	next := ^uint32(0)
	last := "" // the file or database that was taken last
	for s := range f.requestedFiles {
		if !f.touches(s) {
			continue
		}
		if s.Index != next {
			ranges--
		}
		files, next = files-1, s.Index+1
		unit, _ := folder.DatabaseOf(s.Path)
		if (files < 0 || ranges < 0) && (unit != last || !f.OfPolicy) {
			later = append(later, s.Index)
			continue
		}
		last = unit
	}
	f.Requested = f.Requested.Minus(archive.Indices(later...))
	f.deferred = uint64(len(later))
	return len(later) > 0
}

// sent are the files that the definition requests.
func (f *Facts) sent() archive.IndexSet {
	if !f.narrowed {
		return f.Requested
	}
	groups := map[uint32]bool{}
	for s := range f.requestedFiles {
		if s.LinkGroup != 0 && f.touches(s) {
			groups[s.LinkGroup] = true
		}
	}
	var list []uint32
	var smallest *File
	for s := range f.requestedFiles {
		if groups[s.LinkGroup] || f.touches(s) {
			list = append(list, s.Index)
		} else if smallest == nil || s.Logical < smallest.Logical {
			smallest = s
		}
	}
	if len(list) == 0 && smallest != nil { // a job must request something
		list = append(list, smallest.Index)
	}
	set := archive.Indices(list...)
	if !f.OfPolicy && f.Requested.Count() <= archive.MaxJobFiles && len(set.Message().GetRanges()) > f.rangeBudget()/rangeShares {
		return f.Requested
	}
	return set
}

// readsAll reports a job after which every file that the copy has from the source was read.
func (f *Facts) readsAll() bool {
	return f.Operation == transfer && f.Mend == "" && f.Choice.everything() && f.deferred == 0 && !f.differs &&
		f.compared != nil && f.sent().Count() == f.Requested.Count()
}

// checkFileCount refuses a move that one job cannot make.
func checkFileCount(f *Facts) *pb.ErrorDetail {
	if n := f.sent().Count(); f.Operation == transfer && n > archive.MaxJobFiles {
		return failure(pb.ErrorCode_ERROR_CODE_LIMIT_EXCEEDED, term.CopyOnly+" and evict afterwards, or use a policy",
			fmt.Sprintf("one job moves at most %d files, and this one has %d", archive.MaxJobFiles, n))
	}
	return nil
}
