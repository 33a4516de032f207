package copies

import (
	"context"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// CorruptVersions are old versions of a copy that a scrub has found corrupt. The copy itself counts as before.
type CorruptVersions struct {
	DaemonID uuid.UUID
	Report   *pb.CopyReport
	Since    time.Time
}

// CorruptVersions lists the copies that have such, the oldest first.
func (s *Service) CorruptVersions(ctx context.Context, limit int) (list []CorruptVersions, err error) {
	err = s.store.View(ctx, func(tx store.Reader) (err error) {
		list, err = selectCorruptVersions(tx, limit)
		return err
	})
	return list, err
}

// MayHaveCorruptVersions is false once the daemon reports none for a copy, or that is known to be gone.
func (s *Service) MayHaveCorruptVersions(ctx context.Context, daemonNo int64, resourceID string) (may bool, err error) {
	err = s.store.View(ctx, func(tx store.Reader) error {
		report, err := Report(tx, daemonNo, resourceID)
		if err != nil {
			return err
		}
		listed, _, awaited, err := selectRotState(tx, place{daemonNo, resourceID})
		may = report.GetCorruptVersionCount() > 0 && (listed || awaited)
		return err
	})
	return may, err
}
