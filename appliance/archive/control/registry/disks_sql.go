package registry

import (
	"strconv"
	"time"

	"signalbox/store"
)

// diskAwayKey, followed by a daemon's number, is in the table meta while its disk is away: since when, in Unix microseconds. The
// alert cannot keep that, because a user may dismiss it.
const diskAwayKey = "archive_disk_away:"

// DisksAway returns, by daemon number, since when the disk of a root has been away. A daemon with all its disks has no entry, and an
// offline one keeps what it reported last. The time is when the server first heard of it.
func DisksAway(tx store.Reader) (map[int64]time.Time, error) { return selectTimes(tx, diskAwayKey) }

// returnKey is like diskAwayKey, for when a daemon last returned after longSleep or more offline.
const (
	returnKey = "archive_daemon_back:"
	longSleep = 30 * time.Minute
)

// Returns says, by number, when each daemon last came back from a long time offline.
func Returns(tx store.Reader) (map[int64]time.Time, error) { return selectTimes(tx, returnKey) }

// noteReturn is for a daemon that is about to be online.
func noteReturn(tx *store.Tx, d *Daemon) error {
	if d.OfflineAt.IsZero() || tx.Now().Sub(d.OfflineAt) < longSleep {
		return nil
	}
	return store.SetMetaNumber(tx, returnKey+strconv.FormatInt(d.No, 10), tx.Now().UnixMicro())
}

func selectTimes(tx store.Reader, key string) (map[int64]time.Time, error) {
	times := map[int64]time.Time{}
	return times, store.Each(tx, func(row *store.Row) error {
		var daemonNo, micros int64
		err := row.Scan(&daemonNo, &micros)
		times[daemonNo] = time.UnixMicro(micros).UTC()
		return err
	}, `SELECT d.daemon_no, CAST(CAST(m.value AS TEXT) AS INTEGER) FROM daemons d JOIN meta m ON m.key = ? || d.daemon_no
		WHERE d.forgotten_at IS NULL`, key)
}

// setDiskAway keeps the time of the first report, and returns whether the disk was away before.
func setDiskAway(tx *store.Tx, daemonNo int64, away bool) (was bool, err error) {
	key := diskAwayKey + strconv.FormatInt(daemonNo, 10)
	_, was, err = store.MetaNumber(tx, key)
	switch {
	case err != nil || was == away:
	case away:
		err = store.SetMetaNumber(tx, key, tx.Now().UnixMicro())
	default:
		err = tx.Do(`DELETE FROM meta WHERE key = ?`, key)
	}
	return was, err
}
