package copies

import (
	"cmp"
	"context"
	"path"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// A copy may be the only one of the files that were evicted to it, and its size says nothing about files that were overwritten.
// So each evicted file is recorded with the folder that last had its content. When that folder changes and lacks it, the other folders
// of the daemon are read, and the record moves to the one that has it. If none does, the file is missing where it was last seen.

// maxHashingWait limits how long an alert waits for folders that cannot be read yet, and may have the files.
const maxHashingWait = time.Hour

var errUndecided = fault.New(fault.Stale, "it is not known yet where some evicted files are")

// expected is a file of an eviction as it is recorded, under the path that was evicted.
type expected struct {
	folder.File
	jobNo              int64
	released           int // how many files that job has evicted
	missing, dismissed bool
	isRestored         bool // its source has it again
	// isEdit: it has taken the place of an evicted file, and may be all that is left of that. It may be edited again, but not vanish.
	isEdit bool
}

// hasContent is false for empty files and litter, which nobody misses.
func hasContent(f folder.File) bool { return f.Distinctive() || f.Kind == folder.Symlink }

// sought is an expected file during a check.
type sought struct {
	expected
	foundIn     *listedFolder // nil: in none so far
	replacement folder.File   // what its folder has under its path instead; may be zero
	movedOn     bool          // a later eviction has taken it from the daemon, and has a check of its own
}

func (f *sought) isLacked() bool {
	return f.foundIn == nil && hasContent(f.File) && !f.isRestored && !f.movedOn
}

func (f *sought) isWanted() bool { return f.isLacked() && !f.dismissed }

// isNews reports a file whose loss nobody has heard of.
func (f *sought) isNews() bool { return f.isWanted() && !f.missing }

// folderCheck is that of the evicted files which one folder is expected to have.
type folderCheck struct {
	evictedCheck
	stored []expected
	files  []*sought
	// isDecided: what is not found is missing.
	isDecided bool
}

func (k *folderCheck) hasNews() bool { return slices.ContainsFunc(k.files, (*sought).isNews) }

// undecided is a folder that lacks files which may yet be found.
type undecided struct {
	since time.Time
	tree  string // the daemon has listed all folders since this one had that fingerprint
	// searched: its row says which folders need not be read again.
	searched bool
}

// checkEvicted makes the due checks of a daemon. isListed: it has just listed all its folders.
func (c *comparer) checkEvicted(ctx context.Context, d archive.DaemonRef, isListed bool) error {
	checks, folders, hashing, err := c.dueChecks(ctx, d)
	if err != nil {
		return err
	}
	var unread error
	checks = slices.DeleteFunc(checks, func(k *folderCheck) bool {
		err := c.lookAtHome(ctx, k, folders)
		unread = cmp.Or(unread, err)
		return err != nil
	})
	if err := c.store.View(ctx, func(tx store.Reader) error { return excuseEvictedOnward(tx, d.No, checks) }); err != nil {
		return err
	}
	// The list that showed the change need not have had the new name of the folder.
	needsList := func(k *folderCheck) bool {
		u, known := c.undecided[k.copy]
		return k.hasNews() && (!known || u.tree != k.tree)
	}
	if !isListed && slices.ContainsFunc(checks, needsList) {
		if err := inventory.Fetch(ctx, c.o.Inventory, d.ID, inventory.ResourcesQuery(), pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING); err != nil {
			return err
		}
		return c.checkEvicted(ctx, d, true)
	}
	for _, k := range checks {
		if needsList(k) {
			c.undecided[k.copy] = undecided{since: cmp.Or(c.undecided[k.copy].since, c.o.Clock.Now()), tree: k.tree}
		}
		if k.hasNews() && !c.undecided[k.copy].searched {
			k.searchFrom = 0
		}
	}
	isComplete := c.search(ctx, checks, folders)
	for _, k := range checks {
		mayBeRenamed := k.tree == "" && hashing // which may take days to hash, and the absence has its own limit
		isOverdue := c.o.Clock.Now().Sub(c.undecided[k.copy].since) >= maxHashingWait
		k.isDecided = !k.hasNews() || isComplete && !hashing || isOverdue && !mayBeRenamed
	}
	if err := c.store.Update(ctx, "check evicted files", func(tx *store.Tx) error { return c.settle(tx, checks) }); err != nil {
		return err
	}
	for _, k := range checks {
		if u := c.undecided[k.copy]; k.isDecided {
			delete(c.undecided, k.copy)
		} else {
			u.searched = true
			c.undecided[k.copy], unread = u, cmp.Or[error](unread, errUndecided)
		}
	}
	return unread
}

// dueChecks also returns the folders of the daemon, and whether it leaves some out of its list. The checks of those wait.
func (c *comparer) dueChecks(ctx context.Context, d archive.DaemonRef) (checks []*folderCheck, folders []*listedFolder, hashing bool, err error) {
	err = c.store.View(ctx, func(tx store.Reader) error {
		checks = nil
		unhashed, err := inventory.SelectUnhashed(tx, d.No)
		if err != nil {
			return err
		}
		hashing = unhashed.Count() > 0
		due, err := selectDueChecks(tx, d.No)
		if err != nil {
			return err
		}
		for _, e := range due {
			if e.tree == "" && unhashed.MayHave(e.copy.resource) {
				delete(c.undecided, e.copy)
				continue
			}
			k := &folderCheck{evictedCheck: e}
			if k.stored, err = expectedAt(tx, e.copy); err != nil {
				return err
			}
			checks = append(checks, k)
		}
		folders, err = selectFoldersOf(tx, d.No)
		return err
	})
	return checks, folders, hashing, err
}

// lookAtHome finds the files that are still in their folder, and what has taken the places of the others.
func (c *comparer) lookAtHome(ctx context.Context, k *folderCheck, folders []*listedFolder) error {
	for _, e := range k.stored {
		k.files = append(k.files, &sought{expected: e})
	}
	i := slices.IndexFunc(folders, func(f *listedFolder) bool { return f.place() == k.copy })
	if i < 0 {
		return nil
	}
	home := folders[i]
	return c.read(ctx, home, func(tree *folder.Listing) {
		byContent(k.files).find(home, tree)
		for _, f := range k.files {
			there, isTaken := folder.Find(tree.Files, f.Path)
			switch {
			case tree.Blind, isTaken && !hasContent(f.File): // without digests, every file would seem to be missing
				f.foundIn = home
			case f.foundIn != nil || !there.Distinctive():
			case f.isEdit && !f.missing:
				f.File, f.foundIn = there, home
			default:
				f.replacement = there
			}
		}
	})
}

// search reads the folders that have changed since the last one, the latest first, until no file is wanted. It notes in each check
// where the next one is to begin, and reports whether it has read all that it had to.
func (c *comparer) search(ctx context.Context, checks []*folderCheck, folders []*listedFolder) (isComplete bool) {
	var next int64
	if len(folders) > 0 {
		next = folders[0].changed + 1
	}
	from := next
	var files []*sought
	for _, k := range checks {
		files = append(files, k.files...)
		if slices.ContainsFunc(k.files, (*sought).isWanted) {
			from = min(from, k.searchFrom)
		}
	}
	lacked, wanted, isComplete := byContent(files), slices.Clone(files), true
	for _, f := range folders {
		wanted = slices.DeleteFunc(wanted, func(f *sought) bool { return !f.isWanted() })
		if f.changed < from || len(wanted) == 0 {
			break
		}
		isBin := folder.IsDiscarded(path.Join(f.summary.GetRelativeDir(), inventory.NameOf(f.summary)), true)
		if isBin || IsSideRestore(f.summary) || !intact(f.summary) {
			continue
		}
		if c.read(ctx, f, func(tree *folder.Listing) { lacked.find(f, tree) }) != nil {
			next, isComplete = f.changed, false
		}
	}
	for _, k := range checks {
		k.searchFrom = next
	}
	return isComplete
}

// contentIndex has files that are not found yet, without their paths as keys.
type contentIndex map[folder.File][]*sought

func byContent(files []*sought) contentIndex {
	index := contentIndex{}
	for _, f := range files {
		if f.foundIn == nil && hasContent(f.File) {
			index[f.Content()] = append(index[f.Content()], f)
		}
	}
	return index
}

// find notes the files that a folder has. One in a recycle bin counts only if it was evicted from there.
func (index contentIndex) find(in *listedFolder, tree *folder.Listing) {
	for _, there := range tree.Files {
		twins := index[there.Content()]
		if len(twins) == 0 {
			continue
		}
		isDiscarded := folder.IsDiscarded(there.Path, false)
		index[there.Content()] = slices.DeleteFunc(twins, func(f *sought) bool {
			if !isDiscarded || folder.IsDiscarded(f.Path, false) {
				f.foundIn = in
			}
			return f.foundIn != nil
		})
	}
}

// excuseEvictedOnward counts an eviction that is under way too, since the daemon may list its result before the server has stored it.
func excuseEvictedOnward(tx store.Reader, daemonNo int64, checks []*folderCheck) error {
	var lacked []*sought
	for _, k := range checks {
		lacked = append(lacked, slices.DeleteFunc(slices.Clone(k.files), func(f *sought) bool { return !f.isLacked() })...)
	}
	if len(lacked) == 0 {
		return nil
	}
	index := byContent(lacked)
	onward, err := selectEvictionsLeaving(tx, daemonNo)
	if err != nil {
		return err
	}
	for _, e := range onward {
		files, err := e.files(tx)
		if err != nil {
			return err
		}
		for _, released := range files.Away {
			for _, f := range index[released.Content()] {
				f.movedOn = f.movedOn || e.jobNo > f.jobNo
			}
		}
	}
	return nil
}
