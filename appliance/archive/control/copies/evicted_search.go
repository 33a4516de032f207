package copies

import (
	"cmp"
	"context"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Evicted files that have left their folder may have been sorted into others, or the folder may have been renamed. The server looks for
// their content in all other folders of the daemon before it calls them missing.

const (
	// maxCandidates limits the trees that one pass of a search loads.
	maxCandidates = 8
	// maxSearchWait limits how long a search delays an alert.
	maxSearchWait = time.Hour
)

// Values of evictedCheck.searchFrom besides the numbers of queries.
const (
	searchAll  = -1            // the folder has left its place, and the list of the others may be out of date
	searchNone = math.MaxInt64 // no file is looked for
)

var (
	errSearching      = fault.New(fault.Stale, "the evicted files may be in a folder that has not been read yet")
	errOutdatedSearch = fault.New(fault.Stale, "evicted files or their folders have changed during the search")
)

// search is for the evicted files that one folder lacks. It is kept in memory between its passes, and starts again after a restart.
type search struct {
	wanted map[folder.File]bool // true if it must be found; the others are only taken along
	// urgent: some are not reported yet, and the report waits for the search.
	urgent  bool
	vacated bool // the folder has none of its evicted files
	began   time.Time
	listed  bool  // the daemon has listed all of its folders since then
	from    int64 // the folders that changed before this query need no search
	next    int64 // the same for the next search
	seen    map[place]string
	found   map[folder.File]*candidate
}

// candidate is a folder that may have the wanted files.
type candidate struct {
	*listedFolder
	changed  int64 // its changed_query
	marks    int   // how many of the largest files it shares with the folder that had them
	sameTree bool
	sizeGap  uint64
}

func (s *search) isFound(f folder.File) bool { return s.found[f] != nil }

// left counts the files that have yet to be found.
func (s *search) left() (n int) {
	for f, must := range s.wanted {
		if must && !s.isFound(f) {
			n++
		}
	}
	return n
}

// hosts counts the found files by folder.
func (s *search) hosts() map[*candidate]int {
	counts := map[*candidate]int{}
	for _, c := range s.found {
		counts[c]++
	}
	return counts
}

// heir is the folder that has taken most of the files, and where the rest is reported missing once the old one has none. It is nil if
// only a few were found and none by inode: those may be mere duplicates.
func (s *search) heir() (best *candidate) {
	hosts := s.hosts()
	for c, n := range hosts {
		if best == nil || cmp.Or(n-hosts[best], strings.Compare(best.place().resource, c.place().resource)) > 0 {
			best = c
		}
	}
	if best == nil || len(s.found) < s.left() && best.marks == 0 {
		return nil
	}
	return best
}

// renamed reports that half of the largest files of an absent folder are in those that have its evicted files.
func (s *search) renamed(a *absence) bool {
	marks := 0
	for c := range s.hosts() {
		marks += sharedMarks(a.was, c.summary)
	}
	return marks > 0 && 2*marks >= len(a.was.GetFootprint().GetMarks())
}

// stale returns the folders that files were found in and that are no longer listed as they were.
func (s *search) stale(tx store.Reader) (list []*candidate, err error) {
	for c := range s.hosts() {
		now, listed, err := selectSummary(tx, c.place())
		if err != nil {
			return nil, err
		}
		if !listed || stateOfFolder(now) != stateOfFolder(c.summary) {
			list = append(list, c)
		}
	}
	return list, nil
}

// confirm keeps files from being expected in a folder whose change has been judged without them.
func (s *search) confirm(tx store.Reader) error {
	if stale, err := s.stale(tx); err != nil || len(stale) > 0 {
		return firstError(err, errOutdatedSearch)
	}
	return nil
}

// isBin reports a folder of deleted files.
func isBin(s *pb.ResourceSummary) bool {
	return folder.IsDiscarded(path.Join(s.GetRelativeDir(), inventory.NameOf(s)), true)
}

// sharedMarks counts the largest files of one folder that are among those of another, by inode.
func sharedMarks(a, b *pb.ResourceSummary) (n int) {
	for _, mark := range a.GetFootprint().GetMarks() {
		if slices.Contains(b.GetFootprint().GetMarks(), mark) {
			n++
		}
	}
	return n
}

// candidates returns the changed folders that the search has not seen as they are, the likeliest first.
func (k *checker) candidates(s *search, changed []candidate, shares []*share, absences []*absence) (list []*candidate) {
	var bytes uint64
	for f := range s.wanted {
		bytes += f.Size
	}
	for _, c := range changed {
		if c.place() == k.at || !intact(c.summary) || IsSideRestore(c.summary) || isBin(c.summary) || s.seen[c.place()] == stateOfFolder(c.summary) {
			continue
		}
		for _, a := range absences {
			c.marks = max(c.marks, sharedMarks(a.was, c.summary))
		}
		c.sameTree = slices.ContainsFunc(shares, func(sh *share) bool { return sh.isOf(c.summary) })
		c.sizeGap = max(bytes, c.summary.GetLogicalBytes()) - min(bytes, c.summary.GetLogicalBytes())
		list = append(list, &c)
	}
	slices.SortFunc(list, func(a, b *candidate) int {
		if a.marks == b.marks && a.sameTree != b.sameTree {
			if a.sameTree {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(b.marks, a.marks), cmp.Compare(b.changed, a.changed), cmp.Compare(a.sizeGap, b.sizeGap))
	})
	return list
}

// resume returns the search for the files that the folder lacks now. It goes on from the last pass unless that looked for fewer.
func (k *checker) resume(shares []*share) *search {
	s := &search{wanted: map[folder.File]bool{}, vacated: true, began: k.o.Clock.Now(), from: searchNone,
		seen: map[place]string{}, found: map[folder.File]*candidate{}}
	last := k.searches[k.at]
	goesOn := last != nil
	here := k.lookHere(shares)
	for _, sh := range shares {
		lacked := k.lacks(sh, here)
		s.vacated = s.vacated && len(lacked) == len(sh.expected)
		for _, f := range lacked {
			s.wanted[f] = s.wanted[f] || sh.matters(f)
			if !sh.matters(f) {
				continue
			}
			goesOn = goesOn && last.wanted[f]
			s.from = min(s.from, sh.searchFrom)
			s.urgent = s.urgent || !folder.Contains(sh.missing, f) || sh.searchFrom == searchAll || sh.searchFrom == searchNone
		}
	}
	if s.urgent {
		s.from = 0
	}
	if last != nil && s.urgent && last.urgent { // a folder that keeps losing files must not put off its alert
		s.began = last.began
	}
	if goesOn {
		s.listed, s.seen, s.found = last.listed, last.seen, last.found
		maps.DeleteFunc(s.found, func(f folder.File, _ *candidate) bool {
			_, wanted := s.wanted[f]
			return !wanted
		})
	}
	k.searches[k.at] = s
	return s
}

// search makes one pass. It returns an error if it is too early to say that the files which it has not found are missing.
func (k *checker) search(ctx context.Context) (*search, error) {
	var shares []*share
	if err := k.store.View(ctx, func(tx store.Reader) (err error) {
		shares, err = sharesAt(tx, k.at)
		return err
	}); err != nil {
		return nil, err
	}
	s := k.resume(shares)
	var unsure error
	if s.urgent && !s.listed {
		unsure = k.listAll(ctx, k.at.daemonNo)
		s.listed = unsure == nil
	}
	unseen, hashing, err := k.survey(ctx, s, shares)
	if err != nil {
		return nil, err
	}
	evicted, opened := awayOf(shares), 0
	for _, c := range unseen {
		if s.left() == 0 {
			break
		}
		if opened == maxCandidates {
			k.o.Hub.Wake(compareKey{})
			unsure = errSearching
			s.next = min(s.next, slices.MinFunc(unseen, func(a, b *candidate) int { return cmp.Compare(a.changed, b.changed) }).changed)
			break
		}
		loaded, err := k.open(ctx, c.listedFolder)
		if err != nil {
			unsure = cmp.Or(unsure, err)
			s.next = min(s.next, c.changed)
			continue
		}
		opened++
		s.lookIn(c, newFinder(loaded, evicted, c.marks > 0 || c.sameTree))
	}
	overdue := k.o.Clock.Now().Sub(s.began) >= maxSearchWait
	switch {
	case s.left() == 0:
	case !s.urgent && opened < maxCandidates: // the loss is reported, and the next search tries the unread folders again
	case !s.urgent, !overdue, k.copy == nil && (hashing || !s.listed): // a renamed folder may take days to hash
		if unsure != nil || hashing && s.urgent {
			return nil, firstError(unsure, errSearching)
		}
	}
	return s, nil
}

// survey returns the folders that a search has yet to see, and whether the daemon leaves some out of its list.
func (k *checker) survey(ctx context.Context, s *search, shares []*share) (unseen []*candidate, hashing bool, err error) {
	err = k.store.View(ctx, func(tx store.Reader) error {
		stale, err := s.stale(tx)
		if err != nil {
			return err
		}
		for _, c := range stale {
			clear(s.seen) // the folders after it were not searched for its files
			maps.DeleteFunc(s.found, func(_ folder.File, in *candidate) bool { return in == c })
		}
		changed, err := selectChangedFolders(tx, k.at.daemonNo, s.from)
		if err != nil {
			return err
		}
		absences, err := selectAbsencesAt(tx, k.at)
		if err != nil {
			return err
		}
		s.next = s.from
		for _, c := range changed {
			s.next = max(s.next, c.changed+1)
		}
		unseen = k.candidates(s, changed, shares, absences)
		unhashed, err := inventory.SelectUnhashed(tx, k.at.daemonNo)
		hashing = unhashed.Count() > 0
		return err
	})
	return unseen, hashing, err
}

func (s *search) lookIn(c *candidate, there *finder) {
	s.seen[c.place()] = stateOfFolder(c.summary)
	for f := range s.wanted {
		if !s.isFound(f) && there.has(f) {
			s.found[f] = c
		}
	}
}

// listAll renews a daemon's inventory, once in a run: the list that showed the change need not have had the folder's new name.
func (c *comparer) listAll(ctx context.Context, daemonNo int64) error {
	if slices.Contains(c.listed, daemonNo) {
		return nil
	}
	var daemon archive.DaemonRef
	var online bool
	if err := c.store.View(ctx, func(tx store.Reader) (err error) {
		daemon, online, err = selectOnline(tx, daemonNo)
		return err
	}); err != nil || !online {
		return firstError(err, errOffline)
	}
	_, wait, err := c.o.Inventory.Query(ctx, daemon.ID, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_RESOURCES},
		pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING)
	if err == nil {
		_, err = wait(ctx)
	}
	if err == nil {
		c.listed = append(c.listed, daemonNo)
	}
	return err
}
