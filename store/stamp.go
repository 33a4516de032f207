package store

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"time"

	"signalbox/appliance/kit/fault"
)

// metaCount is the key in table meta of the count that tells a restored database; it is kept in decimal digits. The other half
// of the stamp is the epoch, which a copy made by Backup does not have. Stored databases have the key under this name.
const metaCount = "rooms_starts"

// metaStampedAt is the key of the time of that count, in microseconds.
const metaStampedAt = "stamped_at"

// StampedAt is when the count was last raised, and so about when the database last changed; zero if that is not known.
func StampedAt(tx Reader) (time.Time, error) {
	micros, found, err := MetaNumber(tx, metaStampedAt)
	if !found {
		return time.Time{}, err
	}
	return time.UnixMicro(micros).UTC(), nil
}

// StampCount reads what RaiseStamp stored; 0: never counted.
func StampCount(tx Reader) (int64, error) {
	n, _, err := MetaNumber(tx, metaCount)
	return n, err
}

// RaiseStamp stores the count and the time, and returns how many rows have changed since Open. When that is still seen, it stores nothing.
func (db *DB) RaiseStamp(ctx context.Context, count, seen int64) (changes int64, err error) {
	err = db.maintain(ctx, "stamp", func(c *conn) (err error) {
		if changes, err = c.int64("SELECT total_changes()"); err != nil || changes == seen {
			return err
		}
		changes += 2
		now := max(db.clock.Now().UnixMicro(), 0)
		_, err = c.exec(`INSERT INTO meta (key, value) VALUES (?, ?), (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`,
			metaCount, strconv.AppendInt(nil, count, 10), metaStampedAt, strconv.AppendInt(nil, now, 10))
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("stamp of the database: %w", err)
	}
	return changes, nil
}

// NewEpoch makes every cursor that was handed out a foreign one. Call it before others read the epoch.
func (db *DB) NewEpoch(ctx context.Context) error {
	var epoch [16]byte
	_, _ = rand.Read(epoch[:]) // it never fails
	if err := db.Update(ctx, "new epoch", func(tx *Tx) error {
		_, err := tx.Exec(sqlSetMeta, metaEpoch, epoch[:])
		return err
	}); err != nil {
		return fmt.Errorf("give the database a new epoch: %w", err)
	}
	db.epoch = hex.EncodeToString(epoch[:])
	return nil
}

// MetaNumber reads a number from table meta.
func MetaNumber(r Reader, key string) (n int64, found bool, err error) {
	var b []byte
	err = r.QueryRow(`SELECT value FROM meta WHERE key = ?`, key).Scan(&b)
	if fault.Is(err, fault.NotFound) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	if n, err = strconv.ParseInt(string(b), 10, 64); err != nil || n < 0 {
		return 0, false, fault.Wrap(fault.Corrupt, fmt.Errorf("%s in meta is %q", key, b), "%s", codeMessage(fault.Corrupt))
	}
	return n, true, nil
}

const sqlSetMeta = `INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`

// SetMetaNumber keeps a number in table meta.
func SetMetaNumber(tx *Tx, key string, n int64) error {
	_, err := tx.Exec(sqlSetMeta, key, strconv.AppendInt(nil, n, 10))
	return err
}
