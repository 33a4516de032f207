package copies

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// A policy keeps the copy of a loose file or folder that has left its source, also if that was only moved into another folder. A daemon
// cannot trace the old copy to the new one, which has other inodes. So when it goes too, the server looks for its bytes.

// oldCopy is the absent copy of a loose file or folder that has left its source.
type oldCopy struct {
	place
	source          place
	key, name, root string
	size            extent
}

// extent rules most parts of a folder out before any is hashed.
type extent struct{ files, bytes uint64 }

func extentOf(files []folder.File) extent {
	e := extent{files: uint64(len(files))}
	for _, f := range files {
		e.bytes += f.Size
	}
	return e
}

// partsOf yields the path and the files of each file and directory in a folder.
func partsOf(l *folder.Listing) iter.Seq2[string, []folder.File] {
	firstFrom := func(path string) int {
		i, _ := slices.BinarySearchFunc(l.Files, path, func(f folder.File, path string) int { return strings.Compare(f.Path, path) })
		return i
	}
	return func(yield func(string, []folder.File) bool) {
		for i, f := range l.Files {
			if !yield(f.Path, l.Files[i:i+1]) {
				return
			}
		}
		for _, d := range l.Directories {
			// "0" follows "/", so all paths in the directory sort between the two.
			if !yield(d.Path, l.Files[firstFrom(d.Path+"/"):firstFrom(d.Path+"0")]) {
				return
			}
		}
	}
}

// mayBeIn leaves out the other roots of the copy's daemon, which may belong to other backups.
func (o oldCopy) mayBeIn(f *listedFolder) bool {
	isBeside := f.daemon.No == o.daemonNo && f.summary.GetContentRootId() == o.root
	return (isBeside || f.daemon.No == o.source.daemonNo) && f.summary.GetLogicalBytes() >= o.size.bytes
}

// hasBytesOf reports whether the part of a folder at path would have the copy's key under the copy's name. The key covers the path, size
// and digest of each file. A listing lacks what the key has of a link, so a part with one never matches.
func (o oldCopy) hasBytesOf(path string, files []folder.File) bool {
	t := torrent.NewTreeFingerprint()
	for _, f := range files {
		t.File(o.name+strings.TrimPrefix(f.Path, path), f.Size, f.Digest)
	}
	sum, err := t.Sum()
	return err == nil && KeyOf(&pb.ResourceIdentity{TreeFingerprint: sum}) == o.key
}

// movedSearch remembers where old copies were looked for in vain, so that only folders which have changed are read again.
type movedSearch struct {
	wanted map[oldCopy]bool
	seen   map[place]string // the state of each folder
}

// want starts the search anew if it is for more than before.
func (s *movedSearch) want(list []oldCopy) {
	if slices.ContainsFunc(list, func(o oldCopy) bool { return !s.wanted[o] }) {
		s.seen = map[place]string{}
	}
	s.wanted = map[oldCopy]bool{}
	for _, o := range list {
		s.wanted[o] = true
	}
}

// oldCopies returns those among some absences. It leaves out evicted content, which has a search of their own.
func oldCopies(tx store.Reader, absences []*absence) (list []oldCopy, err error) {
	for _, a := range absences {
		if !a.isTree() || a.was.GetFileCount() == 0 {
			continue
		}
		checks, err := selectEvictedChecks(tx, a.place)
		if err != nil {
			return nil, err
		}
		if len(checks) > 0 {
			continue
		}
		sources, err := selectFormerSources(tx, a)
		if err != nil {
			return nil, err
		}
		for _, source := range sources {
			list = append(list, oldCopy{place: a.place, source: source, key: a.key, name: inventory.NameOf(a.was),
				root: a.was.GetContentRootId(), size: extent{uint64(a.was.GetFileCount()), a.was.GetLogicalBytes()}})
		}
	}
	return list, nil
}

// findMovedFirst is findMoved before a daemon confirms some absences, so that a moved file is not called lost even for a moment.
func (s *Service) findMovedFirst(ctx context.Context, absences []*absence) error {
	var list []oldCopy
	err := s.store.View(ctx, func(tx store.Reader) (err error) {
		list, err = oldCopies(tx, absences)
		return err
	})
	if err != nil || len(list) == 0 {
		return err
	}
	if err := s.startComparing(ctx); err != nil {
		return err
	}
	defer s.stopComparing()
	_, err = (&comparer{Service: s}).findMoved(ctx)
	return err
}

// findMoved ends the absences of the old copies whose bytes are in a listed folder. A folder that cannot be read is no evidence,
// and delays no alert. It returns how many of those are to be tried again.
func (c *comparer) findMoved(ctx context.Context) (left int, err error) {
	var folders []*listedFolder
	err = c.store.View(ctx, func(tx store.Reader) (err error) {
		folders, err = c.moved.resume(tx)
		return err
	})
	if err != nil {
		return 0, err
	}
	for _, f := range folders {
		switch err := c.findMovedIn(ctx, f); {
		case err == nil:
			c.moved.seen[f.place()] = stateOfFolder(f.summary)
		case errors.Is(err, errOffline):
		case unanswered(err), fault.Is(err, fault.Stale):
			left++
		default:
			return left, err
		}
	}
	return left, nil
}

// resume reads what is wanted now, and returns the folders that the search has not seen as they are.
func (s *movedSearch) resume(tx store.Reader) (unseen []*listedFolder, err error) {
	absences, err := selectGoneOrDue(tx)
	if err != nil {
		return nil, err
	}
	list, err := oldCopies(tx, absences)
	if err != nil {
		return nil, err
	}
	s.want(list)
	if len(list) == 0 {
		return nil, nil
	}
	folders, _, _, err := selectFolders(tx, sqlNotRotten)
	for at, f := range folders {
		if intact(f.summary) && !IsSideRestore(f.summary) && !isBin(f.summary) && s.seen[at] != stateOfFolder(f.summary) {
			unseen = append(unseen, f)
		}
	}
	return unseen, err
}

func (c *comparer) findMovedIn(ctx context.Context, f *listedFolder) error {
	bySize := map[extent][]oldCopy{}
	for o := range c.moved.wanted {
		if o.mayBeIn(f) {
			bySize[o.size] = append(bySize[o.size], o)
		}
	}
	if len(bySize) == 0 {
		return nil
	}
	if f.large() {
		release, free := c.o.Inventory.TryLarge()
		if !free {
			return errCrowded
		}
		defer release()
		defer clear(c.last[:])
	}
	loaded, err := c.load(ctx, f)
	if err != nil {
		return err
	}
	found := map[oldCopy]bool{}
	for path, files := range partsOf(&loaded.Listing) {
		for _, o := range bySize[extentOf(files)] {
			if o.hasBytesOf(path, files) && !folder.IsDiscarded(path, files[0].Path != path) {
				found[o] = true
			}
		}
	}
	for some := range slices.Chunk(slices.Collect(maps.Keys(found)), perCommand) {
		if err := c.store.Update(ctx, "find moved files", func(tx *store.Tx) error { return c.endMoved(tx, some, f) }); err != nil {
			return err
		}
	}
	maps.DeleteFunc(c.moved.wanted, func(o oldCopy, _ bool) bool { return found[o] })
	return nil
}

// endMoved ends the absences of files at both of their old places, if the folder that has them is still listed as it was read.
func (s *Service) endMoved(tx *store.Tx, found []oldCopy, in *listedFolder) error {
	now, listed, err := selectSummary(tx, in.place())
	if err != nil || !listed || stateOfFolder(now) != stateOfFolder(in.summary) {
		return firstError(err, errChanged)
	}
	tx.Hint(func() { s.o.Hub.Wake(AbsencesKey{}) })
	for _, o := range found {
		for _, at := range []place{o.place, o.source} {
			if err := deleteAbsence(tx, &absence{place: at, key: o.key}, false); err != nil {
				return err
			}
		}
		if err := s.weighAbsences(tx, o.key); err != nil {
			return err
		}
	}
	return nil
}
