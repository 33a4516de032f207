package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"signalbox/appliance/kit/fault"
)

const (
	// reserveStep is the unit in which the reserve follows the database.
	reserveStep = 1 << 20
	minReserve  = 2 << 20
	maxReserve  = 64 << 20
	// startBytes is enough for the writes of a start. So much of the reserve is never released while the database is open.
	startBytes = 512 << 10
	// slackBytes stay free when the reserve grows: a file system needs blocks of its own for that.
	slackBytes = 32 << 10

	// reclaimFor is how long pruning and vacuuming each go on before the disk is looked at again.
	reclaimFor = 2 * time.Second
	// reclaimPause follows an attempt that gained nothing.
	reclaimPause = 5 * time.Second
	// reclaimPages is a slice of vacuum whose log fits into the least reserve.
	reclaimPages = 64
	// pinnedBytes of log that a reader keeps from being copied stop a vacuum, which would only add to them.
	pinnedBytes = 4 << 20
)

// KeepSpace keeps a reserve beside the database from Started until ctx ends. While the disk is low it calls prune, which deletes what is due
// anyway and may be cut short by its context, and gives unused pages back to the file system. It also gives them back when they
// are more than a quarter of a large file. prune may be nil.
func (db *DB) KeepSpace(ctx context.Context, prune func(context.Context) error) {
	select {
	case <-db.started: // until then, what Open has released is the start's
	case <-ctx.Done():
		return
	}
	k := spaceKeeper{db: db, reserve: reserveOf(db.path), prune: prune}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var warned time.Time
	for {
		if err := k.turn(ctx); err != nil && ctx.Err() == nil && time.Since(warned) > time.Hour {
			warned = time.Now()
			db.log.Warn().Err(err).Msg("disk space could not be reserved or freed; it will be tried again")
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

type spaceKeeper struct {
	db      *DB
	reserve reserve
	prune   func(context.Context) error

	size, unused int64 // as of DB.Space
	commits      int64 // when they were read
	logShift     int   // how often the usual length of the log is halved
	inVainAt     time.Time
}

func (k *spaceKeeper) turn(ctx context.Context) error {
	if err := k.measure(ctx); err != nil {
		return err
	}
	err := errors.Join(k.fitReserve(), k.fitLog(ctx))
	disk, size, unused := k.db.Disk(), k.size, k.unused
	switch {
	case time.Since(k.inVainAt) < reclaimPause:
		return err
	case disk.Low || isFull(k.db.Trouble()):
		if err = k.reclaim(ctx); isFull(err) {
			// The rest is only lent, or other writers would use up what the next attempt needs.
			err = errors.Join(k.reserve.resize(min(k.reserve.size(), startBytes)), k.reclaim(ctx))
		}
	case unused > max(size/4, disk.lowBelow()/4, reserveStep):
		err = k.vacuum(ctx)
	default:
		return err
	}
	if err = errors.Join(err, k.measure(ctx), k.fitReserve()); k.size >= size && k.unused <= unused {
		k.inVainAt = time.Now()
	}
	return err
}

func isFull(err error) bool {
	code := sqliteCode(err)
	return code == codeFull || code == codeIOErrShmSize
}

// measure reads nothing while nothing is written.
func (k *spaceKeeper) measure(ctx context.Context) error {
	commits := k.db.writer.commits.Load()
	if k.size > 0 && commits == k.commits {
		return nil
	}
	c, err := k.db.readers.take(ctx)
	if err != nil {
		return err
	}
	defer k.db.readers.put(c)
	size, unused, err := readSpace(c.read)
	if err == nil {
		k.size, k.unused, k.commits = size, unused, commits
	}
	return err
}

// fitReserve sizes the reserve. No deletion logs more than the whole database, so a small one needs little. Pages that are only
// in the log count on top, since the log cannot be emptied before the file has grown by them. On a full disk, half of it goes to
// whoever has to write.
func (k *spaceKeeper) fitReserve() error {
	disk, held := k.db.measureDisk(0), k.reserve.size()
	base := max(min(k.size+reserveStep-1, disk.Total/16, maxReserve), minReserve) / reserveStep * reserveStep
	size := base + max(k.size-fileSize(k.db.path)-base/4+reserveStep-1, 0)/reserveStep*reserveStep
	if room := disk.Free + held; disk.Total > 0 {
		least := min(base/2, max(held, room-slackBytes))
		if disk.Free > slackBytes && !isFull(k.db.Trouble()) {
			least = max(least, held) // released any earlier, it would go to the program that is filling the disk
		}
		size = min(size, max((room-base)/reserveStep*reserveStep, least))
	}
	return k.reserve.resize(size)
}

// fitLog has commits start the log over long before it fills what is left of the disk.
func (k *spaceKeeper) fitLog(ctx context.Context) error {
	disk, shift := k.db.measureDisk(0), 0
	for room := disk.Free + fileSize(k.db.path+"-wal"); disk.Total > 0 && shift < 8 && int64(autoCheckpointPages*frameBytes)>>shift > room/4; {
		shift++
	}
	if shift == k.logShift {
		return nil
	}
	err := k.db.maintain(ctx, "size the log", func(c *conn) error {
		return c.script(fmt.Sprint("PRAGMA wal_autocheckpoint = ", autoCheckpointPages>>shift))
	})
	if err == nil {
		k.logShift = shift
	}
	return err
}

// reclaim empties the log first, because that needs no write and makes room for the rest.
func (k *spaceKeeper) reclaim(ctx context.Context) error {
	if err := k.db.Checkpoint(ctx); err != nil {
		return err
	}
	var pruned error
	if k.prune != nil {
		while, cancel := context.WithTimeout(ctx, reclaimFor)
		defer cancel()
		if pruned = k.prune(while); fault.Is(pruned, fault.Canceled) {
			pruned = nil
		}
	}
	return errors.Join(pruned, k.vacuum(ctx))
}

// vacuum empties the log as it goes, since only that shortens the file.
func (k *spaceKeeper) vacuum(ctx context.Context) error {
	for begun, last := time.Now(), int64(-1); ; last = k.unused {
		if err := errors.Join(k.db.Checkpoint(ctx), k.measure(ctx)); err != nil {
			return err
		}
		if k.unused == 0 || k.unused == last || k.db.check.uncopied.Load() > pinnedBytes || time.Since(begun) > reclaimFor {
			return nil
		}
		// A page that moves changes others too, so the log may take several times as much.
		slices := min(max(k.db.measureDisk(0).Free/(8*reclaimPages*pageBytes), 1), 32)
		err := k.db.Slices(ctx, "vacuum", func(tx *Tx) (bool, error) {
			left, err := vacuumSlice(tx, reclaimPages)
			slices--
			return left > 0 && slices > 0, err
		})
		if err != nil {
			return err
		}
	}
}
