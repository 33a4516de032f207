package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
)

// Version is a content that a path no longer has.
type Version struct {
	*pb.SnapshotFile
	FullPath string
	Holder   *batch.Machine
}

// Versions are the first of those below a path, by path and then the newest first.
type Versions struct {
	First      []Version
	Total      uint64
	TotalBytes uint64
	Unasked    []string // why those of some destinations are missing
}

// Versions lists at least the first n, at one destination or with uuid.Nil at all.
func (s *Service) Versions(ctx context.Context, path string, holder uuid.UUID, n int) (all Versions, err error) {
	f, err := s.ask(ctx, holder, path, pb.BackupTopic_BACKUP_TOPIC_VERSIONS, time.Time{})
	if err != nil {
		return all, err
	}
	all.Unasked = f.unasked
	for _, r := range f.responses {
		all.Total, all.TotalBytes = all.Total+r.GetTotal(), all.TotalBytes+r.GetTotalBytes()
		list := r.GetFiles()
		for page := list; len(page) > 0 && len(list) < n && uint64(len(list)) < r.GetTotal(); list = append(list, page...) {
			next, err := s.query(ctx, r.place, &pb.BackupQuery{Topic: pb.BackupTopic_BACKUP_TOPIC_VERSIONS, Path: r.path, Offset: uint64(len(list))})
			if err != nil {
				return all, err
			}
			page = next.GetFiles()
		}
		for _, v := range list {
			all.First = append(all.First, Version{v, r.fullPath(v.GetPath()), r.daemon})
		}
	}
	slices.SortStableFunc(all.First, func(a, b Version) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), b.Until.AsTime().Compare(a.Until.AsTime()))
	})
	return all, nil
}
