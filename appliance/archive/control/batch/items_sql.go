package batch

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

const itemSelect = `SELECT item_no, batch_no, position, name, state, source_daemon_no, target_daemon_no, request, content, bytes, root_id, root_bytes,
	agreed, detail, tries, retry_at, holder_id, coalesce(job_no, 0), ended_at FROM archive_batch_items `

func scanItem(row *store.Row) (it Item, err error) {
	err = row.Scan(&it.No, &it.BatchNo, &it.Position, &it.Name, &it.State, &it.SourceNo, &it.TargetNo, store.JSON(&it.Request), &it.Content, &it.Bytes,
		&it.Root, &it.RootBytes, store.JSON(&it.Agreed), &it.Detail, &it.Tries, &it.RetryAt, &it.Holder, &it.JobNo, &it.EndedAt)
	return it, err
}

func itemByNo(tx store.Reader, no int64) (Item, bool, error) {
	it, err := scanItem(tx.QueryRow(itemSelect+`WHERE item_no = ?`, no))
	ok, err := store.Found(err)
	return it, ok, err
}

// selectItems reads items of a batch in their order, behind the position; limit -1: all.
func selectItems(tx store.Reader, batchNo int64, state ItemState, after int64, limit int) ([]Item, error) {
	return store.All(tx, scanItem, itemSelect+`INDEXED BY archive_batch_items_in_order
		WHERE batch_no = ?1 AND position > ?2 AND ?3 IN ('', state) ORDER BY position LIMIT ?4`, batchNo, after, string(state), limit)
}

func runningItems(tx store.Reader) ([]Item, error) {
	return store.All(tx, scanItem, itemSelect+`WHERE state = 'running'`)
}

func itemsWithPendingJob(tx store.Reader) ([]Item, error) {
	return store.All(tx, scanItem, itemSelect+`WHERE job_no IN (SELECT job_no FROM archive_jobs WHERE `+jobsql.Open+` AND state = ?)`,
		int32(pb.JobState_JOB_STATE_PENDING))
}

const sqlDue = itemSelect + `WHERE state = 'queued' AND batch_no = ? AND source_daemon_no = ? AND target_daemon_no = ? AND operation = ?
	AND coalesce(retry_at, 0) <= ? ORDER BY position LIMIT ?`

// dueItems reads the first items of a lane that are not put off.
func dueItems(tx store.Reader, batchNo int64, l lane, limit int) ([]Item, error) {
	return store.All(tx, scanItem, sqlDue, batchNo, l.sourceNo, l.targetNo, int32(l.operation), tx.Now(), limit)
}

// insertItem puts an item at the end of its batch.
func insertItem(tx *store.Tx, it *Item) error {
	res, err := tx.Exec(`INSERT INTO archive_batch_items (batch_no, position, name, state, source_daemon_no, target_daemon_no, operation, request,
			content, bytes, root_id, root_bytes, agreed, detail, ended_at)
		VALUES (?1, (SELECT coalesce(max(position), 0) + 1 FROM archive_batch_items WHERE batch_no = ?1), ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14)`,
		it.BatchNo, it.Name, string(it.State), it.SourceNo, it.TargetNo, int32(it.Request.Operation), store.JSON(it.Request), it.Content, int64(it.Bytes), it.Root,
		int64(it.RootBytes), store.JSON(it.Agreed), it.Detail, it.EndedAt)
	it.No = res.LastInsertID()
	return err
}

// updateItem writes an item if it is still in the state from, and reports whether it was.
func updateItem(tx *store.Tx, it *Item, from ItemState) (bool, error) {
	res, err := tx.Exec(`UPDATE archive_batch_items SET name = ?, state = ?, operation = ?, request = ?, bytes = ?, root_id = ?, root_bytes = ?, agreed = ?, detail = ?,
			tries = ?, retry_at = ?, holder_id = ?, job_no = ?, ended_at = ?, content = ? WHERE item_no = ? AND state = ?`,
		it.Name, string(it.State), int32(it.Request.Operation), store.JSON(it.Request), int64(it.Bytes), it.Root, int64(it.RootBytes), store.JSON(it.Agreed), it.Detail, it.Tries, it.RetryAt,
		store.IDOrNull(it.Holder), store.OrNull(it.JobNo), it.EndedAt, it.Content, it.No, string(from))
	return res.RowsAffected() > 0, err
}

// putOffLane puts off the other items of an item's lane that fill its root by at least so many bytes.
func putOffLane(tx *store.Tx, it *Item, atLeast uint64, detail string, until time.Time) error {
	return tx.Do(`UPDATE archive_batch_items SET detail = ?1, retry_at = ?2 WHERE state = 'queued' AND batch_no = ?3 AND source_daemon_no = ?4
		AND target_daemon_no = ?5 AND operation = ?6 AND root_id = ?7 AND root_bytes >= ?8 AND item_no <> ?9 AND coalesce(retry_at, 0) < ?2`,
		detail, until, it.BatchNo, it.SourceNo, it.TargetNo, int32(it.Request.Operation), it.Root, int64(atLeast), it.No)
}

// Hurry has the items of a batch that were put off tried at once.
func Hurry(tx *store.Tx, batchNo int64) error {
	return tx.Do(`UPDATE archive_batch_items SET retry_at = NULL, holder_id = NULL WHERE state = 'queued' AND batch_no = ? AND retry_at IS NOT NULL`, batchNo)
}

// HurryDaemon is Hurry for the items of all batches that need a daemon, except those that wait for a job.
func HurryDaemon(tx *store.Tx, daemonNo int64) error {
	return tx.Do(`UPDATE archive_batch_items SET retry_at = NULL WHERE state = 'queued' AND retry_at IS NOT NULL AND holder_id IS NULL
		AND ? IN (source_daemon_no, target_daemon_no)`, daemonNo)
}

const sqlHolderEnded = `holder_id IS NOT NULL AND EXISTS (SELECT 1 FROM archive_jobs j WHERE j.id = holder_id AND j.` + jobsql.Ended + `)`

func anyHolderEnded(tx store.Reader) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_batch_items WHERE `+sqlHolderEnded+`)`)
}

func releaseHeld(tx *store.Tx) error {
	return tx.Do(`UPDATE archive_batch_items SET retry_at = NULL, holder_id = NULL WHERE ` + sqlHolderEnded)
}

// cancelItems ends the items of a batch that have no job; itemNo 0: all of them.
func cancelItems(tx *store.Tx, batchNo, itemNo int64) error {
	return tx.Do(`UPDATE archive_batch_items SET state = 'cancelled', detail = 'a user removed it from the queue', ended_at = ?1, retry_at = NULL,
		holder_id = NULL WHERE state IN ('new', 'queued') AND batch_no = ?2 AND ?3 IN (0, item_no)`, tx.Now(), batchNo, itemNo)
}

// Drop deletes queued items of a policy that it no longer wants; itemNo 0: all of them.
func Drop(tx *store.Tx, batchNo, itemNo int64) error {
	if itemNo == 0 {
		return tx.Do(`DELETE FROM archive_batch_items WHERE state = 'queued' AND batch_no = ?`, batchNo)
	}
	return tx.Do(`DELETE FROM archive_batch_items WHERE item_no = ? AND +state = 'queued'`, itemNo)
}

func deleteItem(tx *store.Tx, itemNo int64) error {
	return tx.Do(`DELETE FROM archive_batch_items WHERE item_no = ?`, itemNo)
}

// moveItem puts an item before or behind all others of its batch.
func moveItem(tx *store.Tx, it *Item, first bool) error {
	place := `max(position) + 1`
	if first {
		place = `min(position) - 1`
	}
	return tx.Do(`UPDATE archive_batch_items SET position = (SELECT `+place+` FROM archive_batch_items WHERE batch_no = ?) WHERE item_no = ?`,
		it.BatchNo, it.No)
}

func selectCounts(tx store.Reader, batchNo int64) (map[ItemState]Count, error) {
	counts := map[ItemState]Count{}
	return counts, store.Each(tx, func(row *store.Row) error {
		var (
			state ItemState
			items int
			bytes float64
		)
		err := row.Scan(&state, &items, &bytes)
		counts[state] = Count{items, uint64(bytes)}
		return err
	}, `SELECT state, count(*), total(bytes) FROM archive_batch_items WHERE batch_no = ? GROUP BY state`, batchNo)
}

// selectPromised sums up, by root, what the queue will still put there at a daemon.
func selectPromised(tx store.Reader, daemonNo int64) (map[string]uint64, error) {
	promised := map[string]uint64{}
	return promised, store.Each(tx, func(row *store.Row) error {
		var (
			root  string
			bytes float64
		)
		err := row.Scan(&root, &bytes)
		promised[root] = uint64(bytes)
		return err
	}, `SELECT i.root_id, total(i.root_bytes) FROM archive_batch_items i JOIN archive_batches b USING (batch_no)
		WHERE i.state IN ('queued', 'running') AND b.state = 'started' AND i.target_daemon_no = ? GROUP BY 1`, daemonNo)
}
