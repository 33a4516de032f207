package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot/table"
)

// Retention says how long history is kept. Zero is for ever.
type Retention struct {
	Versions time.Duration // from the time of the snapshot that follows
	Deleted  time.Duration // for the last version of a deleted file, from the time when it was found deleted
}

// Expired is what an expiry has removed.
type Expired struct {
	Records []uint64
	Files   int
	Bytes   int64
}

// Expire removes the records that the retention no longer keeps, and then the contents that only they named. It needs no free space.
// It removes no record while a large change waits for approval, or while the clock is behind the newest snapshot. It
// does nothing at all while a record or a tree is unreadable.
func (b *Backup) Expire(ctx context.Context, keep Retention) (*Expired, error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer s.end()
	s.forest.tolerate = nil
	records, err := s.readRecords(s.records, liveExtension)
	if err != nil || s.newest == nil {
		return &Expired{}, err
	}
	due := map[uint64]bool{}
	if s.newest.Pinned == 0 && !s.now.Before(s.newest.written()) {
		due = keep.due(records, s.now)
	}
	leaving, err := s.leaving()
	if err != nil {
		return nil, err
	}
	for _, number := range leaving { // the next run needs it, to know which files of the plain copy are ours
		due[number] = false
	}
	e := &expiry{session: s, livePages: map[Hash]bool{{}: true}}
	for _, record := range records {
		if !due[record.Number] {
			if err := e.mark(record); err != nil {
				return nil, err
			}
		}
	}
	if err := e.takeInventory(); err != nil {
		return nil, err
	}
	if err := e.removeRecords(due); err != nil {
		return nil, err
	}
	return &e.done, e.sweep()
}

func (keep Retention) due(records []*Snapshot, now time.Time) map[uint64]bool {
	isOlder := func(t time.Time, limit time.Duration) bool { return limit > 0 && now.Sub(t) > limit }
	due := map[uint64]bool{}
	var previous *Snapshot
	for _, r := range records {
		if r.Deleted {
			due[r.Number] = !r.Kept && isOlder(r.written(), keep.Deleted)
			continue
		}
		if previous != nil { // a clock that was behind has dated r too early
			due[previous.Number] = isOlder(r.written(), keep.Versions) && isOlder(previous.written(), keep.Versions)
		}
		previous = r
	}
	return due
}

// expiry is one run of Expire.
type expiry struct {
	*session
	livePages    map[Hash]bool
	liveContents table.Table[struct{}]
	swept        table.Table[struct{}]
	done         Expired
}

// visitOnce visits the files of a tree, but for those in the pages that seen has, to which it adds.
func (f *forest) visitOnce(tree Hash, seen map[Hash]bool, visit func(*Entry) error) error {
	if seen[tree] {
		return nil
	}
	page, err := f.page(tree)
	if err != nil {
		return err
	}
	seen[tree] = true
	return eachName(page, func(child Hash) error { return f.visitOnce(child, seen, visit) }, visit)
}

func (e *expiry) mark(record *Snapshot) error {
	for _, tree := range record.trees() {
		err := e.forest.visitOnce(tree, e.livePages, func(file *Entry) error {
			if !e.isLive(file.Hash) {
				e.liveContents.Add(keyOf(file.Hash), struct{}{})
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("nothing expires, because snapshot %d cannot be read: %w", record.Number, err)
		}
	}
	return nil
}

func (e *expiry) isLive(h Hash) bool { return e.liveContents.Get(keyOf(h)) != nil }

// takeInventory leaves out what other programs have added to the plain copy: no record may come to rely on that.
func (e *expiry) takeInventory() error {
	v, err := e.wholeView(e.newest)
	if err = cmp.Or(err, e.yield(&v, nil)); err == nil { // probing the disk would need room
		v.tree, err = e.forest.graft("", Hash{}, v.tree, e.claims)
	}
	if err == nil {
		_, err = e.checkAll(v.tree)
	}
	return cmp.Or(err, e.search(searchedAreas))
}

// removeRecords renames them, so that a later run knows what is left to sweep.
func (e *expiry) removeRecords(due map[uint64]bool) error {
	for i, name := range e.records {
		if name.is(liveExtension) && due[name.number()] {
			e.records[i] = recordName(strings.TrimSuffix(string(name), liveExtension) + goneExtension)
			if err := e.root.Replace(e.recordPath(name), e.recordPath(e.records[i])); err != nil {
				return err
			}
			e.done.Records = append(e.done.Records, name.number())
		}
	}
	_, err := e.root.SyncDir(e.recordsDir)
	return err
}

// sweep unlinks only contents that an expired record names. Whatever else lies in the history stays, so the loss of records costs
// no file.
func (e *expiry) sweep() error {
	gone, err := e.readRecords(e.records, goneExtension)
	if err != nil && !errors.Is(err, ErrDamaged) {
		return err
	}
	seen := maps.Clone(e.livePages)
	for _, record := range gone {
		for _, tree := range record.trees() {
			if err := e.forest.visitOnce(tree, seen, e.sweepContent); err != nil && !errors.Is(err, ErrDamaged) {
				return err
			}
		}
	}
	if err := e.sweepIncoming(); err != nil {
		return err
	}
	for _, dir := range []string{e.historyDir, e.incomingDir} {
		if _, err := e.removeEmptyDirs(dir); err != nil {
			return err
		}
	}
	if err := e.flush(); err != nil {
		return err
	}
	for _, name := range e.records {
		if name.is(goneExtension) {
			if err := e.unlink(e.recordPath(name)); err != nil {
				return err
			}
		}
	}
	return e.sweepPages()
}

// sweepContent unlinks the files in the history that have a content. Of one that is still named it keeps a file that it has read.
func (e *expiry) sweepContent(file *Entry) error {
	if e.swept.Get(keyOf(file.Hash)) != nil || e.spare.Get(keyOf(file.Hash)) == nil && e.unknown.Len() == 0 {
		return nil
	}
	e.swept.Add(keyOf(file.Hash), struct{}{})
	if err := e.identifyAll(file.Hash, file.Size); err != nil {
		return err
	}
	paths := slices.DeleteFunc(e.leads(&e.spare, file.Hash), func(path string) bool { return !strings.HasPrefix(path, e.historyDir) })
	if e.isLive(file.Hash) && len(paths) > 0 {
		others := append(e.leads(&e.shown, file.Hash), paths...)
		if len(others) == 1 {
			return nil
		}
		if h, err := e.reread(others[0]); h != file.Hash {
			return err
		}
		paths = slices.DeleteFunc(paths, func(path string) bool { return path == others[0] })
	}
	for _, path := range paths {
		if err := e.remove(path, file.Hash, file.Size); err != nil {
			return err
		}
	}
	return nil
}

func (e *expiry) remove(path string, h Hash, size int64) error {
	st, err := e.lstat(path)
	if err != nil {
		return err
	}
	if has, err := e.has(path, st, h, size); !has {
		return err
	}
	e.stamps.Withdraw(stampOf(path, *st))
	e.done.Files, e.done.Bytes = e.done.Files+1, e.done.Bytes+size
	return e.unlink(path)
}

// sweepIncoming removes what runs before the newest snapshot have fetched and no record names. What came later lets a run resume.
func (e *expiry) sweepIncoming() error {
	return ignoreAbsent(e.root.ReadDir(e.incomingDir, func(run beneath.Entry) error {
		if leadingNumber(run.Name) > e.newest.Number {
			return nil
		}
		return e.sweepArrivals(join(e.incomingDir, run.Name))
	}))
}

func (e *expiry) sweepArrivals(dir string) error {
	return e.root.ReadDir(dir, func(found beneath.Entry) error {
		path := join(dir, found.Name)
		if found.Type.IsDir() {
			return e.sweepArrivals(path)
		}
		if h, err := e.reread(path); err != nil || e.isLive(h) || h == (Hash{}) {
			return err
		}
		return e.unlink(path)
	})
}

func (e *expiry) sweepPages() error {
	return ignoreAbsent(e.root.ReadDir(e.treesDir, func(shard beneath.Entry) error {
		dir := join(e.treesDir, shard.Name)
		return ignoreAbsent(e.root.ReadDir(dir, func(page beneath.Entry) error {
			var h Hash
			if h.UnmarshalText([]byte(page.Name)) != nil || e.livePages[h] {
				return nil
			}
			return e.unlink(join(dir, page.Name))
		}))
	}))
}
