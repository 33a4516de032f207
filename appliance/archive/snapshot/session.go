package snapshot

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot/stamp"
)

// ErrLocked is the error of a change to a backup that another is changing.
var ErrLocked = errors.New("another run is writing this backup")

// Backup is the destination of one source, for changing it. Its methods exclude each other, also between processes.
type Backup struct {
	Root *beneath.Root
	// Name tells the backups of one root apart. The backup "" has a root of its own; a named one shares it with anything else.
	// The caller lets one backup of a root write at a time.
	Name string
	// Occupied reports a path that is another's, such as a torrent, with all below it; nil: none is.
	Occupied func(path string) bool
	// KeepFree is how many bytes of the disk no content may take.
	KeepFree int64
	// ChangeLimit is the percentage of files that may lose their content before the plain copy stops following; 0: DefaultChangeLimit.
	ChangeLimit int
	// Ignore is that of the source's scans. It applies to the files that the first run finds in the destination.
	Ignore func(path string, isDir bool) bool
	// Now is the clock that dates snapshots; nil: time.Now.
	Now func() time.Time
}

// session is one operation that changes a backup.
type session struct {
	*workdir
	destination
	backup  *Backup
	forest  *forest
	pages   pageStore
	lock    *beneath.File
	now     time.Time
	records []recordName
	newest  *Snapshot // nil: there is none

	claims     pathSet
	outside    func(path string, isDir bool) bool // nil: the run covers everything
	checked    bool                               // the inventory has the plain copy
	setAside   []string
	replicated []Hash // the trees of the deleted files that were copied since the newest snapshot
	damage     error  // the first damaged tree or record that was passed over
}

func (b *Backup) begin(ctx context.Context) (s *session, err error) {
	if err := checkName(b.Name); err != nil {
		return nil, err
	}
	d := newDestination(b.Root, b.Name)
	s = &session{backup: b, destination: d, forest: newForest(ctx, b.Root, d.treesDir), now: time.Now(),
		workdir: &workdir{ctx: ctx, root: b.Root, areas: []string{d.historyDir, d.setAsideDir}, keepFree: b.KeepFree}}
	if b.Now != nil {
		s.now = b.Now()
	}
	s.now, s.pages = s.now.Round(0), pageStore{w: s.workdir, forest: s.forest}
	s.forest.tolerate = s.noteDamage
	if err := s.takeLock(); err != nil {
		s.close()
		return nil, err
	}
	s.stamps = stamp.Load[Hash](b.Root, s.stampsFile)
	if err = cmp.Or(s.findNewest(), s.meetNeighbours()); err == nil {
		s.incoming = join(s.incomingDir, fmt.Sprintf("%d-%s", s.nextNumber(), rand.Text()[:8]))
		err = s.resetInventory()
	}
	if err != nil {
		s.end()
		return nil, err
	}
	return s, nil
}

func (s *session) findNewest() (err error) {
	if s.records, err = s.listRecords(); err == nil {
		s.newest, err = s.snapshotUpTo(s.nextNumber())
	}
	return err
}

// resetInventory forgets all but the contents that have arrived.
func (s *session) resetInventory() error {
	s.inventory, s.checked = inventory{}, false
	s.stamps.ForgetSeen()
	return s.survey(s.incomingDir)
}

func (s *session) noteDamage(err error) {
	if s.damage == nil {
		s.damage = err
	}
}

func (s *session) takeLock() (err error) {
	if s.lock, err = s.root.OpenWrite(s.lockFile); beneath.IsNotFound(err) {
		if _, err := s.root.MkdirAll(s.recordsDir, 0o700); err != nil {
			return err
		}
		if s.lock, err = s.root.Create(s.lockFile, 0o600); beneath.CodeOf(err) == beneath.PathConflict {
			return ErrLocked
		}
	}
	if err != nil {
		return err
	}
	locked, err := s.lock.TryLock()
	if !locked {
		s.lock.Close()
		return cmp.Or(err, ErrLocked)
	}
	return nil
}

func (s *session) end() {
	s.stamps.Save(s.searched >= searchedAreas && s.checked)
	s.close()
	s.lock.Unlock()
	s.lock.Close()
}

func (s *session) nextNumber() uint64 {
	if len(s.records) == 0 {
		return 1
	}
	return s.records[len(s.records)-1].number() + 1
}

// snapshotUpTo returns the last readable snapshot whose number is at most n; nil if there is none.
func (s *session) snapshotUpTo(n uint64) (*Snapshot, error) {
	for _, name := range slices.Backward(s.records) {
		if name.is(snapshotSuffix) && name.number() <= n {
			snap, err := s.readRecord(name)
			if !errors.Is(err, ErrDamaged) {
				return snap, err
			}
			s.noteDamage(err)
		}
	}
	return nil, nil
}

// append counts the files of a record, and writes it.
func (s *session) append(record *Snapshot) error {
	record.Files, record.Bytes = 0, 0
	err := s.forest.walk(record.Tree, func(_ string, e *Entry) error {
		if e.Kind == File {
			record.Files, record.Bytes = record.Files+1, record.Bytes+e.Size
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.writeRecord(record)
}

// commit writes a snapshot whose contents are all here, after the records of what it has lost.
func (s *session) commit(next *Snapshot) error {
	var deleted []Hash
	if s.newest != nil {
		lost, err := s.forest.lostFiles(s.newest, next)
		if next.Parent, next.Lost = s.newest.Number, lost; err == nil {
			deleted, err = s.forest.deletedFiles(s.newest, next, s.replicated)
		}
		if err != nil {
			return err
		}
		if next.Pinned != s.newest.Pinned {
			next.Unpinned = s.newest.Pinned
		}
		if shown := cmp.Or(s.newest.Pinned, s.newest.Number); shown != next.Pinned {
			if err := s.writeFile(s.leavingFile(shown), nil); err != nil {
				return err
			}
		}
	}
	if err := s.makeDurable(append(next.trees(), deleted...)); err != nil {
		return err
	}
	for _, tree := range deleted {
		if err := s.append(&Snapshot{Deleted: true, Time: next.Time, Replicated: next.Replicated, Parent: next.Parent,
			State: State{Tree: tree, Attrs: s.newest.Attrs}}); err != nil {
			return err
		}
	}
	if err := s.append(next); err != nil {
		return err
	}
	s.newest, s.replicated = next, nil
	return nil
}

// makeDurable puts some trees, and all else that was written, on the disk.
func (s *session) makeDurable(trees []Hash) error {
	for _, tree := range trees {
		if err := s.pages.keep(tree); err != nil {
			return err
		}
	}
	if err := s.root.FlushDisk(); err != nil { // a killed run may have left trees and renames in the cache only
		return err
	}
	if err := s.pages.readBack(); err != nil {
		return err
	}
	return s.flush()
}
