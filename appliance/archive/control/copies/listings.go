package copies

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// listAgain is the pause before a daemon is asked again whose listing has failed.
var listAgain = loop.Backoff{Initial: 5 * time.Second, Cap: 5 * time.Minute}

// listingState is how current the inventory of an online daemon is.
type listingState struct {
	daemon  archive.DaemonRef
	asOf    time.Time // of its last full listing, or else of its oldest resource; zero: nothing is known
	failed  bool      // its last listing failed
	pending bool      // it has yet to answer the listing that RunListings asked for
}

// listingAttempts are those since a daemon's inventory was last current.
type listingAttempts struct {
	count     int
	notBefore time.Duration // by Clock.Elapsed
	request   uuid.UUID
}

// RunListings keeps every inventory younger than ListEvery and repeats failed listings, until ctx ends. Only a listing shows
// that a copy is gone or back. A daemon that nobody has ever asked is left alone, because a listing makes it hash its content.
func (s *Service) RunListings(ctx context.Context) error {
	failures, daemons := s.o.Hub.Watch(inventory.FailureKey{}), s.o.Hub.Watch(archive.DaemonsKey{})
	defer failures.Stop()
	defer daemons.Stop()
	attempts := map[int64]listingAttempts{}
	loop.Loop{Clock: s.o.Clock, Hint: failures.C(), OtherHint: daemons.C(), Trouble: s.o.Trouble, Pause: time.Second, MaxPause: time.Minute,
		Turn: func(ctx context.Context, _ bool) (next time.Time, err error) {
			attempts, next, err = s.listDue(ctx, attempts)
			return next, err
		}}.Run(ctx)
	return nil
}

// listDue asks the daemons that are due. It waits for no answer, so that a slow daemon delays no other.
func (s *Service) listDue(ctx context.Context, before map[int64]listingAttempts) (after map[int64]listingAttempts, next time.Time, err error) {
	states, err := store.Get(ctx, s.store, func(tx store.Reader) ([]listingState, error) { return selectListingStates(tx, before) })
	if err != nil {
		return before, next, err
	}
	after = map[int64]listingAttempts{}
	now, elapsed, pause := s.o.Clock.Now(), s.o.Clock.Elapsed(), s.o.ListEvery
	for _, d := range states {
		a, tried := before[d.daemon.No]
		switch age := now.Sub(d.asOf); {
		case d.failed && !tried:
			a.notBefore = elapsed + listAgain.Initial
		case d.failed:
		case d.asOf.IsZero():
			continue
		case age > -time.Minute && age < s.o.ListEvery: // after the clock was set back, the age of a listing is unknown
			pause = min(pause, s.o.ListEvery-age)
			continue
		}
		if a.notBefore <= elapsed {
			if !d.pending {
				// This purpose lets a daemon spare idle disks.
				a.request, _, err = s.o.Inventory.Query(ctx, d.daemon.ID, inventory.ResourcesQuery(),
					pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING)
				if err != nil && !unanswered(err) {
					return before, next, err
				}
			}
			a.notBefore = elapsed + listAgain.Delay(a.count)
			a.count++
		}
		after[d.daemon.No], pause = a, min(pause, a.notBefore-elapsed)
	}
	return after, now.Add(pause), nil
}
