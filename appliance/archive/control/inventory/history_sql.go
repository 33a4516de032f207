package inventory

import (
	"math"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// recordStorage makes the entries those of today, and drops what has become too old.
func recordStorage(tx *store.Tx, daemonNo int64, entries []*pb.StorageEntry) error {
	today := firstOf(1, tx.Now())
	if err := tx.Do(`DELETE FROM daemon_storage_days WHERE daemon_no = ? AND (day = ? OR day < ?)`, daemonNo, today,
		firstOf(HistoryDays, tx.Now())); err != nil {
		return err
	}
	for _, e := range entries {
		if e.GetError() != nil || e.GetTotalBytes() == 0 {
			continue
		}
		total := min(e.GetTotalBytes(), math.MaxInt64)
		if err := tx.Do(`INSERT INTO daemon_storage_days (daemon_no, day, root_id, total_bytes, free_bytes) VALUES (?, ?, ?, ?, ?)
			ON CONFLICT DO NOTHING`, daemonNo, today, e.GetRootId(), int64(total), int64(min(e.GetFreeBytes(), total))); err != nil {
			return err
		}
	}
	return nil
}

func selectStorageDays(tx store.Reader, daemonNo int64, from time.Time) ([]StorageDay, error) {
	return store.All(tx, func(row *store.Row) (d StorageDay, err error) {
		err = row.Scan(&d.RootID, &d.Day, &d.Total, &d.Free)
		return d, err
	}, `SELECT root_id, day, total_bytes, free_bytes FROM daemon_storage_days WHERE daemon_no = ? AND day >= ? ORDER BY day`, daemonNo, from)
}

// selectStorageDue leaves out who has been asked and has not answered yet.
func selectStorageDue(tx store.Reader, before time.Time) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT d.id FROM daemons d WHERE d.online
		AND EXISTS (SELECT 1 FROM daemon_storage s WHERE s.daemon_no = d.daemon_no AND s.seen_at < ?)
		AND NOT EXISTS (SELECT 1 FROM inventory_requests r WHERE r.daemon_no = d.daemon_no AND r.state = 'open')`, before)
}
