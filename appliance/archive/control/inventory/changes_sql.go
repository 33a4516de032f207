package inventory

import (
	"time"

	"signalbox/store"
)

// ChangesSeen reads, by resource ID, when a daemon was asked for the listing that first showed each resource as it is now. It leaves
// out those whose request has been pruned.
func ChangesSeen(tx store.Reader, daemonNo int64) (map[string]time.Time, error) {
	all := map[string]time.Time{}
	return all, store.Each(tx, func(row *store.Row) error {
		var id string
		var at time.Time
		err := row.Scan(&id, &at)
		all[id] = at
		return err
	}, `SELECT r.resource_id, q.created_at FROM daemon_resources r CROSS JOIN inventory_queries q ON q.query_no = r.changed_query
		WHERE r.daemon_no = ? AND r.absent = 0`, daemonNo)
}
