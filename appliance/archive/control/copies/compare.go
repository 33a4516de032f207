package copies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// Wish asks for the comparison of a folder with a copy. It is kept up to date from then on.
type Wish struct {
	DaemonNo, CopyDaemonNo     int64
	ResourceID, CopyResourceID string
	PolicyNo                   int64  // whose patterns it goes by; 0: those of system litter
	JobNo                      int64  // not 0: the folder is what this eviction has released
	Key                        string // of the folder
}

func (w Wish) source() place { return place{w.DaemonNo, w.ResourceID} }
func (w Wish) copied() place { return place{w.CopyDaemonNo, w.CopyResourceID} }

// ComparisonsKey is woken when a comparison was made.
type ComparisonsKey struct{}

// compareKey is woken when one may be due.
type compareKey struct{}

func (s *Service) mayCompare(tx *store.Tx) { tx.Hint(func() { s.o.Hub.Wake(compareKey{}) }) }

// Want has comparisons made.
func (s *Service) Want(ctx context.Context, wishes []Wish) error {
	for some := range slices.Chunk(wishes, perCommand) {
		if err := s.store.Update(ctx, "want comparisons", func(tx *store.Tx) error {
			s.mayCompare(tx)
			return insertWishes(tx, some)
		}); err != nil {
			return err
		}
	}
	return nil
}

// RunComparisons keeps the comparisons current until ctx ends.
func (s *Service) RunComparisons(ctx context.Context) error {
	due, daemons := s.o.Hub.Watch(compareKey{}), s.o.Hub.Watch(archive.DaemonsKey{})
	defer due.Stop()
	defer daemons.Stop()
	retries := 0
	loop.Loop{Clock: s.o.Clock, Hint: due.C(), OtherHint: daemons.C(), Trouble: s.o.Trouble, Pause: time.Second, MaxPause: time.Minute,
		Turn: func(ctx context.Context, _ bool) (next time.Time, err error) {
			defer loop.Idle(s.o.Clock)()
			left, err := s.compareDue(ctx, false)
			if left == 0 {
				retries = 0
				return next, err
			}
			retries++
			return s.o.Clock.Now().Add(askAgain.Delay(retries - 1)), err
		}}.Run(ctx)
	return nil
}

// Compare makes the comparisons that are due, as far as the daemons can answer now.
func (s *Service) Compare(ctx context.Context) error {
	_, err := s.compareDue(ctx, true)
	return err
}

// compareDue returns how many are left for later. Unless somebody waits, a folder whose daemon could not answer is left alone for a while.
func (s *Service) compareDue(ctx context.Context, awaited bool) (left int, err error) {
	select {
	case s.comparing <- struct{}{}:
	case <-ctx.Done():
		return 0, fault.Wrap(fault.Canceled, context.Cause(ctx), "stopped waiting for the comparison of folders")
	}
	defer func() { <-s.comparing }()
	c := &comparer{Service: s, awaited: awaited}
	if left, err = c.listPastEvictions(ctx); err != nil {
		return left, err
	}
	var due []dueComparison
	var toCheck []archive.DaemonRef
	if err := s.store.View(ctx, func(tx store.Reader) (err error) {
		if due, err = s.dueComparisons(tx); err == nil {
			toCheck, err = selectDaemonsToCheck(tx)
		}
		return err
	}); err != nil {
		return 0, err
	}
	putOff := func(err error) error {
		switch {
		case errors.Is(err, errOffline): // its registration wakes the loop
		case unanswered(err), fault.Is(err, fault.Stale):
			left++
		default:
			return err
		}
		return nil
	}
	for _, d := range due {
		if err := putOff(c.compare(ctx, d)); err != nil {
			return left, err
		}
	}
	for _, d := range toCheck {
		if err := putOff(c.checkEvicted(ctx, d, false)); err != nil {
			return left, err
		}
	}
	return left, nil
}

// dueComparison is a wish whose folders are listed in other states than it was made of.
type dueComparison struct {
	Wish
	folder, copy *listedFolder     // folder is nil for an eviction
	ignore       []string          // of its policy
	last         folder.Difference // zero unless it is stored
}

// listedFolder is a folder in the inventory.
type listedFolder struct {
	daemon  archive.DaemonRef
	online  bool
	summary *pb.ResourceSummary
	origin  place
	changed int64 // its changed_query
}

func (f *listedFolder) place() place {
	return place{f.daemon.No, f.summary.GetResource().GetResourceId()}
}

func (f *listedFolder) large() bool {
	return f != nil && f.summary.GetFileCount() >= inventory.LargeTree
}

// hasTree is false for what stands in the place of a folder and cannot be compared, such as a socket.
func hasTree(s *pb.ResourceSummary) bool {
	return s.GetResource().GetIdentity().GetTreeFingerprint() != "" && s.GetBackendState() != pb.BackendState_BACKEND_STATE_ERROR
}

// folderState differs whenever a comparison may.
func folderState(id *pb.ResourceIdentity, skipped, noted int) string {
	if noted > skipped { // a capture may have the same bytes as its file at rest
		return fmt.Sprintf("%s %d %d", id.GetTreeFingerprint(), skipped, noted)
	}
	return fmt.Sprintf("%s %d", id.GetTreeFingerprint(), skipped)
}

func stateOfFolder(s *pb.ResourceSummary) string {
	return folderState(s.GetResource().GetIdentity(), int(s.GetUncarriedCount()), int(s.GetNotedCount()))
}

// comparer is one run over the due comparisons.
type comparer struct {
	*Service
	awaited bool
	last    [2]*loadedFolder // the next comparison often needs one of them again
}

// loadedFolder is the tree of a listed folder.
type loadedFolder struct {
	folder.Listing
	state string
	at    place
}

var (
	errOffline = errors.New("the daemon is offline")
	errCrowded = fault.New(fault.Stale, "another large folder is in memory")
	errChanged = fault.New(fault.Stale, "the folder has changed since it was listed")
)

// reserve waits for nobody: a preview may wait long for its daemon, and the small folders are not to wait with it.
func (c *comparer) reserve(folders ...*listedFolder) (release func(), err error) {
	if !slices.ContainsFunc(folders, (*listedFolder).large) {
		return func() {}, nil
	}
	free, isFree := c.o.Inventory.TryLarge()
	if !isFree {
		return nil, errCrowded
	}
	return func() {
		clear(c.last[:])
		free()
	}, nil
}

// read lends the tree of one folder.
func (c *comparer) read(ctx context.Context, f *listedFolder, use func(*folder.Listing)) error {
	release, err := c.reserve(f)
	if err != nil {
		return err
	}
	defer release()
	tree, err := c.load(ctx, f)
	if err == nil {
		use(&tree.Listing)
	}
	return err
}

func (c *comparer) compare(ctx context.Context, d dueComparison) error {
	release, err := c.reserve(d.folder, d.copy)
	if err != nil {
		return err
	}
	defer release()
	if d.folder == nil {
		return c.compareEvicted(ctx, d)
	}
	source, err := c.load(ctx, d.folder)
	if err != nil {
		return err
	}
	// The tree of an equal copy is fetched too, since its disk may be away at the next change.
	copied, err := c.load(ctx, d.copy)
	if err != nil && stateOfFolder(d.copy.summary) == source.state && len(source.Skipped) == 0 && ctx.Err() == nil {
		copied, err = source, nil
	}
	if err != nil {
		return err
	}
	terms := folder.Terms{Ignore: folder.Litter(), Top: placeInRoot(d.copy.summary)}
	if d.PolicyNo != 0 {
		terms.Ignore, _ = folder.ParseIgnore(d.ignore) // checked when the policy was stored
	}
	var history folder.History
	var contested bool
	if err := c.store.View(ctx, func(tx store.Reader) (err error) {
		if terms.Root, err = selectRoot(tx, d.CopyDaemonNo, d.copy.summary.GetContentRootId()); err != nil {
			return err
		}
		if contested, err = selectContested(tx, d.Wish); err != nil {
			return err
		}
		history, err = evictionsOf(tx, d.source())
		return err
	}); err != nil {
		return err
	}
	wasAdopted := d.last.Adopted || d.copy.origin == d.source()
	history.Adopted = wasAdopted
	difference := folder.Compare(&source.Listing, &copied.Listing, terms, &history)
	switch {
	case wasAdopted || difference.Evicted.Count > 0:
		difference.Adopted = true
	case (contested || d.copy.origin != place{}) && isMostlyOthers(&difference, d.copy.summary): // a few common files do not show whose copy it is
		difference.Adopted = false
	}
	if difference.Busy.Count > 0 {
		difference.BusySince = cmp.Or(d.last.BusySince, c.o.Clock.Now())
	} else if difference.Lacking() > 0 { // a restarted daemon lists a busy file like any other at first
		difference.BusySince = d.last.BusySince
	}
	d.Key = keyOfSummary(d.folder.summary)
	return c.store.Update(ctx, "compare folders", func(tx *store.Tx) error {
		tx.Hint(func() { c.o.Hub.Wake(ComparisonsKey{}) })
		return putComparison(tx, d, source.state, &difference)
	})
}

// isMostlyOthers reports a copy of which the source lacks more than half, by files or by bytes.
func isMostlyOthers(d *folder.Difference, copied *pb.ResourceSummary) bool {
	return d.Others() > d.Same || 2*(d.Extra.Bytes+d.Evicted.Bytes) > copied.GetLogicalBytes()-d.Litter.Bytes
}

func (c *comparer) compareEvicted(ctx context.Context, d dueComparison) error {
	copied, err := c.load(ctx, d.copy)
	if err != nil {
		return err
	}
	// The files are read in the transaction that stores the result, because a job that restores some renews only stored results.
	return c.store.Update(ctx, "compare folders", func(tx *store.Tx) error {
		files, err := eviction{jobNo: d.JobNo, source: d.source(), name: inventory.NameOf(d.copy.summary)}.files(tx)
		if err != nil {
			return err
		}
		released := len(files.Away) + len(files.Restored)
		difference := folder.Difference{Missing: folder.Lacks(files.Away, &copied.Listing), Adopted: true, Blind: copied.Blind || released == 0}
		difference.Same = released - difference.Missing.Count
		tx.Hint(func() { c.o.Hub.Wake(ComparisonsKey{}) })
		return putComparison(tx, d, "evicted", &difference)
	})
}

// load returns the tree of a folder in the state in which it is listed. It asks the daemon only if another is stored.
func (c *comparer) load(ctx context.Context, f *listedFolder) (*loadedFolder, error) {
	want := stateOfFolder(f.summary)
	if i := slices.IndexFunc(c.last[:], func(l *loadedFolder) bool { return l != nil && l.at == f.place() && l.state == want }); i >= 0 {
		return c.last[i], nil
	}
	c.last = [2]*loadedFolder{c.last[1]}
	l, err := c.stored(ctx, f)
	if err == nil && l.state != want {
		if err = c.fetch(ctx, f); err == nil {
			l, err = c.stored(ctx, f)
		}
	}
	if err == nil && l.state != want {
		err = cmp.Or[error](c.relist(ctx, f), errChanged)
	}
	if err != nil {
		return nil, err
	}
	c.last[1] = l
	return l, nil
}

// stored reads the stored tree of a folder if it has the listed fingerprint.
func (c *comparer) stored(ctx context.Context, f *listedFolder) (*loadedFolder, error) {
	l := &loadedFolder{at: f.place()}
	tree, err := c.o.Inventory.Tree(ctx, f.daemon.ID, l.at.resource)
	if fault.Is(err, fault.NotFound) {
		return l, nil
	}
	id := tree.Header.GetResource().GetIdentity()
	if err != nil || tree.Outdated || KeyOf(id) != keyOfSummary(f.summary) {
		return l, err
	}
	l.Files = make([]folder.File, 0, f.summary.GetFileCount())
	noted := 0
	err = c.o.Inventory.EachFile(ctx, tree, func(e *pb.FileEntry) error {
		l.Add(e)
		if e.GetNote() != "" {
			noted++
		}
		return nil
	})
	l.state = folderState(id, len(l.Skipped), noted)
	return l, err
}

// fetch has the tree of a folder stored. A folder that keeps changing is asked for at growing intervals.
func (c *comparer) fetch(ctx context.Context, f *listedFolder) error {
	if !f.online {
		return errOffline
	}
	at, now := f.place(), c.o.Clock.Elapsed()
	tries := c.fetches[at]
	if now-tries.notBefore > askAgain.Cap {
		tries.count = 0
	}
	if !c.awaited && now < tries.notBefore {
		return errChanged
	}
	err := inventory.Fetch(ctx, c.o.Inventory, f.daemon.ID, inventory.TreeQuery(at.resource), pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT)
	if err == nil {
		delete(c.fetches, at)
		return nil
	}
	c.fetches[at] = listingAttempts{count: tries.count + 1, notBefore: now + askAgain.Jittered(tries.count, 0.5)}
	var refused *inventory.QueryError
	if errors.As(err, &refused) && refused.Detail.GetCode() == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		return cmp.Or[error](c.relist(ctx, f), errChanged)
	}
	return err
}

func (c *comparer) relist(ctx context.Context, f *listedFolder) error {
	return inventory.Fetch(ctx, c.o.Inventory, f.daemon.ID, inventory.ResourcesQuery(f.place().resource), pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT)
}
