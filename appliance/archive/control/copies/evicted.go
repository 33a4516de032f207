package copies

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// eviction is a job that has released files of a folder.
type eviction struct {
	jobNo  int64
	source place
	name   string // of the folder
}

// EvictedFiles are the files of evictions, by what has become of them. Each list is sorted by path.
type EvictedFiles struct {
	Away []folder.File
	// Restored are those that a later job has brought back.
	Restored []folder.File
}

// files reads what it has released.
func (e eviction) files(tx store.Reader) (files EvictedFiles, err error) {
	released, err := EvictedBy(tx, e.jobNo)
	if err != nil {
		return files, err
	}
	back, err := selectRestoredAfter(tx, e)
	if err != nil {
		return files, err
	}
	files.Away = released[:0]
	for _, f := range released {
		switch {
		case f.Kind == folder.Directory:
		case folder.Contains(back, f):
			files.Restored = append(files.Restored, f)
		default:
			files.Away = append(files.Away, f)
		}
	}
	return files, err
}

// filesOfEvictions joins the files of several evictions.
func filesOfEvictions(tx store.Reader, list []eviction) (all EvictedFiles, err error) {
	for _, e := range list {
		more, err := e.files(tx)
		if err != nil {
			return all, err
		}
		all.Away = append(all.Away, more.Away...)
		all.Restored = append(all.Restored, more.Restored...)
	}
	folder.Sort(all.Away)
	folder.Sort(all.Restored)
	return all, nil
}

// StillEvicted returns the files that are evicted from a daemon's folders of a name, sorted by path.
func StillEvicted(tx store.Reader, daemonNo int64, name string) ([]folder.File, error) {
	list, err := selectEvictionsNamed(tx, name)
	if err != nil {
		return nil, err
	}
	files, err := filesOfEvictions(tx, slices.DeleteFunc(list, func(e eviction) bool { return e.source.daemonNo != daemonNo }))
	return files.Away, err
}

func contentOf(files []folder.File) map[folder.File]bool {
	set := make(map[folder.File]bool, len(files))
	for _, f := range files {
		set[f.Content()] = true
	}
	return set
}

// learnRestored notes the folder that a transfer has brought evicted files to, and stops checking evictions that have none left.
func learnRestored(tx *store.Tx, jobNo int64, at place) error {
	if found, err := placeRestored(tx, jobNo, at); err != nil || !found {
		return err
	}
	list, err := selectEvictionsFrom(tx, at)
	if err != nil {
		return err
	}
	for _, e := range list {
		files, err := e.files(tx)
		if err == nil {
			err = renewRestoredChecks(tx, e.jobNo)
		}
		if err == nil && len(files.Away) == 0 {
			err = unwatchEviction(tx, e.jobNo)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markLostEvictions makes a folder incomplete if no copy has all files of an eviction from it, however well its copies agree.
func markLostEvictions(tx store.Reader, list []*Content, now time.Time) error {
	keys, err := selectLackingEvictions(tx)
	if err != nil || len(keys) == 0 {
		return err
	}
	watched, err := WatchedEvictions(tx)
	if err != nil {
		return err
	}
	for _, key := range keys {
		evicted, err := byKey(tx, key, now, 0)
		if err != nil {
			return err
		}
		if evicted == nil || evicted.Under(0).Independent() > 0 {
			continue
		}
		for _, r := range evicted.Relations {
			related := r.Same > 0 || r.Copy.origin.daemonNo == r.DaemonNo || watched[r.JobNo].DaemonNo == r.CopyDaemonNo
			switch w := watched[r.JobNo]; {
			case !related || r.JobNo == 0 || r.Lacking() == 0:
			case !w.Checked || r.Blind || w.Missing.Count > 0 && w.DaemonNo != r.CopyDaemonNo:
				markIncomplete(list, r.copied(), r.Copy.Daemon, r.Lack(inventory.NameOf(r.Copy.Summary)))
			default: // The folder of the old name may have nothing to do with them.
				for _, at := range w.lacking {
					markIncomplete(list, at, r.Copy.Daemon, "lacks "+w.Missing.Text(inventory.NameOf(r.Copy.Summary)))
				}
			}
		}
	}
	return nil
}

func markIncomplete(list []*Content, at place, daemon, lack string) {
	worstFirst := Verdicts()
	for _, c := range list {
		if c.listed(at) != nil && slices.Index(worstFirst, c.Verdict) > slices.Index(worstFirst, Incomplete) {
			c.Verdict = Incomplete
			c.Reason = fmt.Sprintf("no copy has all of its evicted files; the one at %s %s", daemon, lack)
		}
	}
}

// evictedPerPart bounds a row, and so a transaction.
const evictedPerPart = 10_000

// EvictedParts cuts what an eviction releases into the parts that StoreEvicted takes.
func EvictedParts(files []folder.File) [][]folder.File {
	return slices.Collect(slices.Chunk(files, evictedPerPart))
}

// evictionsOf tells the evicted files of a folder from others.
func evictionsOf(tx store.Reader, source place) (folder.History, error) {
	list, err := selectEvictionsFrom(tx, source)
	if err != nil {
		return folder.History{}, err
	}
	files, err := filesOfEvictions(tx, list)
	return folder.History{Evicted: files.Away, Restored: files.Restored}, err
}
