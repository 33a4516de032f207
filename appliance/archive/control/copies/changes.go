package copies

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Change is how the files of a copy differ from those that were last read back; "" if they do not, or nobody has read them.
type Change string

// The changes. Both queue a scrub, except for the edits of a folder that is only a source.
const (
	// Changed: a file has another size or mtime, the copy was seen missing, or a step found other bytes. The reading no longer counts.
	Changed Change = "changed"
	// Touched: only an inode or ctime differs. The reading counts for the verdict, but justifies no eviction.
	Touched Change = "touched"
)

const (
	stateUnknown = pb.ReadState_READ_STATE_UNSPECIFIED
	stateAsRead  = pb.ReadState_READ_STATE_AS_READ
	stateTouched = pb.ReadState_READ_STATE_TOUCHED
	stateChanged = pb.ReadState_READ_STATE_CHANGED
)

// Values of archive_copies.changed.
const (
	unchanged    = iota
	readingEnded // and no scrub was ordered for that
	scrubOrdered
	restored // from the trash, and not listed as readable yet
	restoredScrubOrdered
)

// stateOf is what a summary says of the files, unless a scrub has read them since.
func stateOf(s *pb.ResourceSummary, r *pb.CopyReport) pb.ReadState {
	if s.GetChangeId() != 0 && s.GetChangeId() == r.GetSettledChangeId() {
		return stateAsRead
	}
	return s.GetReadState()
}

// OnListed is told of resources as a daemon has listed them for a request of that time, in the transaction that stores them. It
// ends the readings that no longer hold, and orders the scrubs that the daemon does not queue by itself (archive 11.4).
func (s *Service) OnListed(tx *store.Tx, d archive.DaemonRef, asked time.Time, list []*pb.ResourceSummary) error {
	if err := s.reviewListed(tx, d.No, asked, list); err != nil {
		return err
	}
	var due, back []string
	for _, m := range list {
		at := place{d.No, m.GetResource().GetResourceId()}
		k, err := selectKnown(tx, at, m.GetChangeId() != 0)
		if err != nil {
			return err
		}
		state := stateOf(m, k.report)
		if until := k.endedUntil(m, state, asked); !until.IsZero() {
			if err := endReadings(tx, at, until); err != nil {
				return err
			}
			if k, err = selectKnown(tx, at, false); err != nil {
				return err
			}
		}
		if plain(m.GetResource().GetIdentity()) {
			s.mayCompare(tx)
			if err := noteWhole(tx, at, keyOfSummary(m), m.GetFileCount()); err != nil {
				return err
			}
		}
		if k.changed == restored && readable(m) {
			back = append(back, at.resource)
		}
		switch {
		case k.changed != readingEnded || state == stateChanged || state == stateTouched || len(k.readings(m)) > 0 || !readable(m):
		case plain(m.GetResource().GetIdentity()) && !k.committed && state == stateAsRead: // a source in use is scrubbed by age, not for each edit
			if err := setChanged(tx, at, unchanged); err != nil {
				return err
			}
		default:
			due = append(due, at.resource)
		}
	}
	if err := s.orderAgain(tx, d, back, restoredScrubOrdered); err != nil {
		return err
	}
	return s.orderAgain(tx, d, due, scrubOrdered)
}

// OnAbsent is told of resources that a request of that time should have shown and did not. A plain tree is also left out while
// it is hashed, so only its daemon can say that it is missing.
func (s *Service) OnAbsent(tx *store.Tx, daemonNo int64, asked time.Time, ids []string) error {
	for _, id := range ids {
		torrent, err := isTorrent(tx, place{daemonNo, id})
		if err == nil && torrent {
			err = endReadings(tx, place{daemonNo, id}, asked)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readings gives the times of what counts as evidence for a copy.
func (k *known) readings(m *pb.ResourceSummary) (times []time.Time) {
	tree, size := plain(m.GetResource().GetIdentity()), int64(OwnBytes(m))
	if k.verifiedKey != "" && (tree || k.verifiedBytes >= size) {
		times = append(times, k.verifiedAt)
	}
	if !k.scrubbedAt.IsZero() {
		times = append(times, k.scrubbedAt)
	}
	if !k.wholeAt.IsZero() {
		times = append(times, k.wholeAt)
	}
	if k.sentKey != "" && !tree && k.sentBytes >= size {
		times = append(times, k.sentAt)
	}
	return times
}

// endedUntil is the time before which readings no longer hold for a listed copy; zero if all do. Without a record of the files
// that were read, their mtime is held against the time of the reading.
func (k *known) endedUntil(m *pb.ResourceSummary, state pb.ReadState, asked time.Time) (until time.Time) {
	lacking := m.GetCompletedSelectedBytes() < m.GetSelectedBytes() && !plain(m.GetResource().GetIdentity()) && !unhashed(m) &&
		m.GetBackendState() != pb.BackendState_BACKEND_STATE_CHECKING
	switch {
	case state == stateChanged, state == stateUnknown && lacking:
		until = asked
	case state == stateUnknown && m.GetNewestMtime() != nil:
		until = m.GetNewestMtime().AsTime()
	}
	if !slices.ContainsFunc(k.readings(m), until.After) {
		return time.Time{}
	}
	return until
}

// readable reports a copy whose scrub could count as a reading.
func readable(m *pb.ResourceSummary) bool {
	return m.GetContentRootId() != "" && settled(m) && selectionKnown(m) && m.GetBackendState() != pb.BackendState_BACKEND_STATE_CHECKING
}

// orderAgain does not keep a restored copy waiting for the hours of scrubs: somebody needs it now.
func (s *Service) orderAgain(tx *store.Tx, d archive.DaemonRef, ids []string, mark int) error {
	if err := s.order(tx, d, ids, mark == restoredScrubOrdered); err != nil {
		return err
	}
	for _, id := range ids {
		if err := setChanged(tx, place{d.No, id}, mark); err != nil {
			return err
		}
	}
	return nil
}

// Unsettled reports whether the files of a copy that was just listed differ from those that were last read.
func Unsettled(tx store.Reader, daemonNo int64, m *pb.ResourceSummary) (bool, error) {
	r, err := Report(tx, daemonNo, m.GetResource().GetResourceId())
	state := stateOf(m, r)
	return state == stateChanged || state == stateTouched, err
}

// ChangeText says why the reading of a Changed copy has ended.
func (x *Copy) ChangeText() string {
	if x.ChangedFile != "" {
		return fmt.Sprintf("%s at %s has changed since it was verified", x.ChangedFile, x.Daemon)
	}
	return fmt.Sprintf("the copy at %s has changed or was missing since it was verified", x.Daemon)
}
