package copies

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// HeldVersions are versions of a copy of which the server cannot tell whether they were evicted. They expire only if a user approves.
type HeldVersions struct {
	ID     uuid.UUID
	Daemon string
	Name   string // of the folder
	Files  folder.Group
	State  RemovalState
	HeldAt time.Time

	firstNs, lastNs int64 // when they were retired
}

func (h *HeldVersions) covers(v *pb.FileVersion) bool {
	return h.firstNs <= retiredAt(v).UnixNano() && retiredAt(v).UnixNano() <= h.lastNs
}

func retiredAt(v *pb.FileVersion) time.Time { return v.GetRetiredAt().AsTime() }

// KeepVersionsFrom returns when the oldest version was retired that may be the last copy of an evicted file; zero if there is none.
// Daemons expire by time alone, so the later versions stay with it. If a version from before due stays only because the server
// cannot tell, a user is asked. known is false if the daemon did not respond.
func (s *Service) KeepVersionsFrom(ctx context.Context, x *Copy, due time.Time) (from time.Time, known bool, err error) {
	defer loop.Idle(s.o.Clock)()
	name := inventory.NameOf(x.Summary)
	keeper := &Keeper{Daemon: &Machine{No: x.DaemonNo, ID: x.DaemonID, Name: x.Daemon}, Summary: x.Summary, Path: name, KeepsVersions: true}
	versions, err := s.Versions(ctx, keeper)
	if unanswered(err) {
		return from, false, nil
	}
	if err != nil || len(versions) == 0 {
		return from, err == nil, err
	}
	var kept, doubtful []*pb.FileVersion
	var asked []*HeldVersions
	if err := s.store.View(ctx, func(tx store.Reader) (err error) {
		if kept, doubtful, err = judgeVersions(tx, name, versions); err != nil {
			return err
		}
		asked, err = selectHeldVersionsAt(tx, x.place())
		return err
	}); err != nil {
		return from, false, err
	}
	var unasked []*pb.FileVersion
	for _, v := range doubtful {
		switch i := slices.IndexFunc(asked, func(h *HeldVersions) bool { return h.covers(v) }); {
		case i < 0:
			unasked = append(unasked, v)
		case asked[i].State != RemovalApproved:
			kept = append(kept, v)
		}
	}
	from = firstRetired(slices.Concat(kept, unasked))
	// There is nothing to decide while they would stay anyway.
	if len(unasked) > 0 && from.Before(due) && !from.Equal(firstRetired(kept)) {
		err = s.holdVersions(ctx, x.place(), name, unasked)
	}
	return from, err == nil, err
}

// firstRetired is zero for an empty list.
func firstRetired(versions []*pb.FileVersion) (first time.Time) {
	for _, v := range versions {
		if first.IsZero() || retiredAt(v).Before(first) {
			first = retiredAt(v)
		}
	}
	return first
}

func (s *Service) holdVersions(ctx context.Context, at place, name string, versions []*pb.FileVersion) error {
	h := &HeldVersions{ID: uuid.New(), Name: name, firstNs: firstRetired(versions).UnixNano()}
	for _, v := range versions {
		h.Files.Add(folder.Below(v.GetPath()), v.GetBytes())
		h.lastNs = max(h.lastNs, retiredAt(v).UnixNano())
	}
	return s.store.Update(ctx, "hold the expiry of versions", func(tx *store.Tx) error { return insertHeldVersions(tx, at, h) })
}

// guardedVersions is what the preview of a job has found out about the files that it retired. Both lists are sorted by path.
type guardedVersions struct {
	known             bool // false: the job is from a time that the database has lost
	evicted, doubtful []folder.File
}

// judgeVersions finds the versions of a folder that are of evicted files, and those that may be. Daemons list versions without
// their digests, so it goes by what was stored for the job that made each.
func judgeVersions(tx store.Reader, name string, versions []*pb.FileVersion) (evicted, doubtful []*pb.FileVersion, err error) {
	jobs := map[string]guardedVersions{}
	var wereEvicted []folder.File
	for _, v := range versions {
		if _, read := jobs[v.GetJobId()]; read {
			continue
		}
		if jobs[v.GetJobId()], err = selectGuardedVersions(tx, v.GetJobId()); err != nil {
			return nil, nil, err
		}
		wereEvicted = append(wereEvicted, jobs[v.GetJobId()].evicted...)
	}
	homes, err := EvictedHomes(tx, wereEvicted)
	if err != nil {
		return nil, nil, err
	}
	sizes, err := evictedSizes(tx, name)
	if err != nil {
		return nil, nil, err
	}
	for _, v := range versions {
		job, path := jobs[v.GetJobId()], folder.Below(v.GetPath())
		file, wasEvicted := folder.Find(job.evicted, path)
		stillEvicted := wasEvicted && slices.ContainsFunc(homes[file.Content()], func(h Home) bool { return !h.Restored })
		_, inDoubt := folder.Find(job.doubtful, path)
		switch {
		case stillEvicted, slices.Contains(sizes[path], v.GetBytes()):
			evicted = append(evicted, v)
		case inDoubt, !job.known && folder.File{Path: path, Size: v.GetBytes()}.Distinctive():
			doubtful = append(doubtful, v)
		}
	}
	return evicted, doubtful, nil
}

// evictedSizes has the sizes, by path, of the files that are evicted from the folders of a name. They identify the versions that
// jobs of release 0.4.0 have made, for which nothing is stored.
func evictedSizes(tx store.Reader, name string) (map[string][]uint64, error) {
	list, err := selectEvictionsNamed(tx, name)
	if err != nil {
		return nil, err
	}
	files, err := filesOfEvictions(tx, list)
	sizes := map[string][]uint64{}
	for _, f := range files.notRestored() {
		sizes[f.Path] = append(sizes[f.Path], f.Size)
	}
	return sizes, err
}
