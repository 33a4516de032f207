package server

import (
	"context"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/kit/human"
)

// buildHoldBack is the plane that frees space on a disk that is nearly full, and says that events are held back meanwhile.
func buildHoldBack(_ context.Context, b *base, s *services) (plane, error) {
	prune := func(ctx context.Context) error {
		if err := s.capacity.EnforceNow(ctx); err != nil {
			return err
		}
		_, err := b.pruning.Guard(s.agents.pruneRecords)(ctx)
		return err
	}
	return plane{
		runners: []runner{{"disk space", b.offClock(func(ctx context.Context) error { b.db.KeepSpace(ctx, prune); return nil })}},
		metrics: []prometheus.Collector{
			gauge("signalbox_disk_reserve_bytes", "Space set aside for starting and pruning on a full disk.",
				func() float64 { return float64(b.db.ReserveBytes()) }),
		},
	}, nil
}

const fullDiskOutlook = "Until there is space again, posts in rooms, backups and all other writes can fail too."

// holdsEventsBack leaves the last of the disk to what has no buffer elsewhere.
func (b *base) holdsEventsBack() bool { return b.db.Disk().Low }

// ingestTrouble is no part of readiness: everything else is served.
func (b *base) ingestTrouble() string {
	disk := b.db.Disk()
	if !disk.Low {
		return ""
	}
	return fmt.Sprintf("The data directory has %s left, so task events are held back until %s are free. Agents buffer them, and drop "+
		"the oldest when their buffer is full. Free disk space: `signalbox disk show` says what takes it. If that is history, "+
		"keep less with `signalbox disk limit SIZE`.",
		human.Size(uint64(disk.Free)), human.Size(uint64(disk.Enough())))
}
