package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const (
	// busyPause is how soon files that were in use are tried again.
	busyPause = 10 * time.Minute
	// maxTakes ends a run in a directory where files come and go, since each of its transfers finds another one busy.
	maxTakes = 3
	// fewChanged is how many files another program may change in a copy without an alert, as a media library does.
	fewChanged = 10
)

// driveRun starts a backup's run if one is due, and otherwise returns when. It needs the lock.
func (s *Service) driveRun(b *Backup, w *worker, all []*Backup) time.Time {
	p := b.Policy
	hasTarget, approved := s.isReady(b.To), b.approvedSnapshot(all)
	if !p.Enabled || !s.isReady(b.From) && (approved == 0 || !hasTarget) || p.Paused && !w.wanted {
		if w.wanted {
			w.wanted = false
			s.changed()
		}
		return time.Time{}
	}
	due, within := s.after(b.Scanned.At, p.Every), p.Hours
	isUnchecked := w.ran != s.lineTo(b.To) || b.Taken.At.Before(b.Scanned.At) || b.Revision != p.Revision || b.AcceptMounts
	switch {
	case w.wanted || hasTarget && (approved != 0 || b.Failure.Transient && b.Failure.Count < patientTries):
		due, within = time.Time{}, ""
	case hasTarget && (isUnchecked || b.Failure.Count > 0):
		due = time.Time{}
	case hasTarget && b.Problems[busy].Count > 0:
		due = s.after(b.Scanned.At, min(busyPause, p.Every))
	}
	r := &run{Service: s, Backup: new(*b), all: all, approved: approved, isWanted: w.wanted, followsRestore: b.IsRestored, busy: w.busy}
	if hasTarget {
		r.target = s.lineTo(b.To)
	}
	if w.wanted && w.scrubsSource {
		w.run.stop()
	} else if w.run.cancel == nil && w.wanted {
		w.wanted, w.run.failures = false, 0
	}
	return s.start(&w.run, due, within, b.From, b.To, r.do)
}

// approvedSnapshot is one that the destination is to accept; 0 if there is none. An approval at another destination counts once that
// has scanned the source as lately, and has found no further large change.
func (b *Backup) approvedSnapshot(all []*Backup) uint64 {
	vouches := func(other *Backup) bool {
		return other.No == b.ApprovedAt && other.Newest.Pinned == 0 && !other.Taken.At.Before(b.NewestAt)
	}
	if b.Approved == 0 && b.Newest.Pinned != 0 && slices.ContainsFunc(all, vouches) {
		return uint64(b.Newest.Number)
	}
	return b.Approved
}

// run is one run of a backup: scan, transfer, commit.
type run struct {
	*Service
	*Backup
	all      []*Backup
	target   *line // nil: the destination is away, so the run only scans
	approved uint64
	isWanted bool
	busy     []string
	// followsRestore skips the source's command, which would overwrite a dump that has just been restored.
	followsRestore bool
}

func (r *run) destination() place { return place{r.To, r.TargetRoot, *r.Name} }

func (r *run) do(ctx context.Context) error {
	err := r.steps(ctx)
	if ctx.Err() != nil || err == nil && (r.Failure.Count == 0 || r.target == nil) {
		return err
	}
	return cmp.Or(r.update(ctx, r.Backup, func(_ *store.Tx, p *Progress) error {
		if err == nil {
			p.Failure = Failure{}
		} else {
			p.Failure = Failure{Count: p.Failure.Count + 1, Message: fault.Message(err), Transient: fault.Is(err, fault.Unavailable),
				IsClosed: errors.Is(err, errClosed), IsFull: detailOf(err).GetCode() == pb.ErrorCode_ERROR_CODE_NO_SPACE}
		}
		return nil
	}), err)
}

func (r *run) steps(ctx context.Context) error {
	if r.target == nil {
		return r.scanOnly(ctx)
	}
	source, err := r.prepare(ctx)
	if err == nil && r.approved != 0 {
		err = r.approve(ctx)
	}
	if !r.isReady(r.From) {
		return err
	}
	var way passage
	if err == nil {
		way, err = r.passageOfBackup(ctx, r.Backup)
	}
	if err != nil {
		return cmp.Or(r.scanOnly(ctx), err)
	}
	if !way.hours.Open(r.o.Clock.Now()) {
		return cmp.Or(r.scanOnly(ctx), error(errClosed))
	}
	open, stop, err := way.hours.During(ctx, r.o.Clock)
	if err != nil {
		return err
	}
	defer stop()
	for takes, hasNewBusy := 0, true; hasNewBusy && takes < maxTakes; takes++ {
		if hasNewBusy, err = r.take(open, source, way); err != nil {
			if open.Err() != nil {
				return errClosed
			}
			if detailOf(err).GetCode() == pb.ErrorCode_ERROR_CODE_NO_SPACE && r.Newest.Number != 0 {
				_ = r.expire(ctx) // it needs no space, and may free some for the next attempt
			}
			return err
		}
	}
	r.withWorker(r.ID, func(w *worker) { w.checked, w.ran, w.busy = r.target, r.target, r.busy })
	return r.expire(ctx)
}

var errClosed = fault.New(fault.Unavailable, "its route is closed at this hour")

// prepare finds the backup at its destination, and returns what it is of.
func (r *run) prepare(ctx context.Context) (source *pb.BackupSource, err error) {
	stored, err := r.storedAt(ctx, r.To, r.TargetRoot, true)
	if d := r.Policy.Directories; d != nil && detailOf(err).GetCode() == pb.ErrorCode_ERROR_CODE_PATH_UNMAPPED {
		// A daemon writes only to a disk that was accepted on its machine. It connects anew with the root.
		return nil, cmp.Or(r.askForStorage(ctx, r.To, d.RootRequest(r.TargetRoot)), error(fault.New(fault.Unavailable, "the destination begins a new copy")))
	}
	if err == nil {
		source, err = r.describeSource(ctx)
	}
	if err != nil || r.Name != nil {
		return source, err
	}
	name := archive.BackupName(source)
	for _, s := range stored {
		was := s.GetSource()
		if was.GetDaemon() == source.GetDaemon() && (was.GetRootId() == source.GetRootId() || was.GetDirectory() == source.GetDirectory()) {
			name = s.GetName()
		}
	}
	if r.Policy.Directories != nil {
		name = ""
	}
	var all []Snapshot
	if slices.ContainsFunc(stored, func(s *pb.StoredBackup) bool { return s.GetName() == name }) {
		if all, err = r.listSnapshots(ctx, place{r.To, r.TargetRoot, name}); err != nil {
			return nil, err
		}
	}
	return source, r.update(ctx, r.Backup, func(tx *store.Tx, p *Progress) (err error) {
		// It knows the evictions up to its last snapshot. The day is for a long run, and for another clock.
		if p.Name = &name; len(all) > 0 {
			p.EvictedThrough, err = selectLastJob(tx, all[len(all)-1].At.Add(-day))
		}
		return err
	})
}

func (r *run) describeSource(ctx context.Context) (source *pb.BackupSource, err error) {
	if !r.Replicates {
		source, err = store.Get(ctx, r.o.Store, func(tx store.Reader) (*pb.BackupSource, error) { return sourceOf(tx, r.From, r.SourceRoot) })
		if d := r.Policy.Directories; d != nil && err == nil {
			source.Directory = cmp.Or(source.Directory, d.From.Path)
		}
		return source, err
	}
	stored, err := r.storedAt(ctx, r.From, r.SourceRoot, true)
	for _, s := range stored {
		if s.GetName() == r.Upstream {
			return s.GetSource(), nil
		}
	}
	return nil, cmp.Or(err, error(fault.New(fault.Unavailable, "%s does not have the backup to copy yet", r.Source())))
}

// scope leaves out the backups in a root that the policy selects whole. They are replicated, unless they came from the destination.
func (b *Backup) scope(all []*Backup) *pb.BackupScope {
	scope := scopeOf(b.Policy, b.SourceRoot)
	for _, other := range all {
		isHeld := other.Target == b.Policy.Source && other.TargetRoot == b.SourceRoot && other.Name != nil
		if isHeld && SelectsAll(b.Policy.Selection, b.SourceRoot) && !slices.Contains(scope.Replicated, *other.Name) {
			scope.Replicated = append(scope.Replicated, *other.Name)
		}
	}
	return scope
}

// origin scans the source of a backup, or offers the backup that it replicates.
func (s *Service) origin(ctx context.Context, b *Backup, all []*Backup, q *pb.ScanSource) (*pb.BackupOrigin, func(), error) {
	if b.Replicates {
		return s.offer(ctx, place{b.From, b.SourceRoot, b.Upstream}, q.RouteId, nil)
	}
	q.BackupId, q.Scope = b.ID.String(), b.scope(all)
	for _, other := range all {
		if other.From.No == b.From.No && other.No != b.No {
			q.OtherBackupIds = append(q.OtherBackupIds, other.ID.String())
		}
	}
	return s.serve(ctx, place{daemon: b.From, root: b.SourceRoot}, q.RouteId, &pb.BackupRequest{Operation: &pb.BackupRequest_Scan{Scan: q}})
}

// scan stores its result before anything is sent, so that the backup is not called safe meanwhile.
func (r *run) scan(ctx context.Context, routeID string) (_ *pb.BackupOrigin, end func(), err error) {
	began := r.o.Clock.Now()
	q := &pb.ScanSource{RouteId: routeID, Busy: r.busy}
	// After a failure it is an ordinary scan, so that a laptop which never stays on for a whole part is still backed up.
	if !r.isWanted && r.Failure.Count == 0 && r.isScrubDue(r.SourceVerifiedAt) && r.scrubHours().Open(began) {
		q.Scrub = r.nextPart(r.Backup, r.SourceScrub)
	}
	failure, endBefore, err := r.before(ctx)
	if err != nil {
		return nil, nil, err
	}
	r.withWorker(r.ID, func(w *worker) { w.scrubsSource = q.Scrub != nil })
	origin, endScan, err := r.origin(ctx, r.Backup, r.all, q)
	r.withWorker(r.ID, func(w *worker) { w.scrubsSource = false })
	if err != nil {
		endBefore()
		return nil, nil, err
	}
	end = func() {
		endScan()
		endBefore()
	}
	if err := r.update(ctx, r.Backup, func(_ *store.Tx, p *Progress) error {
		p.BeforeFailure, p.IsRestored = failure, p.IsRestored && !r.followsRestore
		p.Scanned, p.SourceVerifiedAt = Reading{origin.GetStateSha256(), began}, cmp.Or(p.SourceVerifiedAt, began)
		if q.Scrub != nil && p.SourceScrub.advance(q.Scrub, began) {
			p.SourceVerifiedAt, p.SourceScrub = p.SourceScrub.Began, Pass{}
		}
		p.noteBacklog()
		return nil
	}); err != nil {
		end()
		return nil, nil, err
	}
	return origin, end, nil
}

// before has the source run its own command.
func (r *run) before(ctx context.Context) (failure string, end func(), err error) {
	if r.Replicates || r.followsRestore {
		return r.BeforeFailure, func() {}, nil
	}
	response, end, err := r.open(ctx, place{daemon: r.From, root: r.SourceRoot}, &pb.BackupRequest{Operation: &pb.BackupRequest_Before{Before: &pb.RunBefore{}}})
	return response.GetBeforeFailure(), end, err
}

func (p *Progress) noteBacklog() {
	if p.isCurrent() {
		p.BehindSince = time.Time{}
	} else if p.BehindSince.IsZero() {
		p.BehindSince = p.Scanned.At
	}
}

// scanOnly finds out whether a destination that cannot be written lacks anything.
func (r *run) scanOnly(ctx context.Context) error {
	if !r.isWanted && r.after(r.Scanned.At, r.Policy.Every).After(r.o.Clock.Now()) {
		return nil
	}
	_, end, err := r.scan(ctx, "")
	if err == nil {
		end()
	}
	return err
}

// take reports whether it has met busy files that another scan would capture.
func (r *run) take(ctx context.Context, source *pb.BackupSource, way passage) (hasNewBusy bool, err error) {
	origin, end, err := r.scan(ctx, way.routeID)
	if err != nil {
		return false, err
	}
	defer end()
	// They are read after the scan, so that they include all whose files it has missed.
	e, err := store.Get(ctx, r.o.Store, func(tx store.Reader) (evictions, error) { return selectEvictions(tx, r.Backup) })
	if err != nil {
		return false, err
	}
	q := &pb.TakeSnapshot{Origin: origin, Source: source, Scope: r.scope(r.all), KeepFreeBytes: r.Policy.KeepFree, ChangeLimit: uint32(r.Policy.ChangeLimit),
		AcceptMounts: r.AcceptMounts, Evicted: e.evicted, Forget: e.undone, Retention: r.retention(r.all).Message()}
	scanned := r.Scanned
	response, err := r.write(ctx, &pb.BackupRequest{Operation: &pb.BackupRequest_Take{Take: q}}, func(p *Progress, report *pb.BackupReport) {
		if p.Revision != r.Policy.Revision { // a shorter retention applies at once
			p.ExpiredAt = time.Time{}
		}
		p.Taken, p.Revision, p.EvictedThrough, p.AcceptMounts = scanned, r.Policy.Revision, e.through, p.AcceptMounts && !q.AcceptMounts
		p.VerifiedAt = cmp.Or(p.VerifiedAt, scanned.At)
		if p.Problems = problemsOf(report.GetProblems()); p.Problems[setAside].Count >= fewChanged {
			p.note(setAside, p.Problems[setAside])
		}
		if report.GetNewest().GetPinned() == 0 {
			p.ApprovedAt = 0
		}
		p.noteBacklog()
	})
	for _, path := range response.GetReport().GetBusy() {
		if !slices.Contains(r.busy, path) {
			r.busy, hasNewBusy = append(slices.Clip(r.busy), path), true
		}
	}
	r.busy = r.busy[max(0, len(r.busy)-archive.MaxBusyPaths):] // the oldest are the most likely to be gone
	return hasNewBusy, err
}

// note keeps a finding until a user dismisses it.
func (p *Progress) note(kind pb.BackupProblemKind, found Problem) {
	if p.Findings == nil {
		p.Findings = Problems{}
	}
	if p.Findings[kind] = found; found.Count == 0 {
		delete(p.Findings, kind)
	}
}

func (r *run) approve(ctx context.Context) error {
	q := &pb.BackupRequest{Operation: &pb.BackupRequest_Approve{Approve: &pb.ApproveSnapshot{Seen: r.approved, ChangeLimit: uint32(r.Policy.ChangeLimit)}}}
	done := func(p *Progress, _ *pb.BackupReport) { p.Approved, p.ApprovedAt = 0, 0 }
	_, err := r.write(ctx, q, done)
	if fault.Is(err, fault.NotFound) { // the disk is another one
		return r.update(ctx, r.Backup, func(_ *store.Tx, p *Progress) error {
			done(p, nil)
			return nil
		})
	}
	r.isWanted = true // so that the other destinations need not wait for the next scan
	return err
}
