package batch

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

const batchSelect = `SELECT batch_no, id, operation, title, state, paused, hours, sums, error, created_by, started_by, created_at, started_at, ended_at
	FROM archive_batches `

func scanBatch(row *store.Row) (b Batch, err error) {
	b.Sums = sum(nil, nil)
	err = row.Scan(&b.No, &b.ID, &b.Operation, &b.Title, &b.State, &b.Paused, &b.Hours, store.JSON(&b.Sums), &b.Error, &b.CreatedBy, &b.StartedBy,
		&b.CreatedAt, &b.StartedAt, &b.EndedAt)
	return b, err
}

// ByNo reads a batch.
func ByNo(tx store.Reader, no int64) (Batch, error) {
	return scanBatch(tx.QueryRow(batchSelect+`WHERE batch_no = ?`, no))
}

// batchesBetween reads at most two batches whose ids lie in the range.
func batchesBetween(tx store.Reader, low, high uuid.UUID) ([]Batch, error) {
	return store.All(tx, scanBatch, batchSelect+`WHERE id BETWEEN ? AND ? LIMIT 2`, low, high)
}

func batchesIn(tx store.Reader, state State) ([]Batch, error) {
	return store.All(tx, scanBatch, batchSelect+`WHERE state = ? ORDER BY position, batch_no`, string(state))
}

func batchesBefore(tx store.Reader, before int64, limit int) ([]Batch, error) {
	return store.All(tx, scanBatch, batchSelect+`WHERE batch_no < ? ORDER BY batch_no DESC LIMIT ?`, before, limit)
}

func selectWish(tx store.Reader, no int64) (w Wish, err error) {
	err = tx.QueryRow(`SELECT wish FROM archive_batches WHERE batch_no = ?`, no).Scan(store.JSON(&w))
	return w, err
}

func insertBatch(tx *store.Tx, b *Batch, w Wish) error {
	res, err := tx.Exec(`INSERT INTO archive_batches (id, operation, title, state, hours, wish, created_by, created_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?)`,
		b.ID, string(b.Operation), b.Title, string(b.State), b.Hours, store.JSON(w), b.CreatedBy, b.CreatedAt)
	b.No = res.LastInsertID()
	return err
}

func updateBatch(tx *store.Tx, b *Batch) error {
	return tx.Do(`UPDATE archive_batches SET title = ?, state = ?, paused = ?, hours = ?, sums = ?, error = ?, started_by = ?, started_at = ?,
		ended_at = ? WHERE batch_no = ?`, b.Title, string(b.State), b.Paused, b.Hours, store.JSON(b.Sums), b.Error, b.StartedBy, b.StartedAt, b.EndedAt, b.No)
}

// putInOrder numbers the batches as they are listed.
func putInOrder(tx *store.Tx, list []Batch) error {
	for i := range list {
		if err := tx.Do(`UPDATE archive_batches SET position = ?1 WHERE batch_no = ?2 AND position <> ?1`, i+1, list[i].No); err != nil {
			return err
		}
	}
	return nil
}

// batchesThrough reads the started batches of people that have nothing left to do. A paused one stays while the pause holds back
// a purge, since a finished batch cannot be resumed.
func batchesThrough(tx store.Reader) ([]Batch, error) {
	return store.All(tx, scanBatch, batchSelect+`b WHERE state = 'started' AND operation <> 'policy'
		AND NOT EXISTS (SELECT 1 FROM archive_batch_items i WHERE i.state IN ('queued', 'running') AND i.batch_no = b.batch_no)
		AND NOT (paused AND EXISTS (SELECT 1 FROM archive_jobs j CROSS JOIN archive_batch_items i USING (job_no)
			WHERE j.`+jobsql.Open+` AND i.batch_no = b.batch_no))`)
}

func selectSetbacks(tx store.Reader, since time.Time) ([]Setback, error) {
	return store.All(tx, func(row *store.Row) (s Setback, err error) {
		err = row.Scan(&s.ID, &s.Title, &s.At, &s.Failed)
		return s, err
	}, job.SQLSucceeded+`, failure AS (SELECT i.batch_no, i.ended_at, coalesce(j.request, i.request) AS request
			FROM archive_batch_items i LEFT JOIN archive_jobs j USING (job_no) WHERE i.state = 'failed')
		SELECT id, title, ended_at, (SELECT count(*) FROM failure WHERE failure.batch_no = b.batch_no AND NOT `+job.SQLRedone+`) AS failed
		FROM archive_batches b WHERE state = 'finished' AND ended_at >= ?1 AND failed > 0 ORDER BY ended_at DESC`, since)
}

// pruneBatches deletes batches that ended before the time or were never started, items first.
func pruneBatches(tx *store.Tx, before time.Time, limit int) (int64, error) {
	const old = `SELECT batch_no FROM archive_batches b WHERE state NOT IN ('started', 'previewing') AND coalesce(ended_at, created_at) < ?1
		AND NOT EXISTS (SELECT 1 FROM archive_batch_items i WHERE i.state = 'running' AND i.batch_no = b.batch_no)`
	res, err := tx.Exec(`DELETE FROM archive_batch_items WHERE item_no IN (SELECT item_no FROM archive_batch_items WHERE batch_no IN (`+old+`) LIMIT ?2)`,
		before, limit)
	if err != nil || res.RowsAffected() > 0 {
		return res.RowsAffected(), err
	}
	res, err = tx.Exec(`DELETE FROM archive_batches WHERE batch_no IN (`+old+` LIMIT ?2)`, before, limit)
	return res.RowsAffected(), err
}
