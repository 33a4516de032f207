package copies

import (
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
)

// AllBusy reports a folder that is listed without bytes because its files are being written.
func AllBusy(s *pb.ResourceSummary) bool {
	return s.GetBackendState() != pb.BackendState_BACKEND_STATE_ERROR && s.GetAllBusy()
}

// onlySpecial reports a folder of nothing but pipes, sockets and devices. One whose files cannot be read has no problem in its summary.
func onlySpecial(s *pb.ResourceSummary) bool {
	noFiles := s.GetFileCount() == 0 && s.GetUncarriedCount() > 0
	return noFiles && s.GetBackendState() != pb.BackendState_BACKEND_STATE_ERROR && s.GetProblem() != "" && !AllBusy(s)
}

// keepsBusy reports a copy with earlier versions of a folder that has only busy files. Lists show it in the folder's row.
// Policies do not count it.
func (r *Relation) keepsBusy() bool {
	return r.Pointless() && r.Busy.Count > 0 && r.follows() && r.Copy.Complete && int(r.Copy.Summary.GetFileCount()) > r.Others()+r.Litter.Count
}

// splitBusy gives each folder of only busy files its own row, since it has the key of all empty folders.
func splitBusy(list []*Content) (split []*Content) {
	isBusy := func(x *Copy) bool { return AllBusy(x.Summary) && x.Summary.GetFileCount() == 0 && x.Damaged == 0 }
	for _, c := range list {
		if !slices.ContainsFunc(c.Copies, isBusy) {
			split = append(split, c)
			continue
		}
		for _, x := range c.Copies {
			one := &Content{Key: c.Key, Identity: x.identity, Name: inventory.NameOf(x.Summary), Copies: []*Copy{x}, now: c.now, maxAge: c.maxAge}
			one.Relations = slices.DeleteFunc(slices.Clone(c.Relations), func(r *Relation) bool { return r.source() != x.place() })
			one.judge(c.now, c.maxAge)
			if isBusy(x) || !NoContent(x.Summary) {
				split = append(split, one)
			}
		}
	}
	slices.SortFunc(split, func(a, b *Content) int { return a.compare(b.Name, b.Key) })
	return split
}
