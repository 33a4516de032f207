package inventory

import (
	"context"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// HistoryDays is how long the history of storage reaches back.
const HistoryDays = 400

const oneDay = 24 * time.Hour

// StorageDay is what a root reported last on a day.
type StorageDay struct {
	RootID      string
	Day         time.Time // its beginning in UTC
	Total, Free int64
}

// firstOf is the earliest of the last so many days.
func firstOf(days int, now time.Time) time.Time {
	return now.Truncate(oneDay).Add(-time.Duration(days-1) * oneDay)
}

// StorageHistory reads the last days of a daemon's roots, oldest first. A day without a report is missing.
func (i *Inventory) StorageHistory(ctx context.Context, daemon uuid.UUID, days int) ([]StorageDay, error) {
	return readOf(ctx, i, daemon, func(tx store.Reader, d Daemon) ([]StorageDay, error) {
		return selectStorageDays(tx, d.Ref.No, firstOf(days, i.o.Clock.Now()))
	})
}

// AskForStorage asks the daemons whose roots were last reported half a day ago, so that the history has the days without jobs
// too. It returns how many were asked.
func (i *Inventory) AskForStorage(ctx context.Context) (asked int, err error) {
	due, err := store.Get(ctx, i.store, func(tx store.Reader) ([]uuid.UUID, error) {
		return selectStorageDue(tx, i.o.Clock.Now().Add(-oneDay/2))
	})
	for _, daemon := range due {
		switch _, _, err := i.Query(ctx, daemon, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE},
			pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING); {
		case err == nil:
			asked++
		case fault.CodeOf(err) == fault.Internal: // one that is offline or busy is asked the next time
			return asked, err
		}
	}
	return asked, err
}
