package store

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"strconv"
	"time"

	"signalbox/appliance/kit/fsync"
)

// metaCount is the key in table meta of the Stamp's count, in decimal digits. Stored databases have the key under this name.
const metaCount = "rooms_starts"

// metaStampedAt is the key of the time of that count, in microseconds.
const metaStampedAt = "stamped_at"

// StampedAt is when the count was last raised, and so when the database last changed; zero if that is not known.
func StampedAt(tx Reader) (time.Time, error) {
	micros, found, err := MetaNumber(tx, metaStampedAt)
	if !found {
		return time.Time{}, err
	}
	return time.UnixMicro(micros).UTC(), nil
}

// StampCount is the count of the database's Stamp; 0: never counted.
func StampCount(tx Reader) (int64, error) {
	n, _, err := MetaNumber(tx, metaCount)
	return n, err
}

// Stamp names a database and its state. A database with a lower count than its stamp file has lost commits.
type Stamp struct {
	Epoch string `json:"database"` // which a copy made by Backup does not have
	Count int64  `json:"starts"`
}

// line has a fixed length, so that writing it over the last one needs no space and changes a single sector.
func (s Stamp) line() []byte {
	return fmt.Appendf(nil, "%-79s\n", fmt.Sprintf(`{"database":%q,"starts":%d}`, s.Epoch, s.Count))
}

// KeepStamp writes the Stamp to a file, now and after each commit that changes a row, before that is acknowledged.
func (db *DB) KeepStamp(ctx context.Context, path string) error {
	return db.maintain(ctx, "stamp", func(c *conn) (err error) {
		w := db.writer
		w.stamp.Epoch = db.epoch
		if w.stamp.Count, err = c.int64(`SELECT coalesce(max(CAST(value AS INTEGER)), 0) FROM meta WHERE key = '` + metaCount + `'`); err != nil {
			return err
		}
		if err = fsync.Replace(path, w.stamp.line()); err == nil {
			w.stampFile, err = os.OpenFile(path, os.O_WRONLY, 0)
		}
		return err
	})
}

// changes counts the rows that the writer has ever changed.
func (w *writer) changes() (n int64, err error) {
	return Scalar[int64](&reader{c: w.conn}, "SELECT total_changes()")
}

// raiseStamp counts the open transaction, unless that has changed nothing and so commits no page.
func (w *writer) raiseStamp() (raised bool, err error) {
	if w.stampFile == nil {
		return false, nil
	}
	if changes, err := w.changes(); err != nil || changes == w.batch.changesBefore {
		return false, err
	}
	_, err = w.conn.exec(`INSERT INTO meta (key, value) VALUES (?, ?), (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`,
		metaCount, strconv.AppendInt(nil, w.stamp.Count+1, 10), metaStampedAt, strconv.AppendInt(nil, max(w.lastNow.Load(), 0), 10))
	return true, err
}

// writeStamp follows the COMMIT, so that no crash leaves the file ahead of the database. A kill loses no write. For a power cut,
// one sync after each checkpoint keeps the file ahead of what the database holds without its log.
func (w *writer) writeStamp() {
	w.stamp.Count++
	_, err := w.stampFile.WriteAt(w.stamp.line(), 0)
	if err == nil && !w.stampSynced.Swap(true) {
		err = w.stampFile.Sync()
	}
	if err != nil {
		w.log.Warn().Err(err).Msg("cannot write the stamp, so a loss of the latest commits would go unnoticed")
	}
}

// NewEpoch makes every cursor that was handed out a foreign one. Call it before others read the epoch.
func (db *DB) NewEpoch(ctx context.Context) error {
	var epoch [16]byte
	_, _ = rand.Read(epoch[:]) // it never fails
	if err := db.Update(ctx, "new epoch", func(tx *Tx) error { return SetMeta(tx, metaEpoch, epoch[:]) }); err != nil {
		return fmt.Errorf("give the database a new epoch: %w", err)
	}
	db.epoch = hex.EncodeToString(epoch[:])
	return nil
}
