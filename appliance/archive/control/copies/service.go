package copies

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Settings are what daemons are told about scrubs.
type Settings struct {
	Age   time.Duration // 0: only when asked
	Rate  int64         // bytes per second; 0: no bound
	Hours string
}

// Options of a Service.
type Options struct {
	Settings  Settings
	Inventory *inventory.Inventory
	Commands  *command.Queue
	// Backups returns a service that is made after this one.
	Backups func() Backups
	// ListEvery is the age at which an inventory is renewed.
	ListEvery time.Duration
	// Fence refuses the write of a link that no longer owns its generation.
	Fence func(tx *store.Tx, link archive.Link) error
	Clock clock.Clock
	Hub   *wake.Hub
	// OnRot is told of a copy with more rotten files than before, in the transaction that stores that.
	OnRot func(tx *store.Tx, daemon archive.DaemonRef, r *pb.CopyReport) error
	// OnAlert is called when a copy becomes missing or lost, in the transaction that stores that.
	OnAlert func(tx *store.Tx, daemon uuid.UUID, alert Alert, onlyInTrash bool) error
	// OnAccept is told the key that content has with the bytes that a user accepts, in the transaction that stores that.
	OnAccept func(tx *store.Tx, key string) error
	// Scrubbed is told of each scrub that has ended, after the commit.
	Scrubbed func(r *pb.CopyReport)
	// Trouble is told of background work that is tried again.
	Trouble func(error)
}

// Service keeps what is known of copies. Safe for concurrent use.
type Service struct {
	store store.Lane
	o     Options

	mu     sync.Mutex
	recent *snapshot

	comparing chan struct{}             // held while folders are compared
	fetches   map[place]listingAttempts // under comparing: of trees that daemons could not give
	undecided map[place]undecided       // under comparing: of evicted files
	unlisted  []*unlistedEviction       // under comparing: those that are still to be tried
}

// outdatedKey is woken when the inventory is to be asked about a copy.
type outdatedKey struct{}

// New makes a Service. Start must be called before daemons may register, and Run runs beside it.
func New(store store.Lane, o Options) *Service {
	return &Service{store: store, o: o, comparing: make(chan struct{}, 1), fetches: map[place]listingAttempts{}, undecided: map[place]undecided{}}
}

// Start learns from the jobs of a database that kept less about copies.
func (s *Service) Start(ctx context.Context) error {
	var steps []done
	err := s.store.View(ctx, func(tx store.Reader) (err error) {
		if s.unlisted, err = selectUnlistedEvictions(tx); err == nil {
			steps, err = selectUnlearnt(tx)
		}
		return err
	})
	if err != nil || len(steps) == 0 {
		return err
	}
	return s.store.Update(ctx, "copies of earlier jobs", func(tx *store.Tx) error {
		for _, d := range steps {
			if err := s.learn(tx, d, false); err != nil && !fault.Is(err, fault.Corrupt) {
				return err
			}
		}
		return nil
	})
}

// OnForget deletes what is kept of a daemon that is forgotten.
func (s *Service) OnForget(tx *store.Tx, daemonNo int64) error { return forgetDaemon(tx, daemonNo) }

// outdate has the inventory asked about a copy that has come, gone or changed.
func (s *Service) outdate(tx *store.Tx, p place) error {
	s.changed(tx)
	return markOutdated(tx, p)
}

func (s *Service) changed(tx *store.Tx) { tx.Hint(func() { s.o.Hub.Wake(outdatedKey{}) }) }

// Run keeps the inventory of changed copies current until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.keepAsking(ctx, outdatedKey{}, selectBehind, func(d archive.DaemonRef, _ bool) error { return s.ask(ctx, d) })
	return nil
}

// askAgain is the pause after a daemon could not answer. Each question has it list all its content.
var askAgain = loop.Backoff{Initial: time.Second, Cap: 5 * time.Minute}

// keepAsking asks the due daemons whenever the key is woken, and at growing intervals while some stay due. Each gets one question at
// a time, so that previews keep their places in its queue.
func (s *Service) keepAsking(ctx context.Context, key any, selectDue func(store.Reader) ([]archive.DaemonRef, error),
	ask func(d archive.DaemonRef, hinted bool) error) {
	hints, daemons := s.o.Hub.Watch(key), s.o.Hub.Watch(archive.DaemonsKey{})
	defer hints.Stop()
	defer daemons.Stop()
	retries := 0
	turn := func(ctx context.Context, hinted bool) (next time.Time, err error) {
		if retries++; hinted {
			retries = 0
		}
		due, err := store.Get(ctx, s.store, selectDue)
		if err != nil || len(due) == 0 {
			return next, err
		}
		failures := make([]error, len(due))
		var wg sync.WaitGroup
		for i, d := range due {
			wg.Go(func() { failures[i] = ask(d, hinted) })
		}
		resume := loop.Idle(s.o.Clock)
		wg.Wait()
		resume()
		return s.o.Clock.Now().Add(askAgain.Delay(retries)), errors.Join(slices.DeleteFunc(failures, unanswered)...)
	}
	loop.Loop{Clock: s.o.Clock, Hint: hints.C(), OtherHint: daemons.C(), Turn: turn, Trouble: s.o.Trouble, Pause: time.Second,
		MaxPause: time.Minute}.Run(ctx)
}

func (s *Service) ask(ctx context.Context, d archive.DaemonRef) error {
	list, err := store.Get(ctx, s.store, func(tx store.Reader) ([]change, error) { return selectOutdated(tx, d.No, perCommand) })
	if err != nil || len(list) == 0 {
		return err
	}
	q := inventory.ResourcesQuery()
	for _, c := range list {
		q.ResourceIds = append(q.ResourceIds, c.resource)
	}
	asked := s.o.Clock.Now()
	// For this purpose a daemon does not pass over content that it has still to read, which would then count as gone.
	if err := inventory.Fetch(ctx, s.o.Inventory, d.ID, q, pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT); err != nil {
		return err
	}
	var current int
	err = s.store.Update(ctx, "copies are current", func(tx *store.Tx) error {
		current = 0
		for _, c := range list {
			if err := s.noteNeverListed(tx, place{d.No, c.resource}, asked); err != nil {
				return err
			}
			if ok, err := markCurrent(tx, d.No, c); err != nil {
				return err
			} else if ok {
				current++
			}
		}
		if current > 0 && len(list) == perCommand {
			s.changed(tx) // there may be more
		}
		return nil
	})
	if err == nil && current < len(list) {
		return errHashing
	}
	return err
}

var errHashing = fault.New(fault.Unavailable, "the daemon is still hashing")
