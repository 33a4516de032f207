package backups

import (
	"cmp"
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/hours"
	"signalbox/store"
)

// scrubAt is before the age runs out, so that a scrub has time to finish.
func (s *Service) scrubAt(verified time.Time) time.Time {
	return s.after(verified, s.o.Scrubs.Age/10*9)
}

func (s *Service) isScrubDue(verified time.Time) bool {
	return s.o.Scrubs.Age > 0 && !verified.IsZero() && !s.scrubAt(verified).After(s.o.Clock.Now())
}

func (s *Service) scrubHours() hours.Hours {
	h, _ := hours.Parse(s.o.Scrubs.Hours) // checked with the configuration
	return h
}

const (
	// partTime is about how much of a scrub an interruption loses.
	partTime = 10 * time.Minute
	// diskRate is taken for a scrub that has no limit.
	diskRate = 100 << 20
	hashes   = 1 << 16
)

func (s *Service) nextPart(b *Backup, pass Pass) *pb.ScrubPart {
	parts := 1 + b.Newest.Bytes/cmp.Or(s.o.Scrubs.Rate, diskRate)/int64(partTime/time.Second)
	part := &pb.ScrubPart{From: pass.Next, BytesPerSecond: uint64(s.o.Scrubs.Rate)}
	if to := int64(pass.Next) + (hashes+parts-1)/parts; to < hashes {
		part.To = uint32(to)
	}
	return part
}

// advance notes that a part was read, and reports whether that was the last.
func (p *Pass) advance(part *pb.ScrubPart, began time.Time) bool {
	p.Began, p.Next = cmp.Or(p.Began, began), part.To
	return part.To == 0
}

// driveScrub starts the reading of a destination if that is due, and otherwise returns when. It needs the lock.
func (s *Service) driveScrub(b *Backup, w *worker, all []*Backup) time.Time {
	due, within := s.scrubAt(b.VerifiedAt), s.o.Scrubs.Hours
	isNew := func(other *Backup) bool { return !slices.Contains(b.Consulted, other.No) }
	switch {
	case b.VerifiedAt.IsZero() || !s.isReady(b.To):
		return time.Time{}
	case b.ScrubWanted:
		due, within = time.Time{}, ""
	case b.Scrub.Next > 0, b.Findings[versionLost].Count > b.Dismissed[versionLost] && slices.ContainsFunc(s.others(b, all), isNew): // such as a disk that is back
		due = time.Time{}
	case s.o.Scrubs.Age == 0:
		return time.Time{}
	}
	own := new(*b)
	return s.start(&w.scrub, due, within, b.To, b.To, func(ctx context.Context) error {
		err := s.scrub(ctx, own, all)
		if err == nil || ctx.Err() != nil {
			return err
		}
		return cmp.Or(s.update(ctx, own, func(_ *store.Tx, p *Progress) error {
			p.ScrubFailure = Failure{Count: p.ScrubFailure.Count + 1, Message: fault.Message(err)}
			return nil
		}), err)
	})
}

// scrub reads the next part. It only reads, so that runs go on meanwhile, unless it finds something to repair.
func (s *Service) scrub(ctx context.Context, b *Backup, all []*Backup) error {
	began, at := s.o.Clock.Now(), place{b.To, b.TargetRoot, *b.Name}
	q, others := &pb.ScrubBackup{Part: s.nextPart(b, b.Scrub)}, s.others(b, all)
	r, err := s.call(ctx, at, &pb.BackupRequest{Operation: &pb.BackupRequest_Scrub{Scrub: q}})
	before := problemsOf(r.GetReport().GetProblems())
	if err == nil && len(before) > 0 {
		var end func()
		q.Origins, end = s.serveCopies(ctx, b, all, others)
		q.Repair = true
		r, err = s.call(ctx, at, &pb.BackupRequest{Operation: &pb.BackupRequest_Scrub{Scrub: q}})
		end()
		defer s.Retry(b) // a run says what the newest snapshot still lacks
	}
	if err != nil {
		return err
	}
	found := problemsOf(r.GetReport().GetProblems())
	return s.update(ctx, b, func(_ *store.Tx, p *Progress) error {
		if p.ScrubFailure = (Failure{}); p.Scrub.Next != q.Part.From { // a user has asked for a new one
			return nil
		}
		if !p.Scrub.Began.IsZero() { // a destination counts as consulted only if it was there for every part
			others = slices.DeleteFunc(others, func(other *Backup) bool { return !slices.Contains(p.Consulted, other.No) })
		}
		p.Consulted, p.Scrub.Lost = nil, p.Scrub.Lost.plus(found[versionLost])
		for _, other := range others {
			p.Consulted = append(p.Consulted, other.No)
		}
		if kept := p.Findings[corrupt]; found[corrupt].Count > 0 {
			p.note(corrupt, kept.plus(found[corrupt]))
		} else if before[versionLost].Count > found[versionLost].Count { // repaired, and no disk was at fault
			p.note(setAside, p.Findings[setAside].plus(before[versionLost]))
		}
		isLast := p.Scrub.advance(q.Part, began)
		if p.Scrub.Lost.Count > p.Findings[versionLost].Count || isLast {
			p.note(versionLost, p.Scrub.Lost)
		}
		if isLast {
			p.VerifiedAt, p.ScrubWanted, p.Scrub = p.Scrub.Began, false, Pass{}
		}
		return nil
	})
}

func (p Problem) plus(other Problem) Problem {
	if p.Count == 0 {
		return other
	}
	p.Count += other.Count
	return p
}

// others are the backups that may have what one has lost, and whose destinations are there.
func (s *Service) others(b *Backup, all []*Backup) []*Backup {
	others := slices.DeleteFunc(slices.Clone(all), func(other *Backup) bool {
		isReplica := other.Replicates && other.Policy.Source == b.Target && other.SourceRoot == b.TargetRoot && other.Upstream == *b.Name
		return !other.hasSourceOf(b) && !isReplica || other.Name == nil || !s.isReady(other.To)
	})
	return others[:min(len(others), archive.MaxOrigins-1)]
}

// serveCopies serves the source and some other backups to a backup's destination, as far as they can be reached.
func (s *Service) serveCopies(ctx context.Context, b *Backup, all, others []*Backup) (origins []*pb.BackupOrigin, end func()) {
	var ends []func()
	add := func(origin *pb.BackupOrigin, end func(), err error) {
		if err == nil {
			origins, ends = append(origins, origin), append(ends, end)
		}
	}
	if s.isReady(b.From) {
		if way, err := s.passageOfBackup(ctx, b); err == nil {
			add(s.origin(ctx, b, all, &pb.ScanSource{RouteId: way.routeID}))
		}
	}
	for _, other := range others {
		if way, err := s.passageOf(ctx, other.To, b.To); err == nil {
			add(s.offer(ctx, place{other.To, other.TargetRoot, *other.Name}, way.routeID, nil))
		}
	}
	return origins, func() {
		for _, end := range ends {
			end()
		}
	}
}
