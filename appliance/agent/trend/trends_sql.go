package trend

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

func appendJournal(tx *store.Tx, projectNo int64, j *Journal) error {
	const insert = `INSERT INTO trend_journal (project_no, entries) VALUES (?, ?)`
	if j.source != uuid.Nil {
		type reading struct {
			source uuid.UUID
			minute int64
		}
		return tx.ExecLazily(reading{j.source, tx.Now().Unix() / 60}, insert, projectNo, j.entries)
	}
	return tx.Do(insert, projectNo, j.entries)
}

func anyJournal(tx store.Reader) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM trend_journal)`)
}

func eachJournalRow(tx store.Reader, fn func(no, projectNo int64, entries []byte) error) error {
	var no, projectNo int64
	var entries []byte
	return store.Each(tx, func(row *store.Row) error {
		if err := row.Scan(&no, &projectNo, &entries); err != nil {
			return err
		}
		return fn(no, projectNo, entries)
	}, `SELECT row_no, project_no, entries FROM trend_journal ORDER BY row_no`)
}

// journalOfProject returns the project's entries in one piece: small batches leave thousands of rows, and a row costs more
// than its entries.
func journalOfProject(tx store.Reader, projectNo int64) (entries []byte, err error) {
	return store.Scalar[[]byte](tx, `SELECT CAST(group_concat(entries, '') AS BLOB) FROM trend_journal WHERE project_no = ?`, projectNo)
}

func deleteJournal(tx *store.Tx, through int64) error {
	return tx.Do(`DELETE FROM trend_journal WHERE row_no <= ?`, through)
}

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

// selectBucket returns nil for a bucket that is not there.
func selectBucket(tx store.Reader, p place) (cells []byte, err error) {
	err = tx.QueryRow(`SELECT cells FROM trend_buckets WHERE project_no = ? AND dimension = ? AND seconds = ? AND starts_at = ?`,
		p.projectNo, string(p.by), seconds(p.width), p.start).Scan(&cells)
	return cells, store.NoRowIsZero(err)
}

func putBucket(tx *store.Tx, p place, cells []byte) error {
	return tx.Do(`INSERT INTO trend_buckets (project_no, dimension, seconds, starts_at, cells) VALUES (?, ?, ?, ?, ?)
		ON CONFLICT DO UPDATE SET cells = excluded.cells`, p.projectNo, string(p.by), seconds(p.width), p.start, cells)
}

// selectBuckets returns one bucket for each step, nil where there is none.
func selectBuckets(tx store.Reader, projectNo int64, by Dimension, w Window) ([][]byte, error) {
	buckets := make([][]byte, w.Steps)
	return buckets, store.Each(tx, func(row *store.Row) error {
		var start time.Time
		var cells []byte
		if err := row.Scan(&start, &cells); err != nil {
			return err
		}
		buckets[w.index(start)] = cells
		return nil
	}, `SELECT starts_at, cells FROM trend_buckets WHERE project_no = ? AND dimension = ? AND seconds = ?
		AND starts_at >= ? AND starts_at < ?`, projectNo, string(by), seconds(w.Step), w.From, w.Until())
}

// countedSince returns the zero time when everything since from is counted.
func countedSince(tx store.Reader, projectNo int64, from time.Time) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT max(counted_since) FROM trend_starts WHERE project_no = ? AND counted_since >= ?`, projectNo, from)
}

const sqlExpired = `SELECT bucket_no FROM trend_buckets WHERE seconds = ? AND starts_at < ?`

func anyExpired(tx store.Reader, t tier) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (`+sqlExpired+`)`, seconds(t.width), t.oldest(tx.Now()))
}

func deleteExpired(tx *store.Tx, t tier, limit int) (int, error) {
	res, err := tx.Exec(`DELETE FROM trend_buckets WHERE bucket_no IN (`+sqlExpired+` LIMIT ?)`, seconds(t.width), t.oldest(tx.Now()), limit)
	return int(res.RowsAffected()), err
}
