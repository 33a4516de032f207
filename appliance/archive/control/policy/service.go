package policy

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// maxPolicies bounds the work of one plan, which asks every policy about every source that is due.
const maxPolicies = 100

// Options of a Service; all are needed.
type Options struct {
	Store, Upkeep store.Lane
	Clock         clock.Clock
	Hub           *wake.Hub
	Queue         *batch.Queue
	Inventory     batch.Inventory
	Routes        batch.Routes
	Copies        *copies.Service
	Backups       *backups.Service
	Trouble       func(error)
}

// Service keeps policies and carries them out. Safe for concurrent use.
type Service struct {
	o       Options
	changed chan struct{} // by a user, since the last rest

	waits waits

	// Of Run's goroutine, by daemon.
	failedLook map[int64]time.Time
	lastGlance map[int64]time.Time
	watches    map[int64]*wake.Watch
	listedFor  map[uuid.UUID]backups.Snapshot // by backup; see written
}

// New makes a Service, which becomes the warden of the queue. Run does its work.
func New(o Options) *Service {
	s := &Service{o: o, changed: make(chan struct{}, 1), listedFor: map[uuid.UUID]backups.Snapshot{},
		failedLook: map[int64]time.Time{}, lastGlance: map[int64]time.Time{}, watches: map[int64]*wake.Watch{},
	}
	o.Queue.SetWarden(s)
	return s
}

// View is a policy as people see it.
type View struct {
	Policy
	Text   string               // its rule in a sentence
	Names  map[uuid.UUID]string // of the daemons that it names
	Paused bool                 // its batch is
}

func viewOf(tx store.Reader, w *world, p *Policy) (View, error) {
	v := View{Policy: *p, Text: p.Rule.Text(w.nameOf), Names: map[uuid.UUID]string{p.Rule.Source: w.nameOf(p.Rule.Source)}}
	for _, place := range slices.Concat(p.Rule.On, p.Rule.To) {
		v.Names[place.Daemon] = w.nameOf(place.Daemon)
	}
	b, err := batch.ByNo(tx, p.No)
	v.Paused = b.Paused
	return v, err
}

// find takes a name, an id, or the short id that messages show.
func (w *world) find(ref string) (*Policy, error) {
	for _, p := range w.policies {
		if p.Name == ref || p.ID.String() == ref {
			return p, nil
		}
	}
	short := slices.DeleteFunc(slices.Clone(w.policies), func(p *Policy) bool { return human.ShortID(p.ID.String()) != ref })
	if len(short) == 1 {
		return short[0], nil
	}
	return nil, fault.New(fault.NotFound, "there is no policy %q", archive.Clip(ref, 64))
}

// List reads all policies, oldest first.
func (s *Service) List(ctx context.Context) (list []View, err error) {
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		w, err := loadPolicies(tx)
		list = make([]View, len(w.policies))
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = viewOf(tx, w, w.policies[i])
		}
		return err
	})
	return list, err
}

// Show reads a policy by its name or id.
func (s *Service) Show(ctx context.Context, ref string) (v View, err error) {
	err = s.view(ctx, func(tx store.Reader, w *world) error {
		p, err := w.find(ref)
		if err == nil {
			v, err = viewOf(tx, w, p)
		}
		return err
	})
	return v, err
}

// All reads the policies without their words, oldest first.
func (s *Service) All(ctx context.Context) ([]*Policy, error) {
	return store.Get(ctx, s.o.Store, selectPolicies)
}

// Plan says what the policy would do now, by what the daemons told last, and queues nothing. With fresh they are asked first, and
// the backups of an enabled policy run.
func (s *Service) Plan(ctx context.Context, ref string, fresh bool) (v View, plan Plan, err error) {
	var failures []string
	if fresh {
		if failures, err = s.rescan(ctx, ref); err != nil {
			return v, plan, err
		}
	}
	var (
		p     *Policy
		trash []string
	)
	load := s.load
	if fresh {
		load = s.loadCompared
	}
	w, err := load(ctx, func(tx store.Reader, w *world) (err error) {
		if p, err = w.find(ref); err == nil {
			v, err = viewOf(tx, w, p)
		}
		if err == nil {
			trash, err = trashNotes(tx, p)
		}
		return err
	})
	if err != nil {
		return v, plan, err
	}
	plan = w.plan(p)
	if fresh && !p.Enabled {
		s.foreseeRefusals(ctx, &plan)
	}
	plan.Notes.Add(append(trash, failures...)...)
	return v, plan, nil
}

// rescan tells of the daemons that did not respond.
func (s *Service) rescan(ctx context.Context, ref string) (failures []string, err error) {
	v, err := s.Show(ctx, ref)
	if err == nil {
		failures, err = s.lookFor(ctx, ref)
	}
	if err != nil || !v.Enabled || !v.Rule.Refresh {
		return failures, err
	}
	w, err := s.load(ctx, anyWorld)
	if err == nil {
		err = s.runBackups(ctx, w, &v.Policy)
	}
	if err != nil || !v.Rule.evictsFolders() {
		return failures, err
	}
	return s.lookFor(ctx, ref) // evictions go by what the backups have written
}

// Create stores a policy, which does nothing until it is enabled. Conflict: the name is taken.
func (s *Service) Create(ctx context.Context, name string, r Rule, by string) error {
	if err := validName(name); err != nil {
		return err
	}
	return s.update(ctx, func(tx *store.Tx, w *world) error {
		if _, err := w.find(name); err == nil {
			return fault.New(fault.Conflict, "there is a policy %s already", name)
		}
		p, err := w.newPolicy(tx, name, by)
		if err != nil {
			return err
		}
		if err := s.setRule(tx, w, p, r); err != nil {
			return err
		}
		return save(ctx, tx, p)
	})
}

// newPolicy makes one that still needs its rule.
func (w *world) newPolicy(tx *store.Tx, name, by string) (*Policy, error) {
	if len(w.policies) >= maxPolicies {
		return nil, fault.New(fault.Conflict, "there are %d policies, which is the limit", maxPolicies)
	}
	b, err := batch.NewStanding(tx, by)
	if err != nil {
		return nil, err
	}
	return &Policy{No: b.No, ID: b.ID, Name: name, Rule: Rule{Ignore: folder.LitterPatterns()}}, nil
}

// completeRule checks a rule that is to replace that of p, and fills in what it inherits.
func (w *world) completeRule(p *Policy, r *Rule) error {
	if r.Ignore == nil {
		r.Ignore = p.Rule.Ignore
	}
	r.completeThinning(&p.Rule)
	if err := cmp.Or(r.inheritBackup(&p.Rule), r.complete()); err != nil {
		return err
	}
	if w.machine(r.Source).No == 0 {
		return fault.Field("source", "there is no daemon %s", r.Source)
	}
	for i, place := range slices.Concat(r.On, r.To) {
		if w.machine(place.Daemon).No == 0 {
			return fault.Field(r.fieldOf(i), "there is no daemon %s", place.Daemon)
		}
	}
	r.ReviewEvictions = false
	return nil
}

// setRule gives the policy a rule, and forgets what was judged by the former one.
func (s *Service) setRule(tx *store.Tx, w *world, p *Policy, r Rule) error {
	if err := w.completeRule(p, &r); err != nil {
		return err
	}
	if p.Rule.Source != r.Source {
		if err := deleteMembers(tx, p.No); err != nil {
			return err
		}
	}
	if p.Rule.Source != r.Source || r.Refresh {
		if err := copies.ForgetComparisons(tx, p.No); err != nil {
			return err
		}
	}
	if r.Backup == nil && (p.Rule.Source != r.Source || !r.Refresh) {
		if err := s.o.Backups.Keep(tx, p.No, nil); err != nil {
			return err
		}
	}
	if err := s.o.Copies.RenewComparisons(tx, p.No); err != nil {
		return err
	}
	p.Rule = r
	p.Revision++
	return batch.ResetStanding(tx, p.No, "policy "+p.Name, r.Hours)
}

func save(ctx context.Context, tx *store.Tx, p *Policy) error {
	if p.UpdatedAt = tx.Now(); !p.Enabled {
		p.Unmet, p.UnmetWhy, p.UnmetSince = 0, "", time.Time{}
	}
	if err := putPolicy(tx, p); err != nil {
		return err
	}
	return audit.RecordAct(ctx, tx, p.ID.String())
}

func (s *Service) update(ctx context.Context, fn func(*store.Tx, *world) error) error {
	return s.o.Store.Update(ctx, "archive.policy", func(tx *store.Tx) error {
		w, err := loadPolicies(tx)
		if err != nil {
			return err
		}
		s.o.Queue.Changed(tx)
		return fn(tx, w)
	})
}

// view is update for reading.
func (s *Service) view(ctx context.Context, fn func(store.Reader, *world) error) error {
	return s.o.Store.View(ctx, func(tx store.Reader) error {
		w, err := loadPolicies(tx)
		if err != nil {
			return err
		}
		return fn(tx, w)
	})
}

// change carries out a person's decision about a policy.
func (s *Service) change(ctx context.Context, ref string, fn func(*store.Tx, *world, *Policy) error) error {
	return s.update(ctx, func(tx *store.Tx, w *world) error {
		p, err := w.find(ref)
		if err == nil {
			err = fn(tx, w, p)
		}
		if err != nil {
			return err
		}
		tx.Hint(s.endRest)
		return save(ctx, tx, p)
	})
}

func (s *Service) endRest() { wake.Hint(s.changed) }

// Replace gives a policy another rule. One that is enabled stays so, and plans its jobs anew. Conflict: it could then evict or expire
// more than so far, and that is not confirmed.
func (s *Service) Replace(ctx context.Context, ref string, r Rule, confirmed bool, by string) error {
	return s.change(ctx, ref, func(tx *store.Tx, w *world, p *Policy) error {
		old := p.Rule
		if err := s.setRule(tx, w, p, r); err != nil {
			return err
		}
		if p.Enabled {
			if err := enable(tx, p, by); err != nil {
				return err
			}
			if !confirmed && p.Rule.mayRemoveMore(old) {
				return fault.New(fault.Conflict, "the changed policy could evict or expire more, so the change must be confirmed; nothing was changed").
					At("confirm")
			}
		}
		return s.o.Queue.StopStanding(tx, p.No, "its policy was changed")
	})
}

// Enable has the policy queue jobs. revision is that of the dry run which the person has seen; Conflict: the rule is another by now.
func (s *Service) Enable(ctx context.Context, ref string, revision int64, by string) error {
	return s.change(ctx, ref, func(tx *store.Tx, _ *world, p *Policy) error {
		if revision != p.Revision {
			return fault.New(fault.Conflict, "the policy is at revision %d, not %d: look at its dry run again", p.Revision, revision)
		}
		if !p.Enabled {
			if err := s.o.Queue.RenewRetention(tx, p.ID); err != nil {
				return err
			}
		}
		return enable(tx, p, by)
	})
}

func enable(tx *store.Tx, p *Policy, by string) error {
	p.Enabled, p.Rule.ReviewEvictions = true, false
	p.InterruptedAt = time.Time{}
	return batch.RunAs(tx, p.No, by)
}

// Disable takes the policy's items out of the queue and cancels its evicts; those in the trash wait, see Hold. Copies under way
// finish, and other policies still give up nothing that it needs.
func (s *Service) Disable(ctx context.Context, ref string) error { return s.disable(ctx, ref, false) }

// Interrupt disables a policy for a recovery. It needs attention until it is enabled or disabled.
func (s *Service) Interrupt(ctx context.Context, ref string) error { return s.disable(ctx, ref, true) }

func (s *Service) disable(ctx context.Context, ref string, isInterrupted bool) error {
	return s.change(ctx, ref, func(tx *store.Tx, _ *world, p *Policy) error {
		p.Enabled, p.InterruptedAt = false, time.Time{}
		if isInterrupted {
			p.InterruptedAt = tx.Now()
		}
		return s.o.Queue.StopStanding(tx, p.No, "its policy was disabled")
	})
}

// Retry ends every wait that earlier failures and cancellations have caused. It approves no large change.
func (s *Service) Retry(ctx context.Context, ref string) error {
	return s.change(ctx, ref, func(tx *store.Tx, _ *world, p *Policy) error {
		if err := forgive(tx, p.No); err != nil {
			return err
		}
		all, err := s.o.Backups.Load(tx)
		if err != nil {
			return err
		}
		for _, b := range all {
			if b.Policy.No == p.No && b.Failure.Count+len(b.Problems) > 0 {
				tx.Hint(func() { s.o.Backups.Retry(b) })
			}
		}
		if err := s.o.Copies.RenewComparisons(tx, p.No); err != nil {
			return err
		}
		return batch.Hurry(tx, p.No)
	})
}

// Forget has the policy no longer keep content that was evicted and has no sound copy, or that its source has dropped and that
// lacks a copy which cannot be made. It ends the alerts about that content, and about what its backups have lost.
func (s *Service) Forget(ctx context.Context, ref string) error {
	_, plan, err := s.Plan(ctx, ref, false)
	if err != nil {
		return err
	}
	return s.change(ctx, ref, func(tx *store.Tx, _ *world, p *Policy) error {
		for _, d := range plan.Decisions {
			if !d.Lost || d.backup != "" {
				continue
			}
			if err := copies.DismissIncomplete(tx, d.Key); err != nil {
				return err
			}
			if d.Dropped && d.Copies == 0 && d.Key != "" {
				if err := copies.DismissAll(tx, d.Key); err != nil {
					return err
				}
			}
			if d.Dropped {
				if err := putMember(tx, p.No, memberChange{key: d.Key}); err != nil {
					return err
				}
			}
			if d.Copies > 0 && !d.byHand && !d.unplaced {
				continue
			}
			if err := copies.DismissReported(tx, p.No, d.Key); err != nil {
				return err
			}
			if err := deleteGivenUp(tx, p.No, d.Key); err != nil {
				return err
			}
		}
		return s.o.Backups.Forget(tx, p.No)
	})
}

// Remove deletes a policy. Copies stay, and it is stopped as by Disable.
func (s *Service) Remove(ctx context.Context, ref string) error {
	return s.update(ctx, func(tx *store.Tx, w *world) error {
		p, err := w.find(ref)
		if err != nil {
			return err
		}
		if err := s.o.Queue.StopStanding(tx, p.No, "its policy was removed"); err != nil {
			return err
		}
		if err := copies.DismissReported(tx, p.No, ""); err != nil {
			return err
		}
		if err := cmp.Or(deletePolicy(tx, p.No), copies.ForgetComparisons(tx, p.No)); err != nil {
			return err
		}
		if err := batch.EndStanding(tx, p.No); err != nil {
			return err
		}
		return audit.RecordAct(ctx, tx, p.ID.String())
	})
}

// Prune deletes old items of policies, and returns how many.
func (s *Service) Prune(ctx context.Context) (int, error) {
	return sliced.Update(ctx, s.o.Upkeep, "prune policy items", 1, func(tx *store.Tx) (int, error) {
		n, err := pruneItems(tx, 500)
		return int(n), err
	})
}
