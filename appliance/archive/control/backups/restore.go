package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// RestoreState is how far a restore is.
type RestoreState string

// The states. Previewing, Running and Undoing go on after a restart.
const (
	Previewing    RestoreState = "previewing"
	Previewed     RestoreState = "previewed"
	Refused       RestoreState = "refused" // its preview has failed
	Running       RestoreState = "running"
	Completed     RestoreState = "completed"
	RestoreFailed RestoreState = "failed" // not all is back, or not all is undone
	Undoing       RestoreState = "undoing"
	Undone        RestoreState = "undone"
)

// steps has what the daemon does in each state in which there is work, and the states that follow its success and its failure.
var steps = map[RestoreState]struct {
	step         pb.RestoreStep
	done, failed RestoreState
}{
	Previewing: {pb.RestoreStep_RESTORE_STEP_PREVIEW, Previewed, Refused},
	Running:    {pb.RestoreStep_RESTORE_STEP_APPLY, Completed, RestoreFailed},
	Undoing:    {pb.RestoreStep_RESTORE_STEP_UNDO, Undone, RestoreFailed},
}

// IsOpen reports a state that ends without a user.
func (s RestoreState) IsOpen() bool { return steps[s].done != "" }

// Restore brings files back from snapshots.
type Restore struct {
	ID    uuid.UUID
	State RestoreState
	Plan
	CreatedBy            string
	CreatedAt, UpdatedAt time.Time

	machines map[int64]*batch.Machine // of an open one
}

// Plan is what goes where, and how that has gone.
type Plan struct {
	Path    string `json:"path"` // as typed
	Delete  bool   `json:"delete,omitempty"`
	AddOnly bool   `json:"add_only,omitempty"`
	// Start runs it once its preview has passed. Approve has its backups follow it, even if that is a large change.
	Start    bool     `json:"start,omitempty"`
	Approve  bool     `json:"approve,omitempty"`
	IsBeside bool     `json:"is_beside,omitempty"`
	Beside   string   `json:"beside,omitempty"` // the name of the new directory
	Parts    []*Part  `json:"parts"`
	Warnings []string `json:"warnings,omitempty"`
	// Error says why it has failed, or in an open state what it waits for.
	Error string `json:"error,omitempty"`
}

// Peer is a daemon.
type Peer struct {
	ID   uuid.UUID `json:"id"`
	Name string    `json:"name"`
}

// Origin is a snapshot at one destination.
type Origin struct {
	Holder   string    `json:"holder"` // as --from takes it
	From     Peer      `json:"from"`
	FromRoot string    `json:"from_root"`
	Backup   string    `json:"backup"`
	Number   uint64    `json:"number"`
	TakenAt  time.Time `json:"taken_at"`
	AsOf     time.Time `json:"as_of"` // selects it
	Tree     string    `json:"tree"`
}

// Part is the restore of one directory, or of a path in it.
type Part struct {
	Name string `json:"name"`
	Path string `json:"path"`
	Origin
	// Lacks counts the paths that the snapshot has in an earlier version, or not at all.
	Lacks uint64 `json:"lacks,omitempty"`
	// Spares are at the other destinations. One with the same tree takes over if the origin turns out to be damaged.
	Spares []Origin `json:"spares,omitempty"`
	To     Peer     `json:"to"`
	Root   string   `json:"root"`
	Into   string   `json:"into"`  // that root, as users know it
	Scope  []byte   `json:"scope"` // a stored pb.BackupScope
	// Reached is the last state whose step it has done.
	Reached  RestoreState `json:"reached,omitempty"`
	Preview  Preview      `json:"preview,omitzero"`
	Problems Problems     `json:"problems,omitempty"`
}

// Preview counts what a restore changes.
type Preview struct {
	Added    uint64   `json:"added"`
	Replaced uint64   `json:"replaced"`
	Removed  uint64   `json:"removed"`
	Touched  uint64   `json:"touched"`
	Bytes    uint64   `json:"bytes"`
	First    []Change `json:"first,omitempty"` // until it is started
}

// Change is what happens to one file.
type Change struct {
	Path   string `json:"path"`
	Bytes  uint64 `json:"bytes"`
	Before bool   `json:"before,omitempty"`
	After  bool   `json:"after,omitempty"`
}

// Sentences word what a part could not do. isWhole is false if files are missing, and not only their attributes.
func (p *Part) Sentences() (list []string, isWhole bool) {
	isWhole = true
	for _, x := range []struct {
		kind pb.BackupProblemKind
		text string
	}{{damaged, "the backup has lost %s"}, {versionLost, "the backup has lost %s"}, {noRoom, "there is no space for %s"},
		{busy, "a program is writing %s"}, {unreadable, "%s cannot be read"}, {notStored, "%s cannot be written"}, {inexact, "not all attributes of %s could be set"}} {
		if problem := p.Problems[x.kind]; problem.Count > 0 {
			list, isWhole = append(list, fmt.Sprintf(x.text, problem)+problem.because()), isWhole && x.kind == inexact
		}
	}
	if p.Problems[damaged].Count > 0 && len(p.Spares) > 0 {
		list = append(list, "another destination has a snapshot of another state: repeat the restore with --from "+human.ShellWord(p.Spares[0].Holder))
	}
	return list, isWhole
}

// takeSpare reports whether another destination has the same state.
func (p *Part) takeSpare() bool {
	i := slices.IndexFunc(p.Spares, func(o Origin) bool { return o.Tree == p.Tree })
	if i >= 0 {
		p.Origin, p.Problems = p.Spares[i], nil
		p.Spares = slices.Delete(p.Spares, i, i+1)
	}
	return i >= 0
}

// Preview stores a planned restore, and has its daemons work out what it would change.
func (s *Service) Preview(ctx context.Context, r *Restore, by string) error {
	return s.o.Store.Update(ctx, "archive.restore", func(tx *store.Tx) error {
		r.State, r.CreatedBy, r.CreatedAt = Previewing, by, tx.Now()
		for at, taken := tx.Now(), r.IsBeside; taken; at = at.Add(time.Second) {
			var err error
			r.Beside = archive.RestoredDir(at)
			if taken, err = isBesideTaken(tx, r.Beside); err != nil {
				return err
			}
		}
		return s.save(ctx, tx, r)
	})
}

func (s *Service) save(ctx context.Context, tx *store.Tx, r *Restore) error {
	tx.Hint(s.changed)
	return cmp.Or(putRestore(tx, r), audit.RecordAct(ctx, tx, r.ID.String()))
}

// Restore reads one by its ID, or by the start of that.
func (s *Service) Restore(ctx context.Context, ref string) (r *Restore, err error) {
	return store.Get(ctx, s.o.Store, func(tx store.Reader) (*Restore, error) { return findRestore(tx, ref) })
}

func findRestore(tx store.Reader, ref string) (*Restore, error) {
	all, err := selectRestoresLike(tx, ref)
	if err == nil && len(all) != 1 {
		return nil, fault.New(fault.NotFound, "there is no restore %q", archive.Clip(ref, 64))
	} else if err != nil {
		return nil, err
	}
	return all[0], nil
}

// AwaitRestore is Restore once that is no longer open, or after a while.
func (s *Service) AwaitRestore(ctx context.Context, ref string, patience time.Duration) (*Restore, error) {
	changes := s.o.Hub.Watch(Key{})
	defer changes.Stop()
	patient, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if r, err := s.Restore(ctx, ref); err != nil || !r.State.IsOpen() || patient.Err() != nil {
			return r, err
		}
		select {
		case <-changes.C():
		case <-patient.Done():
		}
	}
}

// previewAge is how long a preview can be started.
const previewAge = day

// Start lets a previewed restore run, or tries a failed one again. Repeating it changes nothing.
func (s *Service) Start(ctx context.Context, ref string) error {
	return s.turnRestore(ctx, ref, Running, func(r *Restore, now time.Time) bool {
		wasUndoing := slices.ContainsFunc(r.Parts, func(p *Part) bool { return p.Reached == Undoing })
		return r.State == Previewed && now.Sub(r.CreatedAt) < previewAge || r.State == RestoreFailed && !wasUndoing
	})
}

// Undo puts back what a restore has replaced, and stops one that runs. Repeating it changes nothing.
func (s *Service) Undo(ctx context.Context, ref string) error {
	return s.turnRestore(ctx, ref, Undoing, func(r *Restore, _ time.Time) bool {
		return r.State == Running || r.State == Completed || r.State == RestoreFailed
	})
}

func (s *Service) turnRestore(ctx context.Context, ref string, to RestoreState, may func(*Restore, time.Time) bool) error {
	return s.o.Store.Update(ctx, "archive.restore", func(tx *store.Tx) error {
		r, err := findRestore(tx, ref)
		switch {
		case err != nil || r.State == to || r.State == steps[to].done:
			return err
		case !may(r, tx.Now()) && to == Running:
			return fault.New(fault.Conflict, "restore %s is %s, or its preview is over a day old; preview it again", human.ShortID(r.ID.String()), r.State)
		case !may(r, tx.Now()):
			return fault.New(fault.Conflict, "restore %s has changed nothing", human.ShortID(r.ID.String()))
		}
		r.turn(to)
		tx.Hint(func() { s.withWorker(r.ID, func(w *worker) { w.run.stop() }) })
		return s.save(ctx, tx, r)
	})
}

func (r *Restore) turn(to RestoreState) {
	r.State, r.Error = to, ""
	for _, p := range r.Parts {
		p.Reached, p.Problems, p.Preview.First = "", nil, nil
	}
}

// driveRestore starts the next part of an open restore, and otherwise returns when to try again. It needs the lock.
func (s *Service) driveRestore(r *Restore) time.Time {
	i := slices.IndexFunc(r.Parts, func(p *Part) bool { return p.Reached != r.State })
	from, to := batch.MachineOf(r.machines, r.Parts[i].From.ID), batch.MachineOf(r.machines, r.Parts[i].To.ID)
	return s.start(&s.workerOf(r.ID).run, time.Time{}, "", from, to, func(ctx context.Context) error {
		report, err := s.restorePart(ctx, r, r.Parts[i], from, to)
		if ctx.Err() != nil {
			return err
		}
		// A restore that has begun waits for its daemons, unless one is forgotten.
		isFinal := !fault.Is(err, fault.Unavailable) || r.State == Previewing || from.No == 0 || to.No == 0 ||
			detailOf(err).GetCode() == pb.ErrorCode_ERROR_CODE_NO_SPACE
		if stored := s.noteStep(ctx, r, i, report, err, isFinal); stored != nil || !isFinal {
			return cmp.Or(stored, err)
		}
		return nil
	})
}

func (s *Service) restorePart(ctx context.Context, r *Restore, p *Part, from, to *batch.Machine) (*pb.RestoreReport, error) {
	q := &pb.RestoreFiles{RestoreId: r.ID.String(), Step: steps[r.State].step, Path: p.Path, Beside: r.Beside, Delete: r.Delete, AddOnly: r.AddOnly,
		Scope: &pb.BackupScope{}}
	if _, err := archive.ReadStored(p.Scope, q.Scope); err != nil {
		return nil, err
	}
	if r.State != Undoing {
		if !s.isReady(from) {
			return nil, errAway(from)
		}
		way, err := s.passageOf(ctx, from, to)
		if err != nil {
			return nil, err
		}
		if r.State == Running && !way.hours.Open(s.o.Clock.Now()) {
			return nil, errClosed
		}
		info := &pb.SnapshotInfo{Number: p.Number, TakenAt: timestamppb.New(p.TakenAt), TreeSha256: p.Tree}
		origin, end, err := s.offer(ctx, place{from, p.FromRoot, p.Backup}, way.routeID, info)
		if err != nil {
			return nil, err
		}
		defer end()
		q.Origin = origin
	}
	if r.State != Previewing {
		s.noteWriting(r.ID, rootAt{to.No, p.Root})
		defer s.noteWriting(r.ID, rootAt{})
	}
	response, err := s.call(ctx, place{daemon: to, root: p.Root}, &pb.BackupRequest{Operation: &pb.BackupRequest_Restore{Restore: q}})
	return response.GetRestore(), err
}

// noteWriting holds up the backups of a root. A restore that waits for a disk does not, since that may take weeks.
func (s *Service) noteWriting(restore uuid.UUID, root rootAt) {
	s.withWorker(restore, func(w *worker) { w.writes = root })
	s.changed()
}

// noteStep stores how the step of a part has gone, unless a user has turned the restore meanwhile.
func (s *Service) noteStep(ctx context.Context, was *Restore, i int, report *pb.RestoreReport, failure error, isFinal bool) error {
	return s.o.Store.Update(ctx, "archive.restore", func(tx *store.Tx) error {
		r, err := findRestore(tx, was.ID.String())
		if err != nil || r.State != was.State {
			return err
		}
		p, step := r.Parts[i], steps[r.State]
		if failure != nil {
			r.Error = fault.Message(failure)
		} else if r.Error, p.Problems = "", problemsOf(report.GetProblems()); r.State == Previewing {
			p.Preview = previewOf(report)
		}
		if lost := p.Problems[damaged]; failure == nil && r.State == Running && lost.Count > 0 {
			if err := s.noteDamage(tx, p.Origin, lost); err != nil {
				return err
			}
			isFinal = !p.takeSpare()
		}
		if isFinal {
			p.Reached = r.State
		}
		isDone := !slices.ContainsFunc(r.Parts, func(p *Part) bool { return p.Reached != r.State })
		lacks := slices.ContainsFunc(r.Parts, func(p *Part) bool {
			_, isWhole := p.Sentences()
			return !isWhole
		})
		switch {
		case failure != nil && isFinal, isDone && lacks:
			r.State = step.failed
		case isDone:
			r.State = step.done
		}
		if r.State == Previewed && r.Start {
			r.turn(Running)
		}
		if isFinal && was.State != Previewing {
			if err := s.runAfterRestore(tx, p, was.State == Running, r.Approve); err != nil {
				return err
			}
		}
		return s.save(ctx, tx, r)
	})
}

// noteDamage reports what a restore has found, and has a scrub repair it.
func (s *Service) noteDamage(tx *store.Tx, o Origin, lost Problem) error {
	return s.decide(tx, func(b *Backup, _ []*Backup) error {
		if b.To.ID != o.From.ID || b.TargetRoot != o.FromRoot || b.Name == nil || *b.Name != o.Backup {
			return nil
		}
		return change(tx, b, func(p *Progress) {
			p.note(versionLost, p.Findings[versionLost].plus(lost))
			p.ScrubWanted, p.Scrub = true, Pass{}
		})
	})
}

// runAfterRestore has the restored directory backed up, which also ends a large change that the restore has undone.
func (s *Service) runAfterRestore(tx *store.Tx, part *Part, isRestored, approve bool) error {
	return s.decide(tx, func(b *Backup, _ []*Backup) error {
		if b.From.ID != part.To.ID || b.SourceRoot != part.Root {
			return nil
		}
		tx.Hint(func() { s.Retry(b) })
		return change(tx, b, func(p *Progress) {
			// A state that the user has asked for is no attack. A change that waits already may be one, and needs their word.
			if p.RestoredTree = ""; isRestored && (approve || p.Newest.Pinned == 0) {
				p.RestoredTree = part.Tree
			}
			if p.IsRestored = true; p.Newest.Pinned != 0 {
				p.Restores = append(p.Restores, Step{After: p.Newest.At, Lost: int64(part.Preview.Replaced + part.Preview.Removed)})
			}
		})
	})
}

func previewOf(r *pb.RestoreReport) Preview {
	p := Preview{Added: r.GetAdded(), Replaced: r.GetReplaced(), Removed: r.GetRemoved(), Touched: r.GetTouched(), Bytes: r.GetBytes()}
	for _, c := range r.GetChanges() {
		p.First = append(p.First, Change{c.GetPath(), c.GetBytes(), c.GetBefore(), c.GetAfter()})
	}
	return p
}

// Prune deletes the previews that can no longer be started, and returns how many.
func (s *Service) Prune(ctx context.Context) (n int, err error) {
	err = s.o.Store.Update(ctx, "prune restores", func(tx *store.Tx) (err error) {
		n, err = deletePreviews(tx, tx.Now().Add(-previewAge))
		return err
	})
	return n, err
}
