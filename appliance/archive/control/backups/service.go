package backups

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/refusal"
	"signalbox/store"
)

// Key of the hub is woken when a backup or a restore has changed.
type Key struct{}

// Options of a Service; all are needed.
type Options struct {
	Store     store.Lane
	Clock     clock.Clock
	Hub       *wake.Hub
	Inventory batch.Inventory
	Routes    *route.Routes
	// Policies reads all, by number.
	Policies func(store.Reader) (map[int64]*Policy, error)
	Scrubs   copies.Settings
	// MayExpire is false while nothing may be deleted by age.
	MayExpire func() bool
	// MachineDigest is that of the server's machine; "" if it has none.
	MachineDigest string
	Listener      registry.LocalListener
	RefusalOf     func(archive.DaemonRef) refusal.Refusal
	Trouble       func(error)
}

// Service runs backups and restores. Safe for concurrent use.
type Service struct {
	o     Options
	lines sync.Map // by daemon: *line

	mu         sync.Mutex
	ctx        context.Context // of Run; nil while that does not run
	group      sync.WaitGroup
	workers    map[uuid.UUID]*worker // by backup or restore
	migrations map[rootAt]*migration
}

// New makes a Service. Run does its work.
func New(o Options) *Service {
	return &Service{o: o, workers: map[uuid.UUID]*worker{}, migrations: map[rootAt]*migration{}}
}

// worker is what this process does about a backup or a restore. The service's lock guards it.
type worker struct {
	run, scrub, check task
	wanted            bool   // a user waits for a run that begins after their request
	scrubsSource      bool   // its scan does, slowly
	writes            rootAt // of a restore: the root that it is changing now
	// The destination has shown on the connection checked that it has its snapshots, and on ran has last compared its plain copy.
	checked, ran *line
	busy         []string // paths to capture
}

// task is work that has one goroutine at a time.
type task struct {
	cancel   context.CancelFunc // nil: it does not run
	failures int
	retryAt  time.Time
	lines    [2]*line // of the last attempt; on another one it is tried again at once
}

var retryPause = loop.Backoff{Initial: 2 * time.Second, Cap: 15 * time.Minute}

func (s *Service) changed() { s.o.Hub.Wake(Key{}) }

// workerOf needs the lock.
func (s *Service) workerOf(id uuid.UUID) *worker {
	if s.workers[id] == nil {
		s.workers[id] = &worker{}
	}
	return s.workers[id]
}

// withWorker takes the lock.
func (s *Service) withWorker(id uuid.UUID, fn func(*worker)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn(s.workerOf(id))
}

// Run starts what is due until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	hint := make(chan struct{}, 1)
	for _, key := range []any{Key{}, batch.Key{}, archive.DaemonsKey{}} {
		defer s.o.Hub.Notify(key, func() { wake.Hint(hint) }).Stop()
	}
	s.mu.Lock()
	s.ctx = ctx
	s.mu.Unlock()
	loop.Loop{Clock: s.o.Clock, Hint: hint, Trouble: s.o.Trouble, Pause: 5 * time.Second, MaxPause: 5 * time.Minute,
		Turn: func(ctx context.Context, _ bool) (time.Time, error) { return s.turn(ctx) }}.Run(ctx)
	s.mu.Lock()
	s.ctx = nil
	s.mu.Unlock()
	s.group.Wait()
	return nil
}

// turn reads under the lock, so that it never starts again what has ended meanwhile.
func (s *Service) turn(ctx context.Context) (next time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*Backup
	var restores []*Restore
	if err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
		if all, err = s.Load(tx); err == nil {
			restores, err = loadOpenRestores(tx)
		}
		return err
	}); err != nil {
		return next, err
	}
	known := map[uuid.UUID]bool{}
	for _, r := range restores {
		known[r.ID] = true
		next = clock.Sooner(next, s.driveRestore(r))
	}
	for _, b := range all {
		known[b.ID] = true
		w := s.workerOf(b.ID)
		next = clock.Sooner(next, s.driveCheck(b, w))
		// A scan would record a directory that is half restored.
		if slices.ContainsFunc(restores, func(r *Restore) bool { return s.workerOf(r.ID).writes == b.sourceAt() }) {
			w.run.stop()
			continue
		}
		next = clock.Sooner(next, clock.Sooner(s.driveRun(b, w, all), s.driveScrub(b, w, all)))
	}
	for id, w := range s.workers {
		if !known[id] {
			w.run.stop()
			w.scrub.stop()
			w.check.stop()
			delete(s.workers, id)
		}
	}
	return next, nil
}

func (t *task) stop() {
	if t.cancel != nil {
		t.cancel()
	}
}

// start runs a task if it is due, and otherwise returns when it is. It needs the lock.
func (s *Service) start(t *task, due time.Time, within string, from, to *batch.Machine, work func(context.Context) error) (next time.Time) {
	now, lines := s.o.Clock.Now(), [2]*line{s.lineTo(from), s.lineTo(to)}
	if t.failures > 0 && lines == t.lines && t.retryAt.Sub(now) <= retryPause.Cap {
		due = clock.Later(due, t.retryAt)
	}
	if h, _ := hours.Parse(within); !h.Always() { // checked when they were set
		due = h.NextOpen(clock.Later(due, now))
	}
	if t.cancel != nil {
		return time.Time{}
	} else if due.After(now) {
		return due
	}
	ctx, cancel := context.WithCancel(s.ctx)
	t.cancel, t.lines = cancel, lines
	s.group.Go(func() {
		defer s.changed()
		defer cancel()
		err := work(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		if t.cancel = nil; err == nil || ctx.Err() != nil {
			t.failures = 0
		} else {
			t.failures, t.retryAt = t.failures+1, s.o.Clock.Now().Add(retryPause.Delay(t.failures))
		}
	})
	return time.Time{}
}

// after is an interval after a stored time. One that lies ahead, as after the clock was set back, is overdue.
func (s *Service) after(at time.Time, interval time.Duration) time.Time {
	if at.Sub(s.o.Clock.Now()) > time.Minute {
		return time.Time{}
	}
	return at.Add(interval)
}

// update changes a backup's stored progress, and b with it.
func (s *Service) update(ctx context.Context, b *Backup, change func(*store.Tx, *Progress) error) error {
	var stored Progress
	err := s.o.Store.Update(ctx, "archive.backup", func(tx *store.Tx) (err error) {
		tx.Hint(s.changed)
		stored, err = updateProgress(tx, b.ID, func(p *Progress) error { return change(tx, p) })
		return err
	})
	if err == nil {
		b.Progress = stored
	}
	return err
}

// checkPatience ends a check before a client gives up.
const checkPatience = 20 * time.Second

// Check has the chosen backups run now, and waits a while for them. Their statuses say which are still running.
func (s *Service) Check(ctx context.Context, chosen func(*Backup) bool) error {
	patient, cancel := context.WithTimeout(ctx, checkPatience)
	defer cancel()
	changes := s.o.Hub.Watch(Key{})
	defer changes.Stop()
	all, err := store.Get(ctx, s.o.Store, s.Load)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(b *Backup) bool { return !chosen(b) })
	for _, b := range all {
		s.lookForDisk(patient, b.From)
		s.lookForDisk(patient, b.To)
	}
	for _, b := range all {
		s.Retry(b)
	}
	for slices.ContainsFunc(all, s.isRunning) && patient.Err() == nil {
		select {
		case <-changes.C():
		case <-patient.Done():
		}
	}
	return ctx.Err()
}

// Retry has a backup run as soon as it can, whatever has failed before.
func (s *Service) Retry(b *Backup) {
	defer s.changed()
	s.withWorker(b.ID, func(w *worker) {
		w.wanted, w.run.failures = true, 0
		if m := s.migrations[rootAt{b.To.No, b.TargetRoot}]; m != nil {
			m.retryAt = time.Time{}
		}
	})
}

func (s *Service) isRunning(b *Backup) (is bool) {
	s.withWorker(b.ID, func(w *worker) { is = s.ctx != nil && (w.wanted || w.run.cancel != nil) })
	return is
}

// lookForDisk has a daemon check at once for a disk that is away. If that is back, the daemon connects anew instead of responding.
func (s *Service) lookForDisk(ctx context.Context, m *batch.Machine) {
	if m.Away.Disk && s.lineTo(m) != nil && s.askForStorage(ctx, m, nil) != nil {
		_ = s.askForStorage(ctx, m, nil) // its status says whether it is still away
	}
}

// askForStorage renews what is known of a daemon's roots. create may be nil.
func (s *Service) askForStorage(ctx context.Context, m *batch.Machine, create *pb.RootRequest) error {
	q := &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE, CreateRoot: create}
	return inventory.Fetch(ctx, s.o.Inventory, m.ID, q, pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING)
}
