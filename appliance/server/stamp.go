package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"signalbox/appliance/attention"
	"signalbox/appliance/held"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// StampFile lies beside the database. It says which one that is, and holds a count that is raised in both at every start
// and stop, and while the data change. A database with a lower count than the file was put back (rooms N.5).
const StampFile = "rooms.stamp"

// noticeRestore notices a database that was restored and gives it a new epoch, and room agents new numbers; buildHeld then
// holds what came due. Unless a restore has carried the revocations over, that needs attention.
// It must end before anybody reads the epoch.
//
// The order makes a crash anywhere harmless: the decision to recover is durable before the first step, the count
// is raised when all is done, and the file is written last. A crash before that may have the next start do it
// once more, which only leaves a larger hole in numberings that nobody has seen.
func (p *rooms) noticeRestore(ctx context.Context, f *feed.Feed) error {
	path := filepath.Join(p.cfg.DataDir, StampFile)
	beside, err := readStamp(path)
	if err != nil {
		return fmt.Errorf("stamp of the database: %w", err)
	}
	var inside storedStamp
	if err := p.db.View(ctx, func(tx store.Reader) (err error) {
		inside, err = selectStamp(tx)
		return err
	}); err != nil {
		return fmt.Errorf("stamp of the database: %w", err)
	}
	why := restoredBecause(p.db.Epoch(), inside, beside)
	if p.restored {
		why = "The server was started with --restored."
	}
	if why != "" {
		p.log.Warn().Str("because", why).Msg("the database was restored: clients that resume from a cursor are notified of a gap")
		if err := p.db.Update(ctx, "note restore", func(tx *store.Tx) error {
			if p.restored || !accountsFor(inside.CarriedFrom, beside) {
				if err := recovery.NoteLoss(tx, why); err != nil {
					return err
				}
			}
			return held.NoteRestore(tx)
		}); err != nil {
			return err
		}
		if err := p.db.Update(ctx, "note open mentions", timeline.NoteOpenMentions); err != nil {
			return err
		}
		if err := p.db.NewEpoch(ctx); err != nil {
			return err
		}
	}
	if err := f.Recover(ctx, why != ""); err != nil {
		return fmt.Errorf("recover the numbering of room agents: %w", err)
	}
	s := &stamp{db: p.db, path: path, count: inside.Count, changes: -1}
	if _, err := s.raise(ctx); err != nil {
		return err
	}
	p.stamp = s
	return nil
}

// stampEvery bounds how old a copy can be that is put back unnoticed after a crash.
const stampEvery = 10 * time.Second

// stamp keeps the count in the database and in the file in step.
type stamp struct {
	db   *store.DB
	path string

	mu      sync.Mutex
	count   int64
	changes int64 // of the database when the count was last raised
}

// raise counts up, in the database first, and returns 1. While nothing changes it writes nothing, so that a disk may sleep.
func (s *stamp) raise(ctx context.Context) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changes, err := s.db.RaiseStamp(ctx, s.count+1, s.changes)
	if err != nil || changes == s.changes {
		return 0, err
	}
	s.count++
	if err := writeStamp(s.path, recovery.Stamp{Epoch: s.db.Epoch(), Count: s.count}); err != nil {
		return 0, fmt.Errorf("stamp of the database: %w", err)
	}
	s.changes = changes
	return 1, nil
}

// restoredBecause says why the database must have been restored, "" when it was not. beside is nil when there is no file.
// The database may be ahead of the file by the count that a crash kept from writing it.
func restoredBecause(epoch string, inside storedStamp, beside *recovery.Stamp) string {
	switch {
	case beside == nil && !inside.Used:
		return "" // a first start, or the one after a first start that was killed
	case beside == nil:
		return "The file " + StampFile + " is missing, so the database may be an older copy."
	case beside.Epoch != epoch && inside.Count == 0 && !inside.Used:
		return "The database was missing or empty, so the server has begun a new one."
	case beside.Epoch != epoch:
		return "The database was restored or replaced."
	case beside.Count > inside.Count:
		return "The database lacks its last changes: its write-ahead log was lost or damaged, or an older file was put in its place."
	default:
		return ""
	}
}

// accountsFor reports whether a restore has carried its revocations over from the database that last ran here, in its last state.
func accountsFor(carriedFrom recovery.Stamp, beside *recovery.Stamp) bool {
	return beside != nil && carriedFrom.Epoch == beside.Epoch && carriedFrom.Count >= beside.Count
}

func (b *base) checkLoss(ctx context.Context) (f attention.Finding, err error) {
	err = b.db.View(ctx, func(tx store.Reader) (err error) {
		if f.Text, err = recovery.Loss(tx); err != nil || f.Text == "" {
			return err
		}
		f.Text += " Acknowledged data may be gone, and revoked keys, disabled users and deleted messages may be back."
		f.Remedy = "Check who has access, repeat what was undone, and run `signalbox db review`."
		f.Since, err = held.RestoredAt(tx)
		return err
	})
	return f, err
}

// readStamp returns nil when there is no file, or none that says anything: then the database counts as restored,
// which costs a gap and never an event.
func readStamp(path string) (*recovery.Stamp, error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var s recovery.Stamp
	if json.Unmarshal(content, &s) != nil || s.Epoch == "" || s.Count < 0 {
		return nil, nil
	}
	return &s, nil
}

// writeStamp replaces the file durably, and removes what a crash within an earlier attempt has left.
func writeStamp(path string, s recovery.Stamp) error {
	content, err := json.Marshal(s)
	if err != nil {
		return err
	}
	left, err := filepath.Glob(filepath.Join(filepath.Dir(path), temporary(path)))
	if err != nil {
		return err
	}
	for _, old := range left {
		if err := os.Remove(old); err != nil {
			return err
		}
	}
	return replaceFile(path, append(content, '\n'))
}
