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
	"signalbox/appliance/archive/snapshot/retention"
	"signalbox/appliance/archive/snapshot/table"
)

// ExpireOptions say what an expiry keeps.
type ExpireOptions struct {
	Keep retention.Rule
	// DryRun reports what would go, and changes nothing.
	DryRun bool
	// Offline is for a process that is not the destination's daemon. It does not know the torrents there, so it relies on no file of
	// the plain copy. It may be another user's, so it leaves the cache as it is.
	Offline bool
	// Freed is told the size of each file that goes; it may be nil.
	Freed func(bytes int64)
}

// Expired is what an expiry has removed.
type Expired struct {
	Records   []*Snapshot
	Remaining int    // snapshots
	Held      string // why no record may expire now; "" if they may
	Files     int
	Bytes     int64
}

// Expire removes the records that the retention no longer keeps, and then the contents that only they named. It needs no free space.
// It removes no record while a large change waits for approval, or while the clock is behind the newest snapshot. It
// does nothing at all while a record or a tree is unreadable.
func (b *Backup) Expire(ctx context.Context, o ExpireOptions) (*Expired, error) {
	s, err := b.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer s.end()
	if s.forest.tolerate = nil; o.DryRun || o.Offline {
		s.stamps.ReadOnly()
	}
	records, err := s.readRecords(s.records, liveExtension)
	if err != nil || s.newest == nil {
		return &Expired{}, err
	}
	e := &expiry{session: s, ExpireOptions: o, livePages: map[Hash]bool{{}: true}}
	due, err := e.due(records)
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		if due[record.Number] {
			e.done.Records = append(e.done.Records, record)
		} else if err := e.mark(record); err != nil {
			return nil, err
		} else if !record.Deleted {
			e.done.Remaining++
		}
	}
	gone, err := s.readRecords(s.records, goneExtension) // an interrupted expiry has left them
	if err != nil && !errors.Is(err, ErrDamaged) {
		return nil, err
	}
	if err := e.takeInventory(); err != nil {
		return nil, err
	}
	if err := e.removeRecords(due); err != nil {
		return nil, err
	}
	return &e.done, e.sweep(append(gone, e.done.Records...))
}

func (e *expiry) due(records []*Snapshot) (map[uint64]bool, error) {
	if e.newest.Pinned != 0 {
		e.done.Held = "a large change waits for approval"
		return nil, nil
	} else if e.now.Before(e.newest.Written()) {
		e.done.Held = "the clock is behind the newest snapshot"
		return nil, nil
	}
	due, unpinned, evictions := map[uint64]bool{}, map[uint64]time.Time{}, map[int64]bool{}
	for _, eviction := range e.newest.Evictions {
		evictions[eviction.Time.UnixNano()] = true
	}
	var snapshots []*Snapshot
	for _, r := range records {
		if r.Deleted {
			due[r.Number] = !r.Kept && !e.Keep.KeepsDeleted(r.Written(), e.now)
		} else if snapshots = append(snapshots, r); r.Unpinned != 0 {
			unpinned[r.Unpinned], unpinned[r.Number] = r.Written(), r.Written()
		}
	}
	for i, next := range snapshots[1:] {
		r := snapshots[i]
		span := retention.Span{From: r.Time, To: next.Time, Ended: next.Written(), IsFirst: i == 0, Unpinned: unpinned[r.Number]}
		if span.Ended.Before(r.Written()) { // a clock that was behind has dated next too early
			span.Ended = r.Written()
		}
		due[r.Number] = !evictions[r.Time.UnixNano()] && !e.Keep.KeepsSnapshot(span, e.now)
	}
	leaving, err := e.leaving()
	for _, number := range leaving { // the next run needs it, to know which files of the plain copy are ours
		due[number] = false
	}
	return due, err
}

// expiry is one run of Expire.
type expiry struct {
	*session
	ExpireOptions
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
	if e.Offline {
		return e.search(searchedAreas)
	}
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
	if e.DryRun {
		return nil
	}
	for i, name := range e.records {
		if name.is(liveExtension) && due[name.number()] {
			e.records[i] = recordName(strings.TrimSuffix(string(name), liveExtension) + goneExtension)
			if err := e.root.Replace(e.recordPath(name), e.recordPath(e.records[i])); err != nil {
				return err
			}
		}
	}
	_, err := e.root.SyncDir(e.recordsDir)
	return err
}

// sweep unlinks only contents that an expired record names. Whatever else lies in the history stays, so the loss of records costs
// no file.
func (e *expiry) sweep(gone []*Snapshot) error {
	seen := maps.Clone(e.livePages)
	for _, record := range gone {
		for _, tree := range record.trees() {
			if err := e.forest.visitOnce(tree, seen, e.sweepContent); err != nil && !errors.Is(err, ErrDamaged) {
				return err
			}
		}
	}
	if e.DryRun {
		return nil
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
	if e.Freed != nil {
		e.Freed(size)
	}
	if e.done.Files, e.done.Bytes = e.done.Files+1, e.done.Bytes+size; e.DryRun {
		return nil
	}
	e.stamps.Withdraw(stampOf(path, *st))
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
