package copies

import (
	"context"
	"maps"
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/store"
)

// DeletionKept is how long a Deletion is remembered.
const DeletionKept = 24 * time.Hour

// Deletion is a folder whose files its daemon has found neither in their place nor in another, and which has a copy elsewhere.
// That ends its absence, since nothing is lost.
type Deletion struct {
	DaemonNo int64
	Was      *pb.ResourceSummary
	At       time.Time
}

// ResourceID names the folder at its daemon.
func (d Deletion) ResourceID() string { return d.Was.GetResource().GetResourceId() }

// Name is that of the folder.
func (d Deletion) Name() string { return inventory.NameOf(d.Was) }

// DeletionState is what has become of a deleted folder.
type DeletionState int

// The states.
const (
	Deleted DeletionState = iota
	Emptied
	Refilled // it has other files
	Restored // its daemon has its files again
)

// State reads what has become of the folder.
func (d Deletion) State(tx store.Reader) (DeletionState, error) {
	left, err := remainsOf(tx, keyOfSummary(d.Was), nil)
	if err != nil {
		return Deleted, err
	}
	now, listed, err := selectSummary(tx, place{d.DaemonNo, d.ResourceID()})
	switch {
	case left.intactAt[d.DaemonNo] > 0:
		return Restored, err
	case !listed:
		return Deleted, err
	case now.GetLogicalBytes() == 0:
		return Emptied, err
	}
	return Refilled, err
}

// IntactAt reads the numbers of the daemons that have the folder as it was.
func (d Deletion) IntactAt(tx store.Reader) ([]int64, error) {
	left, err := remainsOf(tx, keyOfSummary(d.Was), nil)
	return slices.Collect(maps.Keys(left.intactAt)), err
}

// MayBeMoved is as in Loss.
func (d Deletion) MayBeMoved(tx store.Reader) (bool, error) {
	age := tx.Now().Sub(d.At).Abs()
	if age < tidyTime || age >= maxSearchWait {
		return age < tidyTime, nil
	}
	return isHashing(tx, d.DaemonNo)
}

// AfterDeletion returns the name, the state and IntactAt of a deleted folder. The name is "" if the deletion is too old.
func (s *Service) AfterDeletion(ctx context.Context, daemonNo int64, resourceID string) (name string, state DeletionState, intactAt []int64, err error) {
	err = s.store.View(ctx, func(tx store.Reader) error {
		list, err := Deletions(tx)
		i := slices.IndexFunc(list, func(d Deletion) bool { return d.DaemonNo == daemonNo && d.ResourceID() == resourceID })
		if err != nil || i < 0 {
			return err
		}
		name = list[i].Name()
		if intactAt, err = list[i].IntactAt(tx); err != nil {
			return err
		}
		state, err = list[i].State(tx)
		return err
	})
	return name, state, intactAt, err
}

// LossSettles is how long policies get to judge a loss, so that one message can tell of both.
const LossSettles = 30 * time.Second

// GoneSince counts what a root, or with "" a whole daemon, has been found to lack since a time, and still does. It is not known before the daemon
// has listed its content and checked its disk, nor before LossSettles has passed.
func (s *Service) GoneSince(ctx context.Context, daemonNo int64, root string, since time.Time) (n int, known bool, err error) {
	counts := func(was *pb.ResourceSummary, at time.Time) bool {
		return !at.Before(since) && (root == "" || was.GetContentRootId() == root)
	}
	err = s.store.View(ctx, func(tx store.Reader) (err error) {
		n = 0
		known, err = isListedAfter(tx, daemonNo, since)
		if err != nil || !known {
			return err
		}
		absences, err := selectAbsencesOf(tx, daemonNo)
		if err != nil {
			return err
		}
		count := func(at time.Time) {
			n++
			known = known && tx.Now().Sub(at).Abs() >= LossSettles
		}
		for _, a := range absences {
			switch {
			case !counts(a.was, a.since):
			case a.state == gone:
				count(a.since)
			case a.due == dueNow:
				known = false
			}
		}
		deletions, err := Deletions(tx)
		for _, d := range deletions {
			if d.DaemonNo != daemonNo || !counts(d.Was, d.At) {
				continue
			}
			state, err := d.State(tx)
			if err != nil {
				return err
			}
			if state != Restored {
				count(d.At)
			}
		}
		return err
	})
	return n, known, err
}
