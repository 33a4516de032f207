package policy

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// selectListAsked reads, by daemon, when its last full inventory was asked for. A change during the listing may be missing from it.
func selectListAsked(tx store.Reader) (map[int64]time.Time, error) {
	all := map[int64]time.Time{}
	return all, store.Each(tx, func(row *store.Row) error {
		var no int64
		var at time.Time
		err := row.Scan(&no, &at)
		all[no] = at
		return err
	}, `SELECT v.daemon_no, coalesce(r.created_at, v.committed_at) FROM daemon_views v LEFT JOIN inventory_requests r USING (request_no)
		WHERE v.scope = ?`, int32(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES))
}
