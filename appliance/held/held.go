// Package held is the work that waits for a person's decision after a restore. A restored database does not know what happened
// after its backup, so whatever came due between the backup and the start may have been done already.
//
// Each part of the product is a Source: it marks its own rows, keeps them from running or expiring, and carries out the
// decision. An item is read from those rows, and so disappears when its subject ends or is deleted.
package held

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// Kind is what an item would do.
type Kind string

// The kinds.
const (
	ScheduledRun Kind = "scheduled_run"
	Command      Kind = "command"
	BulkRetry    Kind = "bulk_retry"
	RuleRun      Kind = "rule_run"
	Eviction     Kind = "eviction"
	Purge        Kind = "purge"
)

// Item is one piece of held work.
type Item struct {
	ID        uuid.UUID // of the scheduled run, command, bulk retry, rule run or job
	Kind      Kind
	ProjectNo int64  // 0: it belongs to the archive
	Name      string // of the schedule, action, rule or content
	Detail    string
	Action    string // of a command
	DueAt     time.Time
	No        int64 // the source's own number for it

	source Source
}

// Decision is what a person wants done with an item.
type Decision struct {
	Run bool // false: skip it
	// By is an audit entry that says who decides.
	By audit.Entry
}

// Source is a part of the product that acts later.
type Source interface {
	// Hold holds everything that is due. It runs once after each restore, while no background work does.
	Hold(tx *store.Tx) error
	// Held lists what is held. It must be cheap while nothing is.
	Held(tx store.Reader) ([]Item, error)
	// Decide runs or skips an item. ErrGone if it is no longer held.
	Decide(tx *store.Tx, it Item, d Decision) error
}

// ErrGone is the error for an item that was decided or has ended since it was listed.
var ErrGone = fault.New(fault.Conflict, "it is no longer held")

// metaRestored is the key of the time at which the last restore was noticed. With a source's name after it, it is the key of the
// restore for which that source has held its work: a source that is turned off now holds its work when it is turned on.
const metaRestored = "restored_at"

// metaBackup is the key of the time at which the backup of the last restore was made; 0 if that is not known.
const metaBackup = "restored_backup_at"

// metaRolledBack is the key of the time of a rollback to a version that records no restores. It is read after the next upgrade.
const metaRolledBack = "rolled_back_at"

// NoteRestore records that the database was restored. Until every source has held its work, each start tries again.
func NoteRestore(tx *store.Tx) error {
	last, _, err := store.MetaNumber(tx, metaRestored)
	if err != nil {
		return err
	}
	at := tx.Now().UnixMicro()
	if at == last {
		at++
	}
	made, err := store.TakeBackupTime(tx)
	if err != nil {
		return err
	}
	if err := store.SetMetaNumber(tx, metaBackup, made); err != nil {
		return err
	}
	return store.SetMetaNumber(tx, metaRestored, at)
}

// RestoredAt is the time of the first start after the last restore; zero if there was none.
func RestoredAt(tx store.Reader) (time.Time, error) {
	at, found, err := store.MetaNumber(tx, metaRestored)
	if !found {
		return time.Time{}, err
	}
	return time.UnixMicro(at).UTC(), nil
}

// Service lists and decides the held work of all sources. Safe for concurrent use once they are added.
type Service struct {
	st      store.Lane
	log     *audit.Log
	sources []namedSource
}

type namedSource struct {
	Source
	key string // of the restore for which it has held its work
}

func (src namedSource) holdFor(tx *store.Tx, restored int64) error {
	if err := src.Hold(tx); err != nil {
		return err
	}
	return store.SetMetaNumber(tx, src.key, restored)
}

// New returns a Service without sources.
func New(st store.Lane, log *audit.Log) *Service { return &Service{st: st, log: log} }

// Add adds a source, and has it hold its work unless it has done so since the last restore. The name is stored.
func (s *Service) Add(ctx context.Context, name string, source Source) error {
	src := namedSource{source, metaRestored + ":" + name}
	s.sources = append(s.sources, src)
	var restored, done int64
	err := s.st.View(ctx, func(tx store.Reader) (err error) {
		if restored, _, err = store.MetaNumber(tx, metaRestored); err == nil {
			done, _, err = store.MetaNumber(tx, src.key)
		}
		return err
	})
	if err == nil && done != restored {
		err = s.st.Update(ctx, "hold work", func(tx *store.Tx) error { return src.holdFor(tx, restored) })
	}
	if err != nil {
		return fmt.Errorf("hold %s after a restore: %w", name, err)
	}
	return nil
}

// HoldAll acts as after a restore, for a server that has stood still while another one did its work.
func (s *Service) HoldAll(tx *store.Tx) error {
	if err := NoteRestore(tx); err != nil {
		return err
	}
	restored, _, err := store.MetaNumber(tx, metaRestored)
	for i := 0; err == nil && i < len(s.sources); i++ {
		err = s.sources[i].holdFor(tx, restored)
	}
	return err
}

// List returns all held work, earliest due first, and the time of the restore.
func (s *Service) List(ctx context.Context) (all []Item, restoredAt time.Time, err error) {
	err = s.st.View(ctx, func(tx store.Reader) (err error) {
		if restoredAt, err = RestoredAt(tx); err != nil || restoredAt.IsZero() {
			return err
		}
		for _, src := range s.sources {
			items, err := src.Held(tx)
			if err != nil {
				return err
			}
			for _, it := range items {
				it.source = src
				all = append(all, it)
			}
		}
		return nil
	})
	slices.SortStableFunc(all, func(a, b Item) int { return cmp.Or(a.DueAt.Compare(b.DueAt), cmp.Compare(a.Name, b.Name)) })
	return all, restoredAt, err
}

// BackupAt is when the backup of the last restore was made; zero if that is not known.
func (s *Service) BackupAt(ctx context.Context) (made time.Time, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		at, _, err := store.MetaNumber(tx, metaBackup)
		if at != 0 {
			made = time.UnixMicro(at).UTC()
		}
		return err
	})
	return made, err
}

// Refusal is an item whose source could not carry the decision out.
type Refusal struct {
	Item Item
	Why  string
}

// decideBatch is how many items one transaction decides.
const decideBatch = 100

// Decide runs or skips items of List, each with an audit row. One that is refused does not stop the others. After an error, the
// items before it stay decided.
func (s *Service) Decide(ctx context.Context, items []Item, d Decision) (refused []Refusal, err error) {
	for batch := range slices.Chunk(items, decideBatch) {
		err := s.decideTogether(ctx, batch, d)
		if fault.Is(err, fault.Conflict) { // find out which of them
			for i := range batch {
				if err = s.decideTogether(ctx, batch[i:i+1], d); fault.Is(err, fault.Conflict) {
					refused, err = append(refused, Refusal{batch[i], fault.Message(err)}), nil
				} else if err != nil {
					break
				}
			}
		}
		if err != nil {
			return refused, err
		}
	}
	return refused, nil
}

func (s *Service) decideTogether(ctx context.Context, items []Item, d Decision) error {
	return s.st.Update(ctx, "decide held work", func(tx *store.Tx) error {
		for _, it := range items {
			if err := it.source.Decide(tx, it, d); err != nil {
				return err
			}
			if err := s.record(tx, it, d); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Service) record(tx *store.Tx, it Item, d Decision) (err error) {
	e := d.By
	e.ProjectNo, e.Action, e.TargetType, e.TargetID = it.ProjectNo, "held.skipped", string(it.Kind), optional.Of(it.ID.String())
	if d.Run {
		e.Action = "held.run"
	}
	if e.Metadata, err = json.Marshal(map[string]any{"name": it.Name, "detail": it.Detail, "due_at": it.DueAt}); err != nil {
		return fault.Wrap(fault.Internal, err, "encode an audit row")
	}
	return s.log.Append(tx, e)
}
