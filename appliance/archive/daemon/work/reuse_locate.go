package work

import (
	"context"
	"crypto/sha256"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/versions"
)

// movedWithin is how long after its removal from one folder a file is looked for when it arrives in another.
const movedWithin = 30 * 24 * time.Hour

// localFile is a file of the target that has the bytes of a payload.
type localFile struct {
	backend.Located
	// retired: it is an old version, or the job makes it one. Only such a file is linked, so that two files of the archive never
	// come to share their bytes.
	retired bool
}

// localSearch collects one local file for each wanted digest.
type localSearch struct {
	wanted map[[sha256.Size]byte]bool
	found  map[[sha256.Size]byte]localFile
}

// locate searches the folders before the trash, so that it misses no file which another job retires meanwhile.
func (f *fetching) locate(ctx context.Context, folders backend.Folders, wanted map[[sha256.Size]byte]bool) map[[sha256.Size]byte]localFile {
	if len(wanted) == 0 {
		return nil
	}
	s := localSearch{wanted: wanted, found: map[[sha256.Size]byte]localFile{}}
	retired := f.toBeRetired()
	_ = folders.Locate(ctx, wanted, func(at backend.Located) { s.offer(at, retired[[2]string{at.RootID, at.Name}]) })
	since := f.w.o.Clock.Now().Add(-movedWithin)
	for _, id := range f.w.o.Roots.ContentRoots() {
		root, err := f.w.o.Roots.Root(id)
		if err != nil {
			continue
		}
		logged := map[string]bool{}
		versions.Recent(root, since, func(l *versions.Log) {
			logged[l.Job] = true
			s.inLog(root, id, l)
		})
		unfinished, _ := versions.Unlogged(root, logged, since)
		for _, refresh := range unfinished {
			s.inJournal(ctx, root, id, f.t.Job.JournalOf(refresh.Job))
		}
	}
	return s.found
}

// offer prefers a file that can be linked.
func (s localSearch) offer(at backend.Located, retired bool) {
	if !s.found[at.SHA256].retired {
		s.found[at.SHA256] = localFile{at, retired}
	}
}

func (s localSearch) inLog(root *beneath.Root, rootID string, l *versions.Log) {
	for _, c := range l.Changes {
		digest := digestOf(c.SHA256)
		if digest == nil || !s.wanted[*digest] {
			continue
		}
		// A version with another name may be part of a folder again, and must not tie a further file to that one.
		if st, err := root.Lstat(l.Trashed(c)); err == nil {
			s.offer(backend.Located{RootID: rootID, Name: l.Trashed(c), SHA256: *digest}, st.Nlink == 1)
		}
	}
}

// inJournal searches what an unfinished refresh retires. Those files are only copied, because a rollback puts them back.
func (s localSearch) inJournal(ctx context.Context, root *beneath.Root, rootID string, journal daemon.Journal) {
	_ = journal.List(ctx, func(e daemon.JournalEntry) bool {
		digest := digestOf(e.SHA256)
		if digest == nil || !s.wanted[*digest] {
			return true
		}
		for _, name := range []string{e.Name, e.TempName} {
			if _, there, _ := ours(root, name, e); there {
				s.offer(backend.Located{RootID: rootID, Name: name, SHA256: *digest}, false)
			}
		}
		return true
	}, retiredStep)
}

// toBeRetired lists, by root and name, what a live job is going to move to its trash.
func (f *fetching) toBeRetired() map[[2]string]bool {
	tree := f.w.pinnedCopy(f.t.Job, backend.NeededLater)
	retired, err := archive.ReadIndexSet("retired", refreshOf(f.t.Job).GetRetired())
	if tree == nil || err != nil {
		return nil
	}
	names := map[[2]string]bool{}
	for index := range retired.All() {
		if int(index) < tree.Files.Len() {
			names[[2]string{tree.Location.RootID, tree.Files.DiskPath(int(index))}] = true
		}
	}
	return names
}
