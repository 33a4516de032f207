package batch

import (
	"signalbox/store"
)

// RestoredFolder is a folder at the destination of a restore. Its path begins with the root.
type RestoredFolder struct {
	DaemonNo int64
	Path     string
}

// awaitsEarlier reports an item without a job whose turn has not come.
func awaitsEarlier(tx store.Reader, it *Item) (waits bool, err error) {
	if !it.Agreed.takesNoJob() {
		return false, nil
	}
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_batch_items INDEXED BY archive_batch_items_by_state
		WHERE state IN ('queued', 'running') AND batch_no = ? AND position < ?)`, it.BatchNo, it.Position).Scan(&waits)
	return waits, err
}

// SelectHalfRestored reads the folders of the restores that are under way and have yet to move others to the trash.
func SelectHalfRestored(tx store.Reader) (map[RestoredFolder]bool, error) {
	all := map[RestoredFolder]bool{}
	return all, store.Each(tx, func(row *store.Row) error {
		var f RestoredFolder
		err := row.Scan(&f.DaemonNo, &f.Path)
		all[f] = true
		return err
	}, `SELECT i.target_daemon_no, i.name FROM archive_batches b CROSS JOIN archive_batch_items i USING (batch_no)
		WHERE b.state = 'started' AND b.operation = 'transfer' AND NOT b.paused AND i.operation = ? AND EXISTS (
			SELECT 1 FROM archive_batch_items x WHERE x.state = 'queued' AND x.batch_no = b.batch_no AND x.operation = ?)`,
		int32(transferJob), int32(adoptJob))
}
