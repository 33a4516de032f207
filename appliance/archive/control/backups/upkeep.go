package backups

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot/retention"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Upkeep is one destination's part in a user's request about a whole backup.
type Upkeep struct {
	Directory, Holder string
	Daemon            uuid.UUID
	Failure           string // why the destination does not take part; "" if it does

	held held
}

// wholeBackups resolves a typed directory at one destination or, with uuid.Nil, at all.
func (s *Service) wholeBackups(ctx context.Context, typed string, holder uuid.UUID) (list []Upkeep, c *catalog, err error) {
	if c, err = s.loadCatalog(ctx, holder); err != nil {
		return nil, nil, err
	}
	found, err := matching(slices.Concat(c.stored, c.absent), typed)
	for _, h := range found {
		if h.path != "" && strings.HasSuffix(path.Clean(typed), path.Join("/", h.source.GetDirectory(), h.path)) {
			return nil, nil, fault.Field("path", "must be a whole backed-up directory, such as %s", archive.Clip(h.fullPath(""), 300))
		} else if h.path != "" {
			continue
		}
		u := Upkeep{Directory: h.fullPath(""), Holder: h.daemon.Name, Daemon: h.daemon.ID, held: h}
		if h.backup != nil {
			u.Holder = h.backup.Holder()
		}
		if failure := c.failures[h.daemon.No]; failure != nil {
			u.Failure = fault.Message(failure)
		}
		list = append(list, u)
	}
	if err == nil && len(list) == 0 {
		err = c.explain(typed, nil, nil, false)
	}
	return list, c, err
}

// Pruned is what one destination has removed, or would.
type Pruned struct {
	Upkeep
	Retention retention.Rule
	Report    *pb.ExpiryReport // nil with a Failure
}

// PruneSnapshots has the backups of a directory expire now. A retention applies to this call alone; with nil, each has its own.
func (s *Service) PruneSnapshots(ctx context.Context, typed string, holder uuid.UUID, keep *retention.Rule, dryRun bool) (list []Pruned, err error) {
	if !s.o.MayExpire() {
		return nil, fault.New(fault.Conflict, "nothing expires while pruning is paused or the server's clock is in doubt; see `signalbox status`")
	}
	all, c, err := s.wholeBackups(ctx, typed, holder)
	for _, u := range all {
		p := Pruned{Upkeep: u}
		if u.Failure == "" {
			if err := s.prune(ctx, &p, c.backups, keep, dryRun); err != nil {
				p.Failure = fault.Message(err)
			}
		}
		list = append(list, p)
	}
	return list, err
}

func (s *Service) prune(ctx context.Context, p *Pruned, all []*Backup, keep *retention.Rule, dryRun bool) error {
	b := p.held.backup
	if keep == nil && b != nil {
		keep = b.retention(all)
	}
	q := &pb.ExpireSnapshots{Retention: keep.Message(), DryRun: dryRun}
	r, err := s.call(ctx, p.held.place, &pb.BackupRequest{Operation: &pb.BackupRequest_Expire{Expire: q}})
	if err != nil {
		return err
	}
	if p.Retention, p.Report = retention.Of(r.GetKept().GetRetention()), r.GetKept().GetExpired(); keep != nil {
		p.Retention = *keep
	}
	if b == nil || dryRun {
		return nil
	}
	if b.Failure.IsFull || b.Problems[noRoom].Count > 0 {
		defer s.Retry(b)
	}
	return s.update(ctx, b, func(_ *store.Tx, progress *Progress) error { // the next run renews the rows of the snapshots
		progress.History = historyOf(r.GetKept())
		return nil
	})
}

// Verification is how the scrub of one destination stands.
type Verification struct {
	Upkeep
	Running  bool
	Fraction float64
	Bytes    uint64 // about how much it reads
	// Lost is what the last scrub could not repair, and Corrupt what scrubs have set aside since a user last dismissed that.
	Lost, Corrupt Problem
}

// Verifications reports the scrubs of a directory's backups. With start, it first has them begin.
func (s *Service) Verifications(ctx context.Context, typed string, holder uuid.UUID, start bool) (list []Verification, err error) {
	all, _, err := s.wholeBackups(ctx, typed, holder)
	for _, u := range all {
		v, b := Verification{Upkeep: u}, u.held.backup
		switch {
		case u.Failure != "":
		case b == nil || b.VerifiedAt.IsZero():
			v.Failure = "this server has not run that backup; verify the copy on its own machine"
		case b.ScrubFailure.Count > 0 && !start:
			v.Failure = b.ScrubFailure.Message
		case start:
			v.Running = true
			if err := s.update(ctx, b, func(_ *store.Tx, p *Progress) error {
				p.ScrubWanted, p.Scrub = true, Pass{}
				return nil
			}); err != nil {
				return nil, err
			}
		default:
			v.Running, v.Fraction = b.ScrubWanted, float64(b.Scrub.Next)/hashes
			v.Lost, v.Corrupt = b.Findings[versionLost], b.Findings[corrupt]
			v.Bytes = uint64(b.Newest.Bytes) + cmp.Or(b.History, &History{}).Bytes
		}
		list = append(list, v)
	}
	return list, err
}
