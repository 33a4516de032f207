package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/appliance/attention"
	"signalbox/appliance/held"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// StampFile lies beside the database and holds its store.Stamp (rooms N.5).
const StampFile = "rooms.stamp"

// noticeRestore notices a database that was restored and gives it a new epoch, and room agents new numbers; buildHeld then
// holds what came due. Unless a restore has carried the revocations over, that needs attention.
// It must end before anybody reads the epoch.
//
// The order makes a crash anywhere harmless: the decision to recover is durable before the first step, and the file
// is written last. A crash before that may have the next start do it once more, which only leaves a larger hole in numberings
// that nobody has seen.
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
	why := cmp.Or(p.wentBack, restoredBecause(p.db.Epoch(), inside, beside))
	if why != "" {
		p.log.Warn().Str("because", why).Msg("the database went back to an earlier state: clients that resume from a cursor are notified of a gap")
		if err := p.db.Update(ctx, "note restore", func(tx *store.Tx) error {
			if p.wentBack != "" || !accountsFor(inside.CarriedFrom, beside) {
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
	if err := p.db.Update(ctx, "audit a restore", func(tx *store.Tx) error { return recovery.AuditCarried(tx, p.auditLog) }); err != nil {
		return err
	}
	if err := f.Recover(ctx, why != ""); err != nil {
		return fmt.Errorf("recover the numbering of room agents: %w", err)
	}
	if err := p.db.KeepStamp(ctx, path); err != nil {
		return fmt.Errorf("stamp of the database: %w", err)
	}
	return nil
}

// restoredBecause says why the database must have been restored, "" when it was not. beside is nil when there is no file.
// The database may be ahead of the file by the count that a crash kept from writing it.
func restoredBecause(epoch string, inside storedStamp, beside *store.Stamp) string {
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
func accountsFor(carriedFrom store.Stamp, beside *store.Stamp) bool {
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
func readStamp(path string) (*store.Stamp, error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var s store.Stamp
	if json.Unmarshal(content, &s) != nil || s.Epoch == "" || s.Count < 0 {
		return nil, nil
	}
	return &s, nil
}
