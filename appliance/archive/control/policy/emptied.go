package policy

import (
	"context"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
)

// The copy of a folder that its owner has emptied keeps its files. Its origin says what the folder had left, for restores.

const (
	// emptiedBytes is about the most that the directories of one such folder take in a query.
	emptiedBytes = 32 << 10
	// directoryBytes allows for all of a directory's state but its path.
	directoryBytes = 120
)

// leftNothing reports a comparison whose source had lost its files, and had no others but ignored and special ones.
func leftNothing(r *copies.Comparison) bool {
	return r.Deleted.Count > 0 && r.Pointless() && r.Skipped.Count == r.Special && r.Unfit.Count == 0
}

// isOnItsDisks is false for a folder that may be empty only because a disk is not mounted.
func (w *world) isOnItsDisks(r *copies.Comparison, source *copies.Copy) bool {
	return r.SameDisks || w.commits.RestoredAs(source.DaemonNo, source.Summary.GetResource())
}

// isEmptied reports a listed folder that is known to have been emptied on purpose.
func (w *world) isEmptied(r *copies.Comparison, source copies.Member) bool {
	isCurrent := slices.ContainsFunc(source.Content.Relations, func(x *copies.Relation) bool { return x.Wish == r.Wish })
	isHeld := w.heldChanges[sourceResource{r.PolicyNo, r.ResourceID}].isOpen()
	return isCurrent && leftNothing(r) && !isHeld && w.isOnItsDisks(r, source.Copy)
}

// emptiedAbsence asks the source which directories the folder has left. It is nil if the folder has changed since it was listed.
func (s *Service) emptiedAbsence(ctx context.Context, w *world, r *copies.Comparison) (*pb.SourceAbsence, error) {
	i := slices.IndexFunc(w.policies, func(p *Policy) bool { return p.No == r.PolicyNo })
	if i < 0 {
		return nil, nil
	}
	ignore, _ := folder.ParseIgnore(w.policies[i].Rule.Ignore) // checked when the policy was stored
	a, size := &pb.SourceAbsence{Since: timestamppb.New(w.now)}, 0
	err := s.o.Copies.EachDirectory(ctx, w.folders.byID[spot{r.DaemonNo, r.ResourceID}].Copy, func(d *pb.DirectoryState) {
		if d.GetPath() != "" && ignore.Ignores(d.GetPath(), true) {
			return
		}
		size += directoryBytes + len(d.GetPath())
		if a.MoreDirectories = size > emptiedBytes; !a.MoreDirectories {
			a.Directories = append(a.Directories, d)
		}
	})
	if err != nil || len(a.Directories) == 0 {
		return nil, err
	}
	return a, nil
}
